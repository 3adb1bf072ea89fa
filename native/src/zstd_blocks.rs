//! zstd compression of many blocks with one call, in the caller's memory, on a background thread.

use std::cell::RefCell;
use std::time::Duration;

use napi::bindgen_prelude::{Object, Uint8Array, Uint32Array};
use napi::{Env, Error};
use napi_derive::napi;
use zstd_safe::{CCtx, compress_bound, get_error_name};

use crate::background;

/// A thread keeps so much room for frames. More is needed only for one large batch.
const KEPT_BYTES: usize = 2 << 20;

thread_local! {
    static COMPRESSOR: RefCell<(CCtx<'static>, Vec<u8>)> = RefCell::new((CCtx::create(), Vec::new()));
}

/// `spans` has a start and a length for each block. A frame shorter than `max_share` of its block replaces the block's beginning and its length.
/// Returns the processor time that it took, without that of `before_block`.
fn compress(
    bytes: &mut [u8],
    spans: &mut [u32],
    level: i32,
    max_share: f64,
    mut before_block: impl FnMut(),
) -> Result<Duration, &'static str> {
    COMPRESSOR.with_borrow_mut(|(context, frame)| {
        let mut took = Duration::ZERO;
        for span in spans.as_chunks_mut::<2>().0 {
            before_block();
            let began = background::thread_time();
            let (start, length) = (span[0] as usize, span[1] as usize);
            let block = bytes.get_mut(start..start + length).ok_or("a block lies outside its memory")?;
            frame.clear();
            frame.reserve(compress_bound(length));
            context.compress(frame, block, level).map_err(get_error_name)?;
            if (frame.len() as f64) < max_share.min(1.0) * length as f64 {
                block[..frame.len()].copy_from_slice(frame);
                span[1] = frame.len() as u32;
            }
            took += background::thread_time().saturating_sub(began);
        }
        frame.clear();
        frame.shrink_to(KEPT_BYTES);
        Ok(took)
    })
}

/// Resolves to the processor time that it took, in milliseconds.
#[napi(js_name = "zstdCompressBlocks")]
pub fn zstd_compress_blocks(
    env: &Env,
    mut bytes: Uint8Array,
    mut spans: Uint32Array,
    level: i32,
    max_share: f64,
) -> napi::Result<Object<'_>> {
    let (deferred, promise) = env.create_deferred()?;
    background::run_long(move || {
        // SAFETY: JavaScript's promise (`BlockJobs.zstdCompressBlocks`): until the job settles nobody else reads, writes, moves or frees the arrays.
        // The references in this closure keep them from being collected.
        let result = unsafe { compress(bytes.as_mut(), spans.as_mut(), level, max_share, background::let_short_work_pass) };
        deferred.resolve(move |_| {
            // On the event loop, where a reference is released without another hop.
            drop((bytes, spans));
            result.map(|took| took.as_secs_f64() * 1e3).map_err(Error::from_reason)
        });
    });
    Ok(promise)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_blocks_that_shrink_enough_are_replaced() {
        let words = b"some words that repeat. ".repeat(100);
        let short = b"no byte twice".to_vec();
        let before = [&short[..], &words, &short, &words].concat();
        let mut bytes = before.clone();
        let mut spans = [13, 2400, 2413, 13];
        assert!(compress(&mut bytes, &mut spans, 1, 0.001, || {}).is_ok());
        assert_eq!((&bytes, spans), (&before, [13, 2400, 2413, 13]));
        assert!(compress(&mut bytes, &mut spans, 1, 0.95, || {}).is_ok());
        let end = 13 + spans[1] as usize;
        let mut content = Vec::with_capacity(2400);
        zstd_safe::decompress(&mut content, &bytes[13..end]).expect("a frame");
        assert_eq!((content, spans[3]), (words, 13));
        assert_eq!((&bytes[..13], &bytes[end..]), (&before[..13], &before[end..]));
    }

    #[test]
    fn other_work_gets_a_turn_before_each_block() {
        let mut turns = 0;
        assert!(compress(&mut [0; 30], &mut [0, 10, 10, 10, 20, 10], 1, 1.0, || turns += 1).is_ok());
        assert_eq!(turns, 3);
    }

    #[test]
    fn a_block_outside_the_memory_is_an_error() {
        assert!(compress(&mut [0; 10], &mut [5, 6], 1, 1.0, || {}).is_err());
        assert!(compress(&mut [0; 10], &mut [u32::MAX, u32::MAX], 1, 1.0, || {}).is_err());
    }
}
