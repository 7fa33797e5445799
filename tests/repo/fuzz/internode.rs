//! The internode protocol: any input is rejected or decoded without a panic, in memory proportional to its size, and
//! decoded messages round-trip.

use allocation_counter::measure;
use bytes::Bytes;
use proptest::{
    collection::vec,
    prelude::{Strategy, any, prop_assert, prop_assert_eq, prop_oneof},
    sample::{Index, select},
    test_runner::TestCaseResult,
};
use rq_node::fuzzing::{Decoder, decoders};

use super::{fuzz, mutations};

/// The memory that any input may use regardless of its size, for example for a read buffer.
const BASE_MEMORY: u64 = 80 * 1024;

/// Decodes the bytes, and checks that the result round-trips.
fn check(decoder: &Decoder, bytes: Vec<u8>) -> TestCaseResult {
    let (length, bytes) = (bytes.len() as u64, Bytes::from(bytes));
    let mut decoded = Err(String::new());
    let taken = measure(|| decoded = (decoder.reencode)(&bytes)).bytes_max;
    prop_assert!(
        taken <= BASE_MEMORY + decoder.memory_factor * length,
        "{} takes {} bytes for {}",
        decoder.name,
        taken,
        length
    );
    match decoded {
        Ok(understood) => {
            let again = (decoder.reencode)(&understood);
            prop_assert_eq!(again, Ok(understood), "{}", decoder.name);
        }
        Err(reason) => prop_assert!(!reason.is_empty(), "{} gives no reason", decoder.name),
    }
    Ok(())
}

/// Generates nested messages with many tiny elements.
fn many_small_elements() -> impl Strategy<Value = Vec<u8>> {
    let element = prop_oneof![
        3 => (1..16_u8).prop_map(|number| vec![number << 3 | 2, 0]),
        1 => (1..16_u8, any::<u8>()).prop_map(|(number, byte)| vec![number << 3, byte & 0x7f]),
        1 => vec(any::<u8>(), 1..8),
    ];
    (element, 1..20_000_usize, vec(1..16_u8, 0..4)).prop_map(|(element, count, outside)| {
        outside.into_iter().fold(element.repeat(count), |inside, number| field(number, &inside))
    })
}

/// Encodes a length-delimited protobuf field with a number below 16.
fn field(number: u8, content: &[u8]) -> Vec<u8> {
    let mut message = vec![number << 3 | 2];
    let mut length = content.len();
    while length > 0x7f {
        message.push(u8::try_from(length & 0x7f).unwrap() | 0x80);
        length >>= 7;
    }
    message.push(u8::try_from(length).unwrap());
    message.extend_from_slice(content);
    message
}

/// The worst case for memory is a list of empty elements that has just doubled its capacity. Random inputs rarely
/// reach that case, so this test tries it in every field, three levels deep.
#[test]
fn tier2_lists_of_empty_elements_use_memory_in_proportion_to_their_size() {
    let decoders = decoders();
    let mut messages: Vec<_> = (1..16).map(|number| (field(number, &[]).repeat(8193), 1)).collect();
    while let Some((message, depth)) = messages.pop() {
        for decoder in &decoders {
            check(decoder, message.clone()).unwrap();
        }
        if depth < 3 {
            messages.extend((1..16).map(|number| (field(number, &message), depth + 1)));
        }
    }
}

#[test]
fn valid_internode_messages_round_trip() {
    let decoders = decoders();
    for decoder in &decoders {
        let samples = (decoder.samples)();
        assert!(!samples.is_empty(), "{} has samples", decoder.name);
        for sample in samples {
            assert_eq!((decoder.reencode)(&sample), Ok(sample), "{}", decoder.name);
        }
    }
}

#[test]
fn corrupted_internode_messages_are_rejected_or_decoded() {
    let decoders = decoders();
    let samples: Vec<_> = decoders.iter().map(|decoder| (decoder.samples)()).collect();
    let input = (
        any::<Index>(),
        any::<Index>(),
        any::<Index>(),
        mutations(b"\x00\x01\x0a\x12\x1a\x22\x7f\x80\xff"),
    );
    fuzz(&input, |(what, which, reader, damage)| {
        let what = what.index(decoders.len());
        let mut bytes = which.get(samples[what].as_slice()).to_vec();
        for one in &damage {
            one.apply(&mut bytes, usize::MAX);
        }
        check(&decoders[what], bytes.clone())?;
        // Any bytes may reach any decoder.
        check(reader.get(&decoders), bytes)
    });
}

#[test]
fn internode_messages_use_memory_in_proportion_to_their_size() {
    let input = prop_oneof![
        1 => vec(any::<u8>(), 0..2000),
        1 => vec(select(b"\x00\x01\x08\x09\x0a\x12\x1a\x22\x2a\x32\xff".as_slice()), 0..2000),
        4 => many_small_elements(),
    ];
    let decoders = decoders();
    fuzz(&input, |bytes| {
        for decoder in &decoders {
            check(decoder, bytes.clone())?;
        }
        Ok(())
    });
}
