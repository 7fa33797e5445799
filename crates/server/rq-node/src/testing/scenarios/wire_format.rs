//! Checks that internode messages have the same bytes as in release 0.12.0, which a rolling upgrade relies on.
//! A response may have further fields, which that release ignores.

use bytes::Bytes;

use crate::base::protobuf::Fields;

/// The sample messages of the fuzzing decoders as 0.12.0 encoded them: a decoder's name and hexadecimal bytes per line.
/// If this release encodes a message differently on purpose, ` -> ` and the new bytes follow. 0.12.0 must read those too.
const RELEASED: &str = include_str!("wire-0.12.0.txt");

#[test]
fn messages_are_encoded_and_decoded_as_in_the_released_version() {
    let decoders = crate::fuzzing::decoders();
    for decoder in &decoders {
        for sample in (decoder.samples)() {
            assert_eq!((decoder.reencode)(&sample).as_ref(), Ok(&sample), "{}", decoder.name);
        }
    }
    assert!(RELEASED.lines().count() > 50);

    let mut changes = Vec::new();
    for line in RELEASED.lines() {
        let (name, digits) = line.split_once(": ").unwrap();
        let (released, expected) = digits.split_once(" -> ").unwrap_or((digits, digits));
        let decoder = decoders.iter().find(|decoder| decoder.name == name).unwrap();
        let current = (decoder.reencode)(&from_hex(released)).unwrap();

        let expected = from_hex(expected);
        let is_extended = name.contains("response") && only_adds_fields(&expected, &current);
        if current != expected && !is_extended {
            changes.push(format!("{name}: {released} -> {current:x}"));
        }
    }
    assert!(changes.is_empty(), "these messages are encoded differently:\n{}", changes.join("\n"));
}

fn from_hex(digits: &str) -> Bytes {
    let byte_at = |start| u8::from_str_radix(&digits[start..start + 2], 16).unwrap();
    (0..digits.len()).step_by(2).map(byte_at).collect()
}

/// Whether `current` has the fields of `released` in the same order, followed only by new ones.
fn only_adds_fields(released: &[u8], current: &[u8]) -> bool {
    let parse = |message| Fields::of(message).collect::<Result<Vec<_>, _>>();
    let (Ok(old_fields), Ok(new_fields)) = (parse(released), parse(current)) else { return false };
    let Some((kept, added)) = new_fields.split_at_checked(old_fields.len()) else { return false };
    let are_kept = old_fields.iter().zip(kept).all(|(old, new)| match (old.content, new.content) {
        _ if old == new => true,
        (Some(before), Some(after)) => old.number == new.number && only_adds_fields(before, after),
        _ => false,
    });
    are_kept && added.iter().all(|new| old_fields.iter().all(|old| old.number != new.number))
}
