//! Checks that internode messages have the same bytes as in release 0.1.0, which a rolling upgrade relies on.

use std::fmt::Write as _;

/// The sample messages of the fuzzing decoders as 0.1.0 encoded them: a decoder's name and hexadecimal bytes per line.
const RELEASED: &str = include_str!("wire-0.1.0.txt");

#[test]
fn messages_are_encoded_and_decoded_as_in_the_released_version() {
    let mut current = Vec::new();
    for decoder in crate::fuzzing::decoders() {
        for sample in (decoder.samples)() {
            assert_eq!((decoder.reencode)(&sample).as_ref(), Ok(&sample), "{}", decoder.name);
            let mut line = format!("{}: ", decoder.name);
            sample.iter().try_for_each(|byte| write!(line, "{byte:02x}")).unwrap();
            current.push(line);
        }
    }
    assert!(RELEASED.lines().count() > 50);
    for line in RELEASED.lines() {
        assert!(current.iter().any(|sample| sample == line), "no longer encoded this way: {line}");
    }
}
