//! Returns large blocks of memory to the operating system as soon as they are freed.
//!
//! An allocator keeps freed memory for reuse. A node has two allocators, Rust's and SQLite's, and neither can reuse what
//! the other keeps. A large request passes through both, so its freed copies would add to those that are still in use.

#![expect(unsafe_code, reason = "wraps the global allocator")]

use std::{
    alloc::{GlobalAlloc, Layout},
    ptr,
};

/// The smallest block that is returned at once. Smaller blocks are reused too often to pay for new page faults.
const LARGE_BLOCK_BYTES: usize = 8 << 20;

/// A multiple of the page size of every supported system.
const PAGE_ALIGNMENT: usize = 64 << 10;

/// A global allocator that returns large blocks to the operating system, and otherwise behaves as `A` does.
#[derive(Debug)]
pub struct ReleasingAllocator<A>(pub A);

// SAFETY: every block comes from `A`, and returns to `A` with its own layout. Only freed blocks lose their content.
unsafe impl<A: GlobalAlloc> GlobalAlloc for ReleasingAllocator<A> {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller's guarantees are passed on.
        unsafe { self.0.alloc(layout) }
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller's guarantees are passed on.
        unsafe { self.0.alloc_zeroed(layout) }
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: the caller owns the block, and no longer needs its content.
        unsafe { release_if_large(block, layout.size()) };
        // SAFETY: the caller's guarantees are passed on.
        unsafe { self.0.dealloc(block, layout) };
    }

    #[inline]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, new_size: usize) -> *mut u8 {
        if layout.size() < LARGE_BLOCK_BYTES {
            // SAFETY: the caller's guarantees are passed on.
            return unsafe { self.0.realloc(block, layout, new_size) };
        }
        // The block is moved here, because `A` would keep the old one.
        // SAFETY: the caller guarantees that the new size is valid for this alignment.
        let new_layout = unsafe { Layout::from_size_align_unchecked(new_size, layout.align()) };
        // SAFETY: the caller guarantees that the new size is not zero.
        let new_block = unsafe { self.alloc(new_layout) };
        if !new_block.is_null() {
            // SAFETY: both blocks are allocated, so they do not overlap, and each has at least this size.
            unsafe { ptr::copy_nonoverlapping(block, new_block, layout.size().min(new_size)) };
            // SAFETY: the caller has passed the ownership of the block.
            unsafe { self.dealloc(block, layout) };
        }
        new_block
    }
}

/// Discards the pages that lie entirely within a large block. The block stays allocated.
///
/// # Safety
/// The caller owns these bytes, and no longer needs their content.
#[inline]
pub(crate) unsafe fn release_if_large(block: *mut u8, bytes: usize) {
    if bytes < LARGE_BLOCK_BYTES {
        return;
    }
    let offset = block.addr().next_multiple_of(PAGE_ALIGNMENT) - block.addr();
    let length = (bytes - offset) / PAGE_ALIGNMENT * PAGE_ALIGNMENT;
    // SAFETY: the range lies within the block. If the call fails, the pages merely stay in memory.
    unsafe { libc::madvise(block.wrapping_add(offset).cast(), length, libc::MADV_DONTNEED) };
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use std::slice;

    use super::*;

    const FILLER: u8 = 7;
    const MARGIN: usize = PAGE_ALIGNMENT + 1;

    /// Never frees, so a test can read a freed block. The block and a margin on each side are filled with `FILLER`.
    struct LeakingAllocator;

    // SAFETY: each block is part of a new allocation, and the tests need no alignment.
    unsafe impl GlobalAlloc for LeakingAllocator {
        unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
            vec![FILLER; layout.size() + 2 * MARGIN].leak().as_mut_ptr().wrapping_add(MARGIN)
        }

        unsafe fn dealloc(&self, _block: *mut u8, _layout: Layout) {}
    }

    const ALLOCATOR: ReleasingAllocator<LeakingAllocator> = ReleasingAllocator(LeakingAllocator);

    fn allocate(bytes: usize) -> (*mut u8, Layout) {
        let layout = Layout::array::<u8>(bytes).unwrap();
        // SAFETY: the size is not zero.
        (unsafe { ALLOCATOR.alloc(layout) }, layout)
    }

    /// Counts the bytes of discarded pages, which read as zeros, and checks that all of them are within the block.
    fn discarded_bytes(block: *mut u8, bytes: usize) -> usize {
        // SAFETY: the block and its margins are never freed.
        let memory =
            unsafe { slice::from_raw_parts(block.wrapping_sub(MARGIN), bytes + 2 * MARGIN) };
        assert!(!memory[..MARGIN].contains(&0) && !memory[MARGIN + bytes..].contains(&0));
        memory.iter().filter(|byte| **byte == 0).count()
    }

    #[test]
    fn only_large_blocks_are_released() {
        for (bytes, is_released) in [
            (LARGE_BLOCK_BYTES - 1, false),
            (LARGE_BLOCK_BYTES, true),
            (LARGE_BLOCK_BYTES + 12_345, true),
        ] {
            let (block, layout) = allocate(bytes);
            // SAFETY: the block was allocated with this layout.
            unsafe { ALLOCATOR.dealloc(block, layout) };
            let expected = if is_released { bytes - 2 * PAGE_ALIGNMENT..=bytes } else { 0..=0 };
            assert!(expected.contains(&discarded_bytes(block, bytes)), "{bytes} bytes");
        }
    }

    #[test]
    fn resizing_keeps_the_content_and_releases_the_old_block() {
        for new_size in [100, 2 * LARGE_BLOCK_BYTES] {
            let (block, layout) = allocate(LARGE_BLOCK_BYTES);
            let content = b"12345678".repeat(LARGE_BLOCK_BYTES / 8);
            // SAFETY: the block has the size of the content.
            unsafe { block.copy_from(content.as_ptr(), content.len()) };
            // SAFETY: the block was allocated with this layout.
            let new_block = unsafe { ALLOCATOR.realloc(block, layout, new_size) };
            let kept = new_size.min(content.len());
            // SAFETY: the new block has at least this size.
            assert!(unsafe { slice::from_raw_parts(new_block, kept) } == &content[..kept]);
            assert!(discarded_bytes(block, layout.size()) >= layout.size() - 2 * PAGE_ALIGNMENT);
        }
    }
}
