//! Memory that O_DIRECT accepts: aligned to a block.

use std::alloc::{Layout, alloc, dealloc, handle_alloc_error};
use std::ptr::NonNull;

use super::BLOCK_BYTES;

/// The reads of a WAL's recovery have this size. glibc would keep one freed buffer resident for each thread of the device, for ever.
const RETURNED_BYTES: usize = 8 << 20;

/// Uninitialised until IO fills it; owned, freed on drop, on any thread.
///
/// It lies within a plain allocation that is one block longer. Before version 2.38, glibc does not reuse a freed aligned allocation for
/// the next one of its size. Reading a backlog of 1 GiB then left 500 MiB in its heaps.
pub struct AlignedBuffer {
    allocation: NonNull<u8>,
    layout: Layout,
}

// SAFETY: plain owned memory.
unsafe impl Send for AlignedBuffer {}

impl AlignedBuffer {
    /// `length` > 0. Aborts the process when memory is out, as Rust's own collections do.
    pub fn new(length: usize) -> Self {
        assert!(length > 0, "an aligned buffer holds something");
        let layout = Layout::array::<u8>(length + BLOCK_BYTES).expect("a length below isize::MAX");
        // SAFETY: the layout's size is not 0.
        match NonNull::new(unsafe { alloc(layout) }) {
            Some(allocation) => Self { allocation, layout },
            None => handle_alloc_error(layout),
        }
    }

    pub fn len(&self) -> usize {
        self.layout.size() - BLOCK_BYTES
    }

    pub fn as_mut_ptr(&self) -> *mut u8 {
        self.allocation.as_ptr().map_addr(|address| address.next_multiple_of(BLOCK_BYTES))
    }
}

impl Drop for AlignedBuffer {
    fn drop(&mut self) {
        if self.len() >= RETURNED_BYTES {
            // SAFETY: the range is whole pages within the allocation, whose content is no longer needed. A refusal leaves it resident.
            unsafe { libc::madvise(self.as_mut_ptr().cast(), RETURNED_BYTES, libc::MADV_DONTNEED) };
        }
        // SAFETY: allocated with this layout in `new`, freed once.
        unsafe { dealloc(self.allocation.as_ptr(), self.layout) };
    }
}
