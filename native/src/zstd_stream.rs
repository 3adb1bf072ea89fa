//! The two ends of one endless zstd frame, for a connection between brokers. Each piece is flushed, so it can be expanded as soon as it arrives.
//! `src/zones/compression/pieces.ts` has the format around the pieces.

use napi::Error;
use napi::bindgen_prelude::Uint8ArraySlice;
use napi_derive::napi;
use zstd_safe::zstd_sys::ZSTD_EndDirective;
use zstd_safe::{CCtx, CParameter, DCtx, DParameter, InBuffer, OutBuffer, get_error_name};

const LEVEL: i32 = 1;
/// 128 KiB. The decompressor rejects a frame that asks for more, which bounds its memory.
const WINDOW_LOG: u32 = 17;
/// The table of matches then takes 16 KiB, and stays in the processor's first cache.
const HASH_LOG: u32 = 12;

type Outcome<Value> = Result<Value, &'static str>;

fn open_compressor() -> Outcome<CCtx<'static>> {
    let mut context = CCtx::try_create().ok_or("no memory for a compressor")?;
    for parameter in [CParameter::CompressionLevel(LEVEL), CParameter::WindowLog(WINDOW_LOG), CParameter::HashLog(HASH_LOG)] {
        context.set_parameter(parameter).map_err(get_error_name)?;
    }
    Ok(context)
}

fn open_decompressor() -> Outcome<DCtx<'static>> {
    let mut context = DCtx::try_create().ok_or("no memory for a decompressor")?;
    context.set_parameter(DParameter::WindowLogMax(WINDOW_LOG)).map_err(get_error_name)?;
    Ok(context)
}

/// Returns the length of the piece in `target`.
fn compress(context: &mut CCtx, bytes: &[u8], target: &mut [u8]) -> Outcome<usize> {
    let (mut input, mut output) = (InBuffer::around(bytes), OutBuffer::around(target));
    let unflushed = context.compress_stream2(&mut output, &mut input, ZSTD_EndDirective::ZSTD_e_flush).map_err(get_error_name)?;
    if unflushed == 0 && input.pos() == bytes.len() { Ok(output.pos()) } else { Err("the piece does not fit its target") }
}

/// Succeeds only if the piece expands to exactly the length of `target`.
fn decompress(context: &mut DCtx, piece: &[u8], target: &mut [u8]) -> Outcome<()> {
    let length = target.len();
    let (mut input, mut output) = (InBuffer::around(piece), OutBuffer::around(target));
    context.decompress_stream(&mut output, &mut input).map_err(get_error_name)?;
    if output.pos() < length {
        return Err("it expands to fewer bytes than it states");
    }
    let mut spare = [0];
    let mut excess = OutBuffer::around(&mut spare[..]);
    context.decompress_stream(&mut excess, &mut input).map_err(get_error_name)?;
    if excess.pos() == 0 && input.pos() == piece.len() { Ok(()) } else { Err("it expands to more bytes than it states") }
}

fn view(bytes: &[u8], start: u32, end: u32) -> Outcome<&[u8]> {
    bytes.get(start as usize..end as usize).ok_or("a range lies outside its array")
}

fn view_target<'a>(bytes: &'a mut Uint8ArraySlice, start: u32, end: u32) -> Outcome<&'a mut [u8]> {
    // SAFETY: JavaScript does not run during the call, and its promise is that source and target do not overlap.
    unsafe { bytes.as_mut() }.get_mut(start as usize..end as usize).ok_or("a range lies outside its array")
}

#[napi]
pub struct StreamCompressor {
    context: Option<CCtx<'static>>,
}

#[napi]
impl StreamCompressor {
    #[napi(constructor)]
    pub fn new() -> napi::Result<Self> {
        Ok(Self { context: Some(open_compressor().map_err(Error::from_reason)?) })
    }

    #[napi]
    pub fn compress(&mut self, source: &[u8], start: u32, end: u32, mut target: Uint8ArraySlice, at: u32, limit: u32) -> napi::Result<u32> {
        let mut run = || compress(self.context.as_mut().ok_or("closed")?, view(source, start, end)?, view_target(&mut target, at, limit)?);
        run().map(|length| length as u32).map_err(Error::from_reason)
    }

    #[napi]
    pub fn close(&mut self) {
        self.context = None;
    }
}

#[napi]
pub struct StreamDecompressor {
    context: Option<DCtx<'static>>,
}

#[napi]
impl StreamDecompressor {
    #[napi(constructor)]
    pub fn new() -> napi::Result<Self> {
        Ok(Self { context: Some(open_decompressor().map_err(Error::from_reason)?) })
    }

    /// Returns what is wrong with the piece, if anything.
    #[napi]
    pub fn decompress(&mut self, source: &[u8], start: u32, end: u32, mut target: Uint8ArraySlice, at: u32, limit: u32) -> Option<String> {
        let mut run =
            || decompress(self.context.as_mut().ok_or("closed")?, view(source, start, end)?, view_target(&mut target, at, limit)?);
        run().err().map(String::from)
    }

    #[napi]
    pub fn close(&mut self) {
        self.context = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RECORD: &[u8] = br#"{"eventType":"page_view","country":"DE","url":"https://shop.example/garden/hose"}"#;

    fn pack(context: &mut CCtx, bytes: &[u8]) -> Vec<u8> {
        let mut piece = vec![0; zstd_safe::compress_bound(bytes.len())];
        let length = compress(context, bytes, &mut piece).expect("a piece");
        piece[..length].to_vec()
    }

    #[test]
    fn each_piece_expands_at_once_and_refers_to_earlier_ones() {
        let (mut sender, mut receiver) = (open_compressor().unwrap(), open_decompressor().unwrap());
        let pieces = [pack(&mut sender, RECORD), pack(&mut sender, RECORD)];
        assert!(pieces[1].len() < RECORD.len() / 4);
        for piece in pieces {
            let mut target = vec![0; RECORD.len()];
            assert_eq!(decompress(&mut receiver, &piece, &mut target), Ok(()));
            assert_eq!(target, RECORD);
        }
    }

    #[test]
    fn a_piece_must_have_the_stated_length() {
        let piece = pack(&mut open_compressor().unwrap(), &[7; 100_000]);
        for length in [1, 99_999, 100_001] {
            assert!(decompress(&mut open_decompressor().unwrap(), &piece, &mut vec![0; length]).is_err(), "{length}");
        }
    }

    #[test]
    fn a_larger_window_is_rejected() {
        let mut sender = open_compressor().unwrap();
        sender.set_parameter(CParameter::WindowLog(WINDOW_LOG + 1)).unwrap();
        let outcome = decompress(&mut open_decompressor().unwrap(), &pack(&mut sender, RECORD), &mut vec![0; RECORD.len()]);
        assert_eq!(outcome, Err("Frame requires too much memory for decoding"));
    }

    #[test]
    fn a_target_that_is_too_small_is_an_error() {
        assert!(compress(&mut open_compressor().unwrap(), RECORD, &mut [0; 8]).is_err());
    }
}
