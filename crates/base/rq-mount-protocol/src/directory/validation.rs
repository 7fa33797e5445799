//! The checks of names, offsets and sizes that need no stored state.

use bytes::Bytes;
use prost::Message as _;

use super::{
    AdminAction, AdminCall, BATCH_RECORDS_MAX, Batch, CALL_BYTES_MAX, DEPLOYMENT_BYTES_MAX,
    DeploymentRecord, DirectoryCall, Entry, FILE_BYTES_MAX, Inode, MESSAGE_BYTES_MAX,
    NAME_BYTES_MAX, Operation, RANGES_MAX, ROOT, ReadRequest, SIZE_LIMITS, TARGET_BYTES_MAX,
};

/// The maximum total length of a directory's local patterns.
const PATTERN_BYTES_MAX: usize = 2048;

/// The types of files that are replicated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileType {
    /// A regular file.
    Regular,
    /// The root or a subdirectory.
    Directory,
    /// A symbolic link.
    Symlink,
    /// A named pipe.
    Fifo,
}

/// Checks the name of an application.
///
/// # Errors
/// The rule for names.
pub fn parse_name(name: &str) -> Result<String, &'static str> {
    let is_valid = name.len() <= 63
        && name.starts_with(|it: char| it.is_ascii_alphanumeric())
        && name.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_.".contains(&it));
    require(is_valid, "an application's name has 1 to 63 letters, digits, '-', '_' and '.', and begins with a letter or digit")
        .map(|()| name.to_owned())
}

fn require(condition: bool, violation: &'static str) -> Result<(), &'static str> {
    if condition { Ok(()) } else { Err(violation) }
}

fn check_range(inode: u32, offset: u64, length: u64) -> Result<(), &'static str> {
    require((ROOT..1 << 31).contains(&inode), "an inode number is out of range")?;
    require(offset.saturating_add(length) <= FILE_BYTES_MAX, "a file exceeds 1 TiB")
}

fn check_limit(limit: u64) -> Result<(), &'static str> {
    require(SIZE_LIMITS.contains(&limit), "the size limit must be between 1 MB and 1 PiB")
}

fn check_patterns(patterns: &[String]) -> Result<(), &'static str> {
    require(patterns.concat().len() <= PATTERN_BYTES_MAX, "the local patterns exceed 2,048 bytes")?;
    require(
        patterns.iter().all(|pattern| !pattern.is_empty() && !pattern.contains(char::is_control)),
        "a local pattern is empty or has a control character",
    )
}

impl DirectoryCall {
    /// Decodes and validates a call.
    ///
    /// # Errors
    /// What is wrong with the call.
    pub fn parse(bytes: Bytes) -> Result<Self, &'static str> {
        require(bytes.len() <= CALL_BYTES_MAX, "the request exceeds 1 MiB")?;
        let call = Self::decode(bytes).map_err(|_| "the request is not a message of rqctl app")?;
        match &call.operation {
            Some(Operation::Write(batch)) => batch.check()?,
            Some(Operation::Read(read)) => read.check()?,
            Some(Operation::Admin(AdminCall { action: Some(action), .. })) => action.check()?,
            _ => {}
        }
        Ok(call)
    }

    /// Whether the call needs the permission for all directories, because it can claim space beyond a size limit.
    pub fn is_administrative(&self) -> bool {
        matches!(
            self.operation,
            Some(Operation::Admin(_) | Operation::Write(Batch { grant: 0, .. }))
        )
    }
}

impl AdminAction {
    fn check(&self) -> Result<(), &'static str> {
        match self {
            Self::Resize(limit) => check_limit(*limit),
            Self::Stage(staging) => {
                check_limit(staging.limit)?;
                check_patterns(&staging.local_patterns)?;
                staging.deployment.iter().try_for_each(DeploymentRecord::check)
            }
            Self::SetLocal(change) => check_patterns(&change.patterns),
            Self::Prepare(record) => record.check(),
            Self::Deploy(change) => change.record.check(),
            _ => Ok(()),
        }
    }
}

impl DeploymentRecord {
    /// Validates the revision and the size.
    ///
    /// # Errors
    /// What is wrong with the record.
    pub fn check(&self) -> Result<(), &'static str> {
        require(self.revision != 0, "a deployment has no revision")?;
        require(
            self.document.len() <= DEPLOYMENT_BYTES_MAX,
            "the project's configuration exceeds 768 KiB; move inline content into files",
        )
    }
}

impl Inode {
    /// The type of the file; `None` if such files are not replicated.
    pub fn file_type(&self) -> Option<FileType> {
        match self.mode >> 12 {
            0o10 => Some(FileType::Regular),
            0o04 => Some(FileType::Directory),
            0o12 => Some(FileType::Symlink),
            0o01 => Some(FileType::Fifo),
            _ => None,
        }
    }

    /// Validates the attributes.
    ///
    /// # Errors
    /// What is wrong with the inode.
    pub fn check(&self) -> Result<(), &'static str> {
        check_range(self.id, 0, self.size)?;
        let (file_type, target) =
            (self.file_type().ok_or("a file has an unsupported type")?, &self.target);
        require(
            self.id != ROOT || (file_type == FileType::Directory && self.links > 0),
            "the root must remain a directory",
        )?;
        let is_valid = match file_type {
            FileType::Regular => target.is_empty(),
            FileType::Directory | FileType::Fifo => target.is_empty() && self.size == 0,
            FileType::Symlink => {
                (1..=TARGET_BYTES_MAX).contains(&target.len())
                    && !target.contains(&0)
                    && self.size == target.len() as u64
            }
        };
        require(is_valid, "the size or the link target of a file is invalid")
    }
}

impl Entry {
    /// Validates the name and the inode numbers.
    ///
    /// # Errors
    /// What is wrong with the entry.
    pub fn check(&self) -> Result<(), &'static str> {
        let name = &self.name[..];
        check_range(self.parent, 0, 0)?;
        require(self.inode != ROOT && self.inode < 1 << 31, "an inode number is out of range")?;
        let is_valid = name.len() <= NAME_BYTES_MAX
            && !matches!(name, b"" | b"." | b"..")
            && !name.iter().any(|it| matches!(it, 0 | b'/'));
        require(is_valid, "a file name is invalid")
    }
}

impl Batch {
    fn check(&self) -> Result<(), &'static str> {
        let Self { removals, truncations, inodes, entries, extents, .. } = self;
        let records =
            removals.len() + truncations.len() + inodes.len() + entries.len() + extents.len();
        require(records <= BATCH_RECORDS_MAX, "a batch has too many records")?;
        require(self.base.serial < 1 << 62, "a serial number is out of range")?;
        require(!removals.contains(&ROOT), "the root must remain a directory")?;
        removals.iter().try_for_each(|it| check_range(*it, 0, 0))?;
        truncations.iter().try_for_each(|it| check_range(it.inode, 0, it.size))?;
        inodes.iter().try_for_each(Inode::check)?;
        entries.iter().try_for_each(Entry::check)?;
        extents.iter().try_for_each(|it| check_range(it.inode, it.offset, it.data.len() as u64))
    }
}

impl ReadRequest {
    fn check(&self) -> Result<(), &'static str> {
        let bytes: u64 = self.ranges.iter().map(|it| u64::from(it.length)).sum();
        require(
            self.ranges.len() <= RANGES_MAX && bytes <= MESSAGE_BYTES_MAX as u64,
            "a read is too large",
        )?;
        self.ranges.iter().try_for_each(|it| check_range(it.inode, it.offset, 0))
    }
}
