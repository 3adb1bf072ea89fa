//! lz4 frames and raw snappy blocks. Decompression never yields more than the caller's bound, and never allocates by a
//! length that the input could not hold.

use std::io::{BufRead, Write};

use lz4_flex::frame::{BlockMode, BlockSize, FrameEncoder, FrameInfo};

use crate::lz4_frame::Frame;

/// Why input could not be decompressed.
#[derive(Debug, PartialEq, Eq)]
pub enum CodecError {
    /// Not the format, cut short, or a checksum in it does not fit.
    Corrupt(String),
    /// Would exceed the caller's bound.
    TooLarge,
}

/// Bytes that one byte of snappy can stand for at most, rounded up: a three-byte copy yields 64.
const SNAPPY_EXPANSION_MAX: usize = 22;

/// One lz4 frame as Kafka's own producer writes it: independent blocks of 64 KiB, no content checksum. Large blocks have 4 MiB, and
/// compress about as well as linked ones.
pub fn lz4_frame_compress(bytes: &[u8], has_large_blocks: bool) -> Result<Vec<u8>, CodecError> {
    let block_size = if has_large_blocks { BlockSize::Max4MB } else { BlockSize::Max64KB };
    let info = FrameInfo::new().block_mode(BlockMode::Independent).block_size(block_size);
    let mut encoder = FrameEncoder::with_frame_info(info, Vec::with_capacity(bytes.len() / 2 + 64));
    // Without the flush, the header of a single block would have the content's size, which Kafka's producer leaves out.
    encoder.write_all(bytes).and_then(|()| encoder.flush()).map_err(|error| CodecError::Corrupt(error.to_string()))?;
    encoder.finish().map_err(|error| CodecError::Corrupt(error.to_string()))
}

/// Content of the one lz4 frame that `bytes` begins with; what follows the frame is not looked at, as in Kafka.
pub fn lz4_frame_decompress(bytes: &[u8], max_bytes: usize) -> Result<Vec<u8>, CodecError> {
    let corrupt = |error: std::io::Error| CodecError::Corrupt(error.to_string());
    let mut frame = Frame::open(bytes).map_err(corrupt)?;
    let mut content = Vec::with_capacity(bytes.len().saturating_mul(4).min(max_bytes));
    loop {
        let block = frame.fill_buf().map_err(corrupt)?;
        let length = block.len();
        if length == 0 {
            return Ok(content);
        }
        if length > max_bytes - content.len() {
            return Err(CodecError::TooLarge);
        }
        content.extend_from_slice(block);
        frame.consume(length);
    }
}

/// One raw snappy block (no xerial framing).
pub fn snappy_compress(bytes: &[u8]) -> Result<Vec<u8>, CodecError> {
    snap::raw::Encoder::new().compress_vec(bytes).map_err(|error| CodecError::Corrupt(error.to_string()))
}

/// Content of one raw snappy block.
pub fn snappy_decompress(bytes: &[u8], max_bytes: usize) -> Result<Vec<u8>, CodecError> {
    let corrupt = |error: snap::Error| CodecError::Corrupt(error.to_string());
    let length = snap::raw::decompress_len(bytes).map_err(corrupt)?;
    if length > bytes.len().saturating_mul(SNAPPY_EXPANSION_MAX) {
        return Err(CodecError::Corrupt(format!("{} bytes of snappy cannot hold {length}", bytes.len())));
    }
    if length > max_bytes {
        return Err(CodecError::TooLarge);
    }
    snap::raw::Decoder::new().decompress_vec(bytes).map_err(corrupt)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn samples() -> Vec<Vec<u8>> {
        let text = b"the quick brown fox jumps over the lazy dog. ".repeat(5000);
        let mut state = 1u32;
        let noise = (0..200_000)
            .map(|_| {
                state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
                (state >> 24) as u8
            })
            .collect();
        vec![vec![], vec![1], vec![0; 1 << 20], text, noise]
    }

    #[test]
    fn both_codecs_give_back_what_they_took() {
        for sample in samples() {
            let lz4 = lz4_frame_compress(&sample, false).expect("lz4");
            assert_eq!(lz4_frame_decompress(&lz4, sample.len()).as_ref(), Ok(&sample));
            let snappy = snappy_compress(&sample).expect("snappy");
            assert_eq!(snappy_decompress(&snappy, sample.len()).as_ref(), Ok(&sample));
        }
    }

    #[test]
    fn the_bound_is_exact() {
        let sample = vec![9; 100_000];
        let lz4 = lz4_frame_compress(&sample, false).expect("lz4");
        assert_eq!(lz4_frame_decompress(&lz4, 99_999), Err(CodecError::TooLarge));
        let snappy = snappy_compress(&sample).expect("snappy");
        assert_eq!(snappy_decompress(&snappy, 99_999), Err(CodecError::TooLarge));
    }

    #[test]
    fn damage_is_an_error_and_never_a_panic() {
        for sample in samples().into_iter().filter(|sample| sample.len() > 64) {
            let max = sample.len();
            let lz4 = lz4_frame_compress(&sample, false).expect("lz4");
            let snappy = snappy_compress(&sample).expect("snappy");
            for cut in [0, 1, 4, 6, 7, 11, lz4.len() / 2, lz4.len() - 4, lz4.len() - 1] {
                assert!(matches!(lz4_frame_decompress(&lz4[..cut], max), Err(CodecError::Corrupt(_))), "cut at {cut}");
            }
            for position in (0..lz4.len()).step_by(97) {
                let mut damaged = lz4.clone();
                damaged[position] ^= 0x55;
                let _ = lz4_frame_decompress(&damaged, max);
            }
            for position in (0..snappy.len()).step_by(97) {
                let mut damaged = snappy.clone();
                damaged[position] ^= 0x55;
                let _ = snappy_decompress(&damaged, max);
            }
        }
    }

    #[test]
    fn a_snappy_length_that_the_input_cannot_hold_is_refused_before_allocating() {
        let claims_a_gibibyte = [0x80, 0x80, 0x80, 0x80, 0x04, 0x00, 0x41];
        assert!(matches!(snappy_decompress(&claims_a_gibibyte, usize::MAX), Err(CodecError::Corrupt(_))));
    }

    #[test]
    fn the_frame_header_is_the_one_kafka_writes() {
        let frame = lz4_frame_compress(b"hello", false).expect("lz4");
        assert_eq!(frame[..4], [0x04, 0x22, 0x4d, 0x18]);
        assert_eq!(frame[4], 0x60, "version 1, independent blocks, no checksums");
        assert_eq!(frame[5], 0x40, "blocks of 64 KiB");
    }
}
