//! The face towards JavaScript of what serves record batches; see `bindings`.

use napi::bindgen_prelude::{Uint8Array, Uint8ArraySlice};
use napi_derive::napi;

use crate::key_table::{self, KeyTable};
use crate::lz4_high;
use crate::records::{self, Summary};

/// `bytes` are a batch's records as they were sent. Undefined: not clean. Else greatest timestamp (-1: none is set), least one that is set (Infinity:
/// none is), records without a key, length of the longest record, length of the content.
#[napi(js_name = "scanRecords")]
pub fn scan_records(codec: u32, bytes: Uint8ArraySlice, count: u32, base_timestamp: f64, max_content: f64) -> Option<Vec<f64>> {
    let found = records::scan(codec, &bytes, count, base_timestamp as i64, max_content as u64).ok()?;
    let Summary { max_timestamp, min_timestamp, keyless, longest, content_bytes } = found;
    let least = if min_timestamp == i64::MAX { f64::INFINITY } else { min_timestamp as f64 };
    Some(vec![max_timestamp as f64, least, f64::from(keyless), f64::from(longest), content_bytes as f64])
}

#[napi(js_name = "isPortable")]
pub fn is_portable(codec: u32, bytes: Uint8ArraySlice, max_content: f64) -> bool {
    records::is_portable(codec, &bytes, max_content as u64)
}

#[napi(js_name = "lz4HighCompress")]
pub fn lz4_high_compress(bytes: Uint8ArraySlice, level: i32) -> Uint8Array {
    Uint8Array::new(lz4_high::compress(&bytes, level))
}

fn open_table<'a>(memory: &'a mut [u8], secret: &[u8]) -> Option<KeyTable<'a>> {
    KeyTable::new(memory, secret.try_into().ok()?)
}

/// How many keys are new; -1: more than `room`. Undefined: the records are damaged, or their offsets do not rise.
#[napi(js_name = "noteKeys")]
pub fn note_keys(
    mut table: Uint8ArraySlice,
    secret: Uint8ArraySlice,
    records: Uint8ArraySlice,
    count: u32,
    base_offset: f64,
    room: u32,
) -> Option<i32> {
    // SAFETY: the caller lends the memory for this call, which returns before JavaScript goes on.
    let mut table = open_table(unsafe { table.as_mut() }, &secret)?;
    let added = table.note(&records, count, base_offset as u64, room).ok()?;
    Some(added.map_or(-1, |added| added as i32))
}

#[napi(object, js_name = "RawSifted")]
pub struct RawSifted {
    pub kept: u32,
    pub tombstones: u32,
    pub keyless: u32,
    #[napi(js_name = "maxTimestampDelta")]
    pub max_timestamp_delta: f64,
    pub records: Option<Uint8Array>,
}

/// Undefined: the records are damaged.
#[napi(js_name = "siftRecords")]
pub fn sift_records(
    mut table: Uint8ArraySlice,
    secret: Uint8ArraySlice,
    records: Uint8ArraySlice,
    count: u32,
    base_offset: f64,
    drops_tombstones: bool,
) -> Option<RawSifted> {
    // SAFETY: as above.
    let table = open_table(unsafe { table.as_mut() }, &secret)?;
    let found = table.sift(&records, count, base_offset as u64, drops_tombstones).ok()?;
    let some_are_left = found.kept > 0 && found.kept < count;
    Some(RawSifted {
        kept: found.kept,
        tombstones: found.tombstones,
        keyless: found.keyless,
        max_timestamp_delta: found.max_timestamp_delta as f64,
        records: some_are_left.then(|| Uint8Array::new(found.records)),
    })
}

/// Undefined: the records are damaged.
#[napi(js_name = "shiftTimestamps")]
pub fn shift_timestamps(records: Uint8ArraySlice, count: u32, shift: f64) -> Option<Uint8Array> {
    key_table::shift_timestamps(&records, count, shift as i64).ok().map(Uint8Array::new)
}
