//! Copies many pieces of memory with one call, on a background thread.

use napi::bindgen_prelude::{Object, Uint8Array, Uint32Array};
use napi::{Env, Error};
use napi_derive::napi;

use crate::{background, checksum};

/// The start in the source, the start in the target, the length, and room for the CRC32C.
const SPAN_FIELDS: usize = 4;

/// No slices: source and target may be the same memory, and the event loop may overwrite a source in the ring meanwhile.
struct Memory {
    start: *mut u8,
    length: usize,
}

/// # Safety
///
/// Both ranges are mapped, and nobody else uses the target.
unsafe fn copy(source: &Memory, target: &Memory, spans: &mut [u32], wants_crc: bool) -> Result<(), &'static str> {
    for span in spans.as_chunks_mut::<SPAN_FIELDS>().0 {
        let (from, to, length) = (span[0] as usize, span[1] as usize, span[2] as usize);
        if from + length > source.length || to + length > target.length {
            return Err("a span lies outside its memory");
        }
        // SAFETY: both ranges were checked. They may overlap. A copy of bytes that changed meanwhile is discarded by the caller.
        unsafe {
            let (from, copied) = (source.start.add(from), target.start.add(to));
            if from != copied {
                std::ptr::copy(from, copied, length);
            }
            if wants_crc {
                span[3] = checksum::crc32c_at(target.start, to, length, 0);
            }
        }
    }
    Ok(())
}

#[napi(js_name = "copySpans")]
pub fn copy_spans(env: &Env, source: Uint8Array, target: Uint8Array, mut spans: Uint32Array, wants_crc: bool) -> napi::Result<Object<'_>> {
    let (deferred, promise) = env.create_deferred()?;
    background::run(move || {
        let memory_of = |bytes: &Uint8Array| Memory { start: bytes.as_ptr().cast_mut(), length: bytes.len() };
        // SAFETY: JavaScript's promise (`BlockJobs.copySpans`): until the job settles nobody moves or frees the arrays, and nobody else uses
        // `target` and `spans`. The references in this closure keep them from being collected.
        let result = unsafe { copy(&memory_of(&source), &memory_of(&target), spans.as_mut(), wants_crc) };
        deferred.resolve(move |_| {
            drop((source, target, spans));
            result.map_err(Error::from_reason)
        });
    });
    Ok(promise)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn within(bytes: &mut [u8], spans: &mut [u32]) -> Result<(), &'static str> {
        let memory = Memory { start: bytes.as_mut_ptr(), length: bytes.len() };
        // SAFETY: `bytes` is borrowed for the call.
        unsafe { copy(&memory, &memory, spans, true) }
    }

    #[test]
    fn spans_move_in_order_also_where_they_overlap() {
        let mut bytes = *b"ab.123456789..xyz";
        let mut spans = [0, 0, 2, 0, 3, 2, 9, 0, 14, 11, 3, 0];
        assert_eq!(within(&mut bytes, &mut spans), Ok(()));
        assert_eq!((&bytes[..14], spans[7]), (&b"ab123456789xyz"[..], 0xe306_9283));
    }

    #[test]
    fn a_span_outside_the_memory_is_an_error() {
        for mut span in [[5, 0, 6, 0], [0, 5, 6, 0], [u32::MAX, u32::MAX, u32::MAX, 0]] {
            assert!(within(&mut [0; 10], &mut span).is_err());
        }
    }
}
