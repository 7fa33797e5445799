//! Compares a range of the sender's pages with the receiver's staging file and database.

use std::io;

use rq_sqlite::{PageReader, Readers, checksum_of_page};

use super::staging::Staging;

/// The result of comparing a range of pages.
pub(super) struct RangeComparison {
    /// One bit for each page: set if it must be sent.
    pub(super) bitmap: Vec<u8>,
    /// Pages that need not be sent.
    pub(super) matching_pages: u64,
}

/// Compares the pages from `first` on with the given checksums. Pages that the local database has and the staging file
/// lacks are copied.
///
/// # Errors
/// Reading or writing the staging file failed.
pub(super) fn compare(
    staging: &Staging,
    own: &Readers,
    first: u32,
    checksums: &[u128],
) -> io::Result<RangeComparison> {
    let count = u32::try_from(checksums.len()).unwrap_or(u32::MAX);
    let staged = staging.checksums_of(first, count)?;
    let mut equal: Vec<bool> = checksums
        .iter()
        .enumerate()
        .map(|(at, expected)| staged.get(at) == Some(expected))
        .collect();
    if equal.contains(&false)
        && let Some(mut base) = LocalSnapshot::open(own, staging.page_size())
    {
        base.copy(staging, first, checksums, &mut equal)?;
    }
    let mut bitmap = vec![0_u8; checksums.len().div_ceil(8)];
    let mut matching_pages = 0;
    for (at, is_equal) in equal.into_iter().enumerate() {
        if is_equal {
            matching_pages += 1;
        } else {
            bitmap[at / 8] |= 1 << (at % 8);
        }
    }
    Ok(RangeComparison { bitmap, matching_pages })
}

/// Number of pages of the local database that are worth comparing.
pub(super) fn own_pages(own: &Readers, page_size: u32) -> u32 {
    LocalSnapshot::open(own, page_size).map_or(0, |base| base.page_count)
}

/// A snapshot of the local database. It is only an optimization, so a failure to read it is not an error.
struct LocalSnapshot {
    reader: PageReader,
    page_count: u32,
}

impl LocalSnapshot {
    fn open(own: &Readers, page_size: u32) -> Option<Self> {
        let mut reader = own.page_reader().ok()?;
        let snapshot = reader.begin().ok()?;
        let page_count = snapshot.page_count;
        (snapshot.page_size == page_size).then_some(Self { reader, page_count })
    }

    /// Copies the pages that have the expected checksum.
    fn copy(
        &mut self,
        staging: &Staging,
        first: u32,
        checksums: &[u128],
        equal: &mut [bool],
    ) -> io::Result<()> {
        let last = self.page_count;
        let wanted: Vec<u32> = (first..)
            .zip(equal.iter())
            .filter(|(number, is_equal)| !**is_equal && *number <= last)
            .map(|(number, _)| number)
            .collect();
        for chunk in wanted.chunks(staging.chunk_pages()) {
            let (mut numbers, mut data, mut sums) = (Vec::new(), Vec::new(), Vec::new());
            let read = self.reader.read(chunk.iter().copied(), |number, page| {
                let at = usize::try_from(number - first).expect("32 bits fit");
                if checksum_of_page(number, page) == checksums[at] {
                    numbers.push(number);
                    data.extend_from_slice(page);
                    sums.push(checksums[at]);
                    equal[at] = true;
                }
            });
            staging.write(&numbers, &data, &sums)?;
            if read.is_err() {
                // Pages that could not be read are sent instead.
                break;
            }
        }
        Ok(())
    }
}
