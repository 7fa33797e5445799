//! The two versions of one row, and their compact form in memory.

use prost::encoding::decode_varint;
use rq_history::{
    WriteId,
    row::{decode_value, encode_value, encode_varint, is_identical},
};
use rq_sql::{Value, ValueRef};

use super::table::Slot;

/// The flags before the values of a slot.
const HAS_OLD: u8 = 1;
const HAS_NEW: u8 = 2;
const IS_UNCHANGED: u8 = 4;

/// Whether a version of a row exists.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Presence {
    #[default]
    Unknown,
    Absent,
    Present,
}

/// One version of a row.
#[derive(Clone, Debug, Default)]
pub(crate) struct Half<'a> {
    pub(crate) presence: Presence,
    /// The value in each slot, if it is known.
    pub(crate) values: Vec<Option<ValueRef<'a>>>,
}

/// A row that the migration has touched.
#[derive(Clone, Debug, Default)]
pub(crate) struct Image<'a> {
    /// The row as it would be without the migration, with all other writes.
    pub(crate) old: Half<'a>,
    /// The row as it is.
    pub(crate) new: Half<'a>,
    /// The write at which the references of `old` were last known to be right.
    pub(crate) since: WriteId,
    /// Whether another write has changed the row during the migration. The versions can then differ
    /// even after a faithful copy.
    pub(crate) is_concurrent: bool,
    /// Whether the migration has removed the row from the old table.
    pub(crate) is_removed: bool,
}

impl Half<'_> {
    pub(crate) fn exists(&self) -> bool {
        self.presence == Presence::Present
    }

    /// Removes this version, and returns it.
    pub(super) fn take(&mut self) -> Self {
        let absent = Self { presence: Presence::Absent, values: vec![None; self.values.len()] };
        std::mem::replace(self, absent)
    }
}

impl<'a> Image<'a> {
    /// The current value in a slot that the table still has, if that is known.
    pub(crate) fn new_value(&self, slots: &'a [Slot], slot: usize) -> Option<ValueRef<'a>> {
        self.new.values[slot].or(slots[slot].default.as_ref().map(Value::as_ref))
    }

    /// Whether the old value in a slot is known, and is not the current one.
    pub(crate) fn differs(&self, slots: &'a [Slot], slot: usize) -> bool {
        let Some(old) = self.old.values[slot] else { return false };
        if slots[slot].after.is_none() {
            return old != ValueRef::Null;
        }
        self.new_value(slots, slot).is_none_or(|new| !is_identical(old, new))
    }

    pub(super) fn encode(&self, bytes: &mut Vec<u8>) {
        bytes.extend([self.old.presence as u8, self.new.presence as u8]);
        bytes.extend([self.is_concurrent, self.is_removed].map(u8::from));
        encode_varint(self.since.index, bytes);
        encode_varint(self.since.position, bytes);
        for (old, new) in self.old.values.iter().zip(&self.new.values) {
            let (flags, values) = match (*old, *new) {
                (Some(old), Some(new)) if is_identical(old, new) => {
                    (HAS_OLD | IS_UNCHANGED, [Some(old), None])
                }
                (old, new) => (old.map_or(0, |_| HAS_OLD) | new.map_or(0, |_| HAS_NEW), [old, new]),
            };
            bytes.push(flags);
            for value in values.into_iter().flatten() {
                encode_value(value, bytes);
            }
        }
    }

    /// Whether the old and the new version of an encoded row exist.
    pub(super) fn versions(bytes: &[u8]) -> [bool; 2] {
        [0, 1].map(|half| bytes.get(half) == Some(&(Presence::Present as u8)))
    }

    /// Decodes a row. Without any bytes, nothing is known about the row.
    pub(super) fn decode(bytes: &'a [u8], slot_count: usize) -> Self {
        let mut image = Self::default();
        image.old.values.resize(slot_count, None);
        image.new.values.resize(slot_count, None);
        let Some((&[old, new, is_concurrent, is_removed], mut bytes)) = bytes.split_first_chunk()
        else {
            return image;
        };
        let presences = [Presence::Unknown, Presence::Absent, Presence::Present];
        image.old.presence = presences[usize::from(old)];
        image.new.presence = presences[usize::from(new)];
        (image.is_concurrent, image.is_removed) = (is_concurrent != 0, is_removed != 0);
        image.since.index = decode_varint(&mut bytes).unwrap_or_default();
        image.since.position = decode_varint(&mut bytes).unwrap_or_default();
        for slot in 0..slot_count {
            let flags = bytes.split_off_first().copied().unwrap_or_default();
            if flags & HAS_OLD != 0 {
                image.old.values[slot] = decode_value(&mut bytes).ok();
            }
            if flags & HAS_NEW != 0 {
                image.new.values[slot] = decode_value(&mut bytes).ok();
            } else if flags & IS_UNCHANGED != 0 {
                image.new.values[slot] = image.old.values[slot];
            }
        }
        image
    }
}
