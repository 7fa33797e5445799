//! Presents one subdirectory of the stored root apart from all other files, without changing what is stored.
//!
//! ```text
//! stored               mounted
//! /                    /folder            for a bind mount; not listed
//! /NAME                /
//! /NAME/folder         /folder/NAME       so that no name is reserved in the bind mount
//! ```
//!
//! No path leads from a bind mount of `/folder` to the subdirectory, because `..` leaves that mount.

use fuser::INodeNo;
use rq_mount_protocol::directory::ROOT;

use crate::rules::{Errno, NewFile, Node, Place, Rules, Tree};

/// The name under which a mount with a separate subdirectory has the stored root.
pub const FOLDER: &str = "folder";

/// Translates between the kernel's inode numbers and names, and the stored ones.
#[derive(Clone, Copy)]
pub(crate) enum View {
    /// The mount shows the files as they are stored.
    Plain,
    /// The root of the mount is the subdirectory with this name and inode.
    Separated { name: &'static [u8], inode: u32 },
}

impl View {
    /// Separates a subdirectory of the root, and creates that subdirectory if necessary.
    pub(crate) fn separate(rules: &mut Rules, name: &'static [u8]) -> Result<Self, Errno> {
        let node = match rules.tree().child(ROOT, name) {
            Some(inode) => rules.tree().get(inode)?,
            None => rules.create(
                (ROOT, name),
                NewFile { mode: libc::S_IFDIR | 0o755, ..NewFile::default() },
            )?,
        };
        node.is_directory()
            .then_some(Self::Separated { name, inode: node.inode.id })
            .ok_or(libc::ENOTDIR)
    }

    /// The stored inode number; 0, which no inode has, if the kernel's number is out of range.
    pub(crate) fn id(self, ino: INodeNo) -> u32 {
        self.exchange_roots(u32::try_from(ino.0).unwrap_or(0))
    }

    /// The kernel's number for an inode.
    pub(crate) fn ino(self, node: &Node) -> INodeNo {
        INodeNo(self.exchange_roots(node.inode.id).into())
    }

    fn exchange_roots(self, id: u32) -> u32 {
        match self {
            Self::Separated { inode, .. } if id == ROOT => inode,
            Self::Separated { inode, .. } if id == inode => ROOT,
            Self::Separated { .. } | Self::Plain => id,
        }
    }

    /// Whether the kernel means the entry of the stored root.
    pub(crate) fn is_folder(self, parent: INodeNo, name: &[u8]) -> bool {
        matches!(self, Self::Separated { .. })
            && parent.0 == u64::from(ROOT)
            && name == FOLDER.as_bytes()
    }

    /// The stored place. The entry of the stored root gets an invalid parent, so that nothing can change that entry.
    pub(crate) fn place(self, parent: INodeNo, entry: &[u8]) -> Place<'_> {
        match self {
            _ if self.is_folder(parent, entry) => (0, entry),
            Self::Separated { name, inode } if self.id(parent) == ROOT && entry == name => {
                (inode, FOLDER.as_bytes())
            }
            Self::Separated { .. } | Self::Plain => (self.id(parent), entry),
        }
    }

    /// What a listing shows in place of a stored entry.
    pub(crate) fn listed<'a>(
        self,
        tree: &'a Tree,
        parent: INodeNo,
        name: &[u8],
        node: &'a Node,
    ) -> Option<&'a Node> {
        match self.place(parent, name) {
            (directory, _) if directory == self.id(parent) => Some(node),
            (directory, name) => tree.get(tree.child(directory, name)?).ok(),
        }
    }
}
