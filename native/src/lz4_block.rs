//! Decodes lz4 blocks, which takes most of the event loop's time for producers' lz4 batches. Copies have fixed lengths and may run past
//! their end, into a margin.

const MIN_MATCH: usize = 4;
/// A length of so much goes on in further bytes.
const MORE: usize = 15;
const PIECE: usize = 32;

/// The format demands that a block ends with so many literals, and that its last match begins so many bytes before its end.
const LAST_LITERALS: usize = 5;
const LAST_MATCH_DISTANCE: usize = 12;
pub const MARGIN_BYTES: usize = 2 * PIECE;

pub struct Block {
    /// Where its content ends.
    pub end: usize,
    /// If false, liblz4 may fail on the block.
    pub ends_by_the_rules: bool,
}

/// Decodes a block to `content[start..]`, whose last `MARGIN_BYTES` are the margin. Matches may refer to the bytes before `start`.
/// None: it is no whole block, or its content does not fit.
pub fn decode(mut input: &[u8], content: &mut [u8], start: usize) -> Option<Block> {
    let limit = content.len().checked_sub(MARGIN_BYTES).filter(|&limit| start <= limit)?;
    let (mut end, mut length) = (start, 0);
    loop {
        let token = usize::from(*input.first()?);
        let mut literals = token >> 4;
        match input.first_chunk::<{ MORE + 2 }>() {
            Some(window) if literals < MORE => {
                content[end..end + 16].copy_from_slice(&window[1..]);
                input = &input[1 + literals..];
            }
            _ => {
                input = &input[1..];
                literals = read_length(literals, &mut input)?;
                let (bytes, rest) = input.split_at_checked(literals)?;
                content[..limit].get_mut(end..end + literals)?.copy_from_slice(bytes);
                if rest.is_empty() {
                    let ends_by_the_rules = length == 0 || (literals >= LAST_LITERALS && length + literals >= LAST_MATCH_DISTANCE);
                    return Some(Block { end: end + literals, ends_by_the_rules });
                }
                input = rest;
            }
        }
        end += literals;
        let (distance, rest) = input.split_first_chunk::<2>()?;
        input = rest;
        let distance = usize::from(u16::from_le_bytes(*distance));
        length = MIN_MATCH + read_length(token & MORE, &mut input)?;
        if distance == 0 || distance > end || end + length > limit {
            return None;
        }
        repeat(content, end - distance, end, length);
        end += length;
    }
}

#[inline(always)]
fn read_length(mut length: usize, input: &mut &[u8]) -> Option<usize> {
    let mut goes_on = length == MORE;
    while goes_on {
        let (&byte, rest) = input.split_first()?;
        *input = rest;
        length += usize::from(byte);
        goes_on = byte == u8::MAX;
    }
    Some(length)
}

/// The bytes from `start` on are appended at `end`. They may reach into what is being appended.
#[inline(always)]
fn repeat(content: &mut [u8], start: usize, end: usize, length: usize) {
    if length <= PIECE && length <= end - start {
        return content.copy_within(start..start + PIECE, end);
    }
    let mut done = 0;
    while done < length {
        let step = (length - done).min(end + done - start);
        content.copy_within(start..start + step, end + done);
        done += step;
    }
}

#[cfg(test)]
pub mod tests {
    use super::*;
    use crate::lz4_high::BLOCK_BYTES;

    pub fn next(state: &mut u64) -> usize {
        *state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (*state >> 33) as usize
    }

    /// Noise, and repetitions of all lengths and distances.
    pub fn sample(state: &mut u64, length: usize) -> Vec<u8> {
        let mut bytes = vec![0];
        while bytes.len() < length {
            let (count, distance) = (1 + next(state) % (1 << (next(state) % 10)), 1 + next(state) % (1 << (next(state) % 16)));
            let is_noise = next(state).is_multiple_of(2) || distance > bytes.len();
            for _ in 0..count {
                bytes.push(if is_noise { next(state) as u8 } else { bytes[bytes.len() - distance] });
            }
        }
        bytes.truncate(length);
        bytes
    }

    #[test]
    fn blocks_decode_up_to_their_limit() {
        let (mut state, mut content) = (1, [0; BLOCK_BYTES + MARGIN_BYTES]);
        for length in (0..300).chain(BLOCK_BYTES - 70..BLOCK_BYTES + 70) {
            let bytes = sample(&mut state, length);
            let decoded = decode(&lz4_flex::block::compress(&bytes), &mut content, 0).map(|block| &content[..block.end]);
            assert_eq!(decoded, (length <= BLOCK_BYTES).then_some(&bytes[..]), "{length} bytes");
        }
    }

    #[test]
    fn what_decodes_after_damage_is_what_the_library_decodes() {
        let (mut state, mut content, mut expected) = (2, [0; BLOCK_BYTES + MARGIN_BYTES], vec![0; BLOCK_BYTES]);
        let mut accepted = 0;
        for round in 0..60_000 {
            let length = if round % 200 == 0 { BLOCK_BYTES } else { next(&mut state) % 400 };
            let mut block = lz4_flex::block::compress(&sample(&mut state, length));
            let at = next(&mut state) % block.len();
            match round % 3 {
                0 => block.truncate(at),
                1 => block[at] = [0, 0x0f, 0xf0, 0xff][next(&mut state) % 4],
                _ => block[at] = next(&mut state) as u8,
            }
            let Some(Block { end, .. }) = decode(&block, &mut content, 0) else { continue };
            let written = lz4_flex::block::decompress_into(&block, &mut expected).expect("the library accepts it too");
            assert_eq!(content[..end], expected[..written]);
            accepted += 1;
        }
        assert!((10_000..55_000).contains(&accepted), "{accepted}");
    }
}
