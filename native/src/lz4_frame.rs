//! Reads one lz4 frame (lz4 frame format 1.6.2), block by block. Validation and every reader of stored batches use this one decoder, so
//! they cannot disagree about a frame.
//!
//! It decodes more than Kafka's clients do. `Frame::is_portable` says whether they all decode the frame too.

use std::cell::RefCell;
use std::hash::Hasher;
use std::io::{self, BufRead, Read};

use twox_hash::XxHash32;

use crate::lz4_block::{self, MARGIN_BYTES};

const MAGIC: &[u8] = &[0x04, 0x22, 0x4d, 0x18];
const VERSION_1: u8 = 0x40;
const INDEPENDENT_BLOCKS: u8 = 0x20;
const BLOCK_CHECKSUMS: u8 = 0x10;
const CONTENT_SIZE: u8 = 0x08;
const CONTENT_CHECKSUM: u8 = 0x04;
const DICTIONARY: u8 = 0x01;
/// The bit of a block's length that says that the block is not compressed.
pub const STORED: u32 = 0x8000_0000;
/// A linked block may refer to so many bytes before it.
const HISTORY_BYTES: usize = 64 * 1024;
/// One byte of a block stands for at most so many.
const EXPANSION_MAX: usize = 255;

thread_local! {
    /// Making one costs more than a small batch takes to decode. It grows to 4.3 MiB at most.
    static BUFFER: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

pub struct Frame<'a> {
    input: &'a [u8],
    flags: u8,
    block_bytes_max: usize,
    declared_bytes: Option<u64>,
    content_bytes: u64,
    content_hash: XxHash32,
    buffer: Vec<u8>,
    at: usize,
    end: usize,
    has_ended: bool,
    is_portable: bool,
}

fn corrupt(reason: &'static str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason)
}

fn cut() -> io::Error {
    corrupt("the lz4 frame is cut short")
}

fn take<const COUNT: usize>(input: &mut &[u8]) -> io::Result<[u8; COUNT]> {
    let (taken, rest) = input.split_first_chunk().ok_or_else(cut)?;
    *input = rest;
    Ok(*taken)
}

impl<'a> Frame<'a> {
    /// Opens the frame that `bytes` begins with. As in Kafka, bytes after its end are no error.
    pub fn open(bytes: &'a [u8]) -> io::Result<Self> {
        let descriptor = bytes.strip_prefix(MAGIC).ok_or_else(|| corrupt("no lz4 frame: the magic number is missing"))?;
        let mut input = descriptor;
        let [flags, block_code] = take(&mut input)?;
        if flags & DICTIONARY != 0 {
            return Err(corrupt("the lz4 frame needs a dictionary"));
        }
        if flags & 0xc2 != VERSION_1 || block_code & 0xcf != 0x40 {
            return Err(corrupt("the lz4 frame has an unknown version, flag or block size"));
        }
        let declared_bytes = if flags & CONTENT_SIZE == 0 { None } else { Some(u64::from_le_bytes(take(&mut input)?)) };
        let hash = XxHash32::oneshot(0, &descriptor[..descriptor.len() - input.len()]);
        if take(&mut input)? != [(hash >> 8) as u8] {
            return Err(corrupt("the header of the lz4 frame has a wrong checksum"));
        }
        Ok(Self {
            input,
            flags,
            // The codes 4 to 7 stand for 64 KiB, 256 KiB, 1 MiB and 4 MiB.
            block_bytes_max: 1 << (8 + 2 * (block_code >> 4)),
            declared_bytes,
            content_bytes: 0,
            content_hash: XxHash32::with_seed(0),
            buffer: BUFFER.take(),
            at: 0,
            end: 0,
            has_ended: false,
            // Java fails on linked blocks.
            is_portable: flags & INDEPENDENT_BLOCKS != 0,
        })
    }

    /// Whether Java and librdkafka decode the part of the frame that has been read.
    pub fn is_portable(&self) -> bool {
        self.is_portable
    }

    fn read_block(&mut self) -> io::Result<()> {
        let field = u32::from_le_bytes(take(&mut self.input)?);
        let (packed, rest) = self.input.split_at_checked((field & !STORED) as usize).ok_or_else(cut)?;
        self.input = rest;
        if packed.is_empty() {
            return self.read_end(field);
        }
        if self.flags & BLOCK_CHECKSUMS != 0 && u32::from_le_bytes(take(&mut self.input)?) != XxHash32::oneshot(0, packed) {
            return Err(corrupt("an lz4 block has a wrong checksum"));
        }
        let start = self.keep_history();
        let limit = start + self.block_bytes_max.min(packed.len().saturating_mul(EXPANSION_MAX));
        if self.buffer.len() < limit + MARGIN_BYTES {
            self.buffer.reserve_exact(limit.next_multiple_of(HISTORY_BYTES) + MARGIN_BYTES - self.buffer.len());
            self.buffer.resize(limit + MARGIN_BYTES, 0);
        }
        let end = if field & STORED == 0 {
            let block = lz4_block::decode(packed, &mut self.buffer[..limit + MARGIN_BYTES], start);
            let block = block.ok_or_else(|| corrupt("an lz4 block is damaged"))?;
            self.is_portable &= block.ends_by_the_rules && block.end > start && packed.len() <= self.block_bytes_max;
            block.end
        } else {
            let target = self.buffer[..limit].get_mut(start..start + packed.len());
            target.ok_or_else(|| corrupt("an lz4 block is larger than its frame allows"))?.copy_from_slice(packed);
            start + packed.len()
        };
        (self.at, self.end) = (start, end);
        self.content_bytes += (end - start) as u64;
        if self.flags & CONTENT_CHECKSUM != 0 {
            self.content_hash.write(&self.buffer[start..end]);
        }
        Ok(())
    }

    /// Returns the place in the buffer for the next block. The bytes before it are those that the block may refer to.
    fn keep_history(&mut self) -> usize {
        if self.flags & INDEPENDENT_BLOCKS != 0 {
            return 0;
        }
        // Moving the history for each block would let a frame of tiny blocks cost gigabytes of copies.
        if self.end < 4 * HISTORY_BYTES {
            return self.end;
        }
        self.buffer.copy_within(self.end - HISTORY_BYTES..self.end, 0);
        HISTORY_BYTES
    }

    fn read_end(&mut self, mark: u32) -> io::Result<()> {
        if self.declared_bytes.is_some_and(|declared| declared != self.content_bytes) {
            return Err(corrupt("the content of the lz4 frame does not have the declared size"));
        }
        if self.flags & CONTENT_CHECKSUM != 0 && u32::from_le_bytes(take(&mut self.input)?) != self.content_hash.finish_32() {
            return Err(corrupt("the content of the lz4 frame has a wrong checksum"));
        }
        self.has_ended = true;
        // Java takes an empty stored block for the end, and liblz4 does not. librdkafka fails on bytes after the end.
        self.is_portable &= mark == 0 && self.input.is_empty();
        Ok(())
    }
}

impl Drop for Frame<'_> {
    fn drop(&mut self) {
        BUFFER.set(std::mem::take(&mut self.buffer));
    }
}

impl Read for Frame<'_> {
    fn read(&mut self, target: &mut [u8]) -> io::Result<usize> {
        let count = self.fill_buf()?.read(target)?;
        self.consume(count);
        Ok(count)
    }
}

impl BufRead for Frame<'_> {
    #[inline]
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        while self.at == self.end && !self.has_ended {
            self.read_block()?;
        }
        Ok(&self.buffer[self.at..self.end])
    }

    #[inline]
    fn consume(&mut self, count: usize) {
        self.at += count;
    }
}
