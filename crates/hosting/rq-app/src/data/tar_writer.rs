//! Writes a tar file that loses nothing: names and holes in GNU's format, and exact times in pax records.
//!
//! `tar::Builder` normalizes link targets, rejects some names that are not UTF-8, and finds holes only in real files.

use std::{
    io::{self, Write},
    ops::Range,
    os::unix::ffi::OsStrExt as _,
    path::Path,
};

use rq_mount_protocol::directory::{FileRange, FileType, Inode};
use tar::{EntryType, GnuExtSparseHeader, GnuSparseHeader, Header};

use super::tree::permissions;

const BLOCK_BYTES: usize = 512;
const NANOSECONDS: u64 = 1_000_000_000;
/// The customary name of a member that extends the next header.
const EXTENSION_NAME: &[u8] = b"././@LongLink";

/// A tar file that is being written.
pub(super) struct TarWriter<W> {
    output: W,
}

impl<W: Write> TarWriter<W> {
    pub(super) fn new(output: W) -> Self {
        Self { output }
    }

    /// Begins a member, which is a hard link if the inode has an `earlier` path. The caller then writes each range.
    pub(super) fn begin(
        &mut self,
        path: &Path,
        inode: &Inode,
        earlier: Option<&Path>,
        ranges: &[FileRange],
    ) -> io::Result<()> {
        let data_bytes = ranges.iter().map(|range| u64::from(range.length)).sum();
        let entry_type = match inode.file_type() {
            _ if earlier.is_some() => EntryType::Link,
            Some(FileType::Symlink) => EntryType::Symlink,
            Some(FileType::Directory) => EntryType::Directory,
            Some(FileType::Fifo) => EntryType::Fifo,
            _ if data_bytes < inode.size => EntryType::GNUSparse,
            _ => EntryType::Regular,
        };
        let mut header = Header::new_gnu();
        header.set_entry_type(entry_type);
        header.set_mode(permissions(inode));
        header.set_uid(inode.uid.into());
        header.set_gid(inode.gid.into());
        header.set_mtime(u64::try_from(inode.mtime).unwrap_or(0) / NANOSECONDS);
        header.set_size(data_bytes);
        self.write_extension(EntryType::XHeader, time_record(inode.mtime).as_bytes())?;

        let fields = header.as_gnu_mut().expect("the header has GNU's format");
        let target = earlier.map_or(&inode.target[..], |path| path.as_os_str().as_bytes());
        self.set_name(&mut fields.linkname, EntryType::GNULongLink, target)?;
        self.set_name(&mut fields.name, EntryType::GNULongName, path.as_os_str().as_bytes())?;
        let mut regions = Vec::new();
        if entry_type.is_gnu_sparse() {
            regions = sparse_map(ranges, inode.size);
            fields.set_real_size(inode.size);
        }
        let mut rest = fill_map(&mut fields.sparse, &regions);
        fields.set_is_extended(!rest.is_empty());
        header.set_cksum();
        self.write(header.as_bytes())?;
        while !rest.is_empty() {
            let mut extension = GnuExtSparseHeader::new();
            rest = fill_map(&mut extension.sparse, rest);
            extension.set_is_extended(!rest.is_empty());
            self.write(extension.as_bytes())?;
        }
        Ok(())
    }

    /// Writes bytes, and pads them to whole blocks. Only the last range of a file needs padding.
    pub(super) fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.output.write_all(bytes)?;
        self.output.write_all(&[0; BLOCK_BYTES][..bytes.len().wrapping_neg() % BLOCK_BYTES])
    }

    pub(super) fn finish(mut self) -> io::Result<()> {
        self.write(&[0; 2 * BLOCK_BYTES])?;
        self.output.flush()
    }

    /// Stores a name in a field, and in an extension if the field is too short.
    fn set_name(&mut self, field: &mut [u8], extension: EntryType, name: &[u8]) -> io::Result<()> {
        let length = name.len().min(field.len());
        field[..length].copy_from_slice(&name[..length]);
        if length < name.len() {
            self.write_extension(extension, &[name, b"\0"].concat())?;
        }
        Ok(())
    }

    fn write_extension(&mut self, entry_type: EntryType, data: &[u8]) -> io::Result<()> {
        let mut header = Header::new_gnu();
        header.as_old_mut().name[..EXTENSION_NAME.len()].copy_from_slice(EXTENSION_NAME);
        header.set_entry_type(entry_type);
        header.set_mode(0o644);
        header.set_uid(0);
        header.set_gid(0);
        header.set_size(data.len() as u64);
        header.set_cksum();
        self.write(header.as_bytes())?;
        self.write(data)
    }
}

/// The pax record of a modification time. A record begins with its own length, which has two digits here.
fn time_record(time: i64) -> String {
    let (sign, distance) = (if time < 0 { "-" } else { "" }, time.unsigned_abs());
    let text = format!(" mtime={sign}{}.{:09}\n", distance / NANOSECONDS, distance % NANOSECONDS);
    format!("{}{text}", text.len() + 2)
}

/// Joins adjacent ranges. A final empty region gives the file its size.
fn sparse_map(ranges: &[FileRange], size: u64) -> Vec<Range<u64>> {
    let mut regions: Vec<Range<u64>> = Vec::new();
    for range in ranges {
        let end = range.offset + u64::from(range.length);
        match regions.last_mut() {
            Some(last) if last.end == range.offset => last.end = end,
            _ => regions.push(range.offset..end),
        }
    }
    regions.push(size..size);
    regions
}

/// Stores as many regions as fit, and returns the others.
fn fill_map<'a>(slots: &mut [GnuSparseHeader], regions: &'a [Range<u64>]) -> &'a [Range<u64>] {
    for (slot, region) in slots.iter_mut().zip(regions) {
        slot.set_offset(region.start);
        slot.set_length(region.end - region.start);
    }
    regions.get(slots.len()..).unwrap_or_default()
}
