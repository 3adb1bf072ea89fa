//! Checks and decompresses a stored block, into memory that the caller owns and uses again: the runtime's own call makes new memory for
//! every result, and new memory costs a page fault for every 4 KiB.

use std::cell::RefCell;

use napi::Env;
use napi::bindgen_prelude::{Object, Uint8Array};
use napi_derive::napi;
use zstd_safe::{DCtx, get_error_name};

use crate::{background, checksum};

thread_local! {
    /// About 160 KiB for each thread that has decompressed; one-shot calls need no window beside it.
    static CONTEXT: RefCell<DCtx<'static>> = RefCell::new(DCtx::create());
}

#[napi(object, js_name = "UnpackedBlock")]
pub struct UnpackedBlock {
    pub crc: u32,
    #[napi(js_name = "rawBytes")]
    pub raw_bytes: f64,
    pub failure: Option<String>,
}

/// Content of the zstd frames that `source` consists of, at the start of `target`; its length. Whatever goes wrong, `target` then holds anything.
fn decompress(source: &[u8], target: &mut [u8]) -> Result<usize, &'static str> {
    CONTEXT.with_borrow_mut(|context| context.decompress(target, source).map_err(get_error_name))
}

fn unpack(stored: &[u8], is_zstd: bool, target: &mut [u8]) -> UnpackedBlock {
    let crc = checksum::crc32c(stored, 0);
    let unpacked = if is_zstd {
        decompress(stored, target)
    } else {
        if let Some(raw) = target.get_mut(..stored.len()) {
            raw.copy_from_slice(stored);
        }
        Ok(stored.len())
    };
    UnpackedBlock { crc, raw_bytes: unpacked.unwrap_or(0) as f64, failure: unpacked.err().map(str::to_owned) }
}

#[napi(js_name = "unpackBlock")]
pub fn unpack_block(env: &Env, stored: Uint8Array, is_zstd: bool, mut target: Uint8Array) -> napi::Result<Object<'_>> {
    let (deferred, promise) = env.create_deferred()?;
    background::run(move || {
        // SAFETY: JavaScript's promise (`BlockJobs.unpackBlock`): until the job settles nobody else reads, writes, moves or frees `target`.
        // The references in this closure keep the arrays from being collected.
        let unpacked = unpack(&stored, is_zstd, unsafe { target.as_mut() });
        deferred.resolve(move |_| {
            drop((stored, target));
            Ok(unpacked)
        });
    });
    Ok(promise)
}

/// For a block so small that this takes less time than handing it to a thread.
#[napi(js_name = "unpackBlockNow")]
pub fn unpack_block_now(stored: &[u8], is_zstd: bool, mut target: Uint8Array) -> UnpackedBlock {
    // SAFETY: JavaScript does not run during the call, and the two arrays do not overlap.
    unpack(stored, is_zstd, unsafe { target.as_mut() })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(content: &[u8]) -> Vec<u8> {
        let mut frame = Vec::with_capacity(zstd_safe::compress_bound(content.len()));
        zstd_safe::compress(&mut frame, content, 1).expect("zstd");
        frame
    }

    #[test]
    fn content_lies_at_the_start_and_the_rest_is_left_alone() {
        let content = b"some words that repeat, some words that repeat. ".repeat(100);
        let mut target = vec![7; content.len() + 3];
        assert_eq!(decompress(&frame(&content), &mut target), Ok(content.len()));
        assert_eq!(target[..content.len()], content[..]);
        assert_eq!(target[content.len()..], [7; 3]);
    }

    #[test]
    fn a_block_without_compression_is_copied_only_if_it_fits() {
        let mut target = [7; 10];
        let unpacked = unpack(b"123456789", false, &mut target);
        assert_eq!((unpacked.crc, unpacked.raw_bytes, &target), (0xe306_9283, 9.0, b"123456789\x07"));
        assert_eq!(unpack(b"twelve bytes", false, &mut target).raw_bytes, 12.0);
        assert_eq!(&target, b"123456789\x07");
    }

    #[test]
    fn several_frames_are_one_content() {
        let both = [frame(b"one, "), frame(b"two")].concat();
        let mut target = vec![0; 8];
        assert_eq!(decompress(&both, &mut target), Ok(8));
        assert_eq!(&target, b"one, two");
    }

    #[test]
    fn what_does_not_fit_or_is_damaged_is_an_error() {
        let content = b"some words that repeat, some words that repeat. ".repeat(100);
        let whole = frame(&content);
        let mut target = vec![0; content.len()];
        assert!(decompress(&whole, &mut target[..content.len() - 1]).is_err());
        for cut in [1, 4, whole.len() / 2, whole.len() - 1] {
            assert!(decompress(&whole[..cut], &mut target).is_err(), "cut at {cut}");
        }
        assert!(decompress(b"not zstd at all", &mut target).is_err());
        for position in 0..whole.len() {
            let mut damaged = whole.clone();
            damaged[position] ^= 0x55;
            let _ = decompress(&damaged, &mut target);
        }
        assert_eq!(decompress(&whole, &mut target), Ok(content.len()), "the context is good for more");
    }
}
