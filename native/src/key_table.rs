//! Log compaction's inner loops: the newest offset of each key, and what is left of a batch by it.
//!
//! The table is memory of the caller's, which is all zero at first. It is an open hash table with slots of 24 bytes:
//!
//! | at | size | what                                                  |
//! |----|------|-------------------------------------------------------|
//! | 0  | 16   | the key's hash: SipHash-1-3 of 128 bits with a secret |
//! | 16 | 8    | the newest offset of the key plus one; 0: no key      |
//!
//! Nobody can make two keys with the same hash without the secret. So the keys themselves are not kept.

use std::hash::Hasher;
use std::hint::black_box;

use siphasher::sip128::{Hash128, Hasher128, SipHasher13};

use crate::records::{Bytes, Unclean};

pub const SLOT_BYTES: usize = 24;
type Slot = [u8; SLOT_BYTES];

pub struct KeyTable<'a> {
    slots: &'a mut [Slot],
    secret: [u8; 16],
}

struct Record<'a> {
    key: Option<&'a [u8]>,
    timestamp_delta: i64,
    offset_delta: i32,
    is_tombstone: bool,
}

/// A key's hash, and the slot where the search for it begins.
struct Place {
    hash: Hash128,
    home: usize,
}

/// A record of which the key's place is known.
struct PlacedRecord {
    place: Option<Place>,
    timestamp_delta: i64,
    offset: u64,
    is_tombstone: bool,
    /// Bytes behind it.
    rest: usize,
}

/// So many slots are read from memory at once. One by one, each would take as long as all of them together: they are nowhere near each other.
const WINDOW: u32 = 32;

/// What is left of a batch.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Sifted {
    pub kept: u32,
    pub tombstones: u32,
    /// Of those that are taken out.
    pub keyless: u32,
    /// Greatest of the records that are left.
    pub max_timestamp_delta: i64,
    /// The records that are left, when some are gone.
    pub records: Vec<u8>,
}

fn word(slot: &Slot, at: usize) -> u64 {
    u64::from_le_bytes(slot[at..at + 8].try_into().expect("eight bytes"))
}

/// Reads what compaction asks of a record, and passes its headers over.
fn next_record<'a>(records: &mut &'a [u8]) -> Result<Record<'a>, Unclean> {
    let length = usize::try_from(records.varint()?).map_err(|_| Unclean)?;
    let (mut body, rest) = records.split_at_checked(length).ok_or(Unclean)?;
    *records = rest;
    body.next()?;
    let timestamp_delta = body.varlong()?;
    let offset_delta = body.varint()?;
    let key = match usize::try_from(body.varint()?) {
        Ok(key_bytes) => {
            let (key, behind) = body.split_at_checked(key_bytes).ok_or(Unclean)?;
            body = behind;
            Some(key)
        }
        Err(_) => None,
    };
    let is_tombstone = body.varint()? < 0;
    Ok(Record { key, timestamp_delta, offset_delta, is_tombstone })
}

impl<'a> KeyTable<'a> {
    /// None: too small for a slot.
    pub fn new(memory: &'a mut [u8], secret: [u8; 16]) -> Option<Self> {
        let (slots, _) = memory.as_chunks_mut::<SLOT_BYTES>();
        if slots.is_empty() { None } else { Some(KeyTable { slots, secret }) }
    }

    fn place(&self, key: &[u8]) -> Place {
        let mut hasher = SipHasher13::new_with_key(&self.secret);
        hasher.write(key);
        let hash = hasher.finish128();
        Place { hash, home: ((u128::from(hash.h1) * self.slots.len() as u128) >> 64) as usize }
    }

    /// The next records, up to a window of them. Their slots are in the processor's cache afterwards.
    fn read_window(&self, records: &mut &[u8], count: u32, base_offset: u64, window: &mut Vec<PlacedRecord>) -> Result<(), Unclean> {
        window.clear();
        for _ in 0..count.min(WINDOW) {
            let Record { key, timestamp_delta, offset_delta, is_tombstone } = next_record(records)?;
            let offset = base_offset.checked_add_signed(offset_delta.into()).ok_or(Unclean)?;
            let place = key.map(|key| self.place(key));
            window.push(PlacedRecord { place, timestamp_delta, offset, is_tombstone, rest: records.len() });
        }
        let homes = window.iter().filter_map(|record| record.place.as_ref());
        black_box(homes.fold(0, |sum, place| sum ^ word(&self.slots[place.home], 16)));
        Ok(())
    }

    /// The key's slot, else the empty one where it belongs. There is always an empty one.
    fn find(&self, place: &Place) -> usize {
        let mut at = place.home;
        loop {
            let slot = &self.slots[at];
            if word(slot, 16) == 0 || (word(slot, 0) == place.hash.h1 && word(slot, 8) == place.hash.h2) {
                return at;
            }
            at = if at + 1 == self.slots.len() { 0 } else { at + 1 };
        }
    }

    /// Notes the keys of a batch's records. Answers how many are new, or None when there are more than `room`: then some are noted.
    pub fn note(&mut self, mut records: &[u8], count: u32, base_offset: u64, room: u32) -> Result<Option<u32>, Unclean> {
        let mut added = 0;
        let mut window = Vec::with_capacity(WINDOW as usize);
        let mut left = count;
        while left > 0 {
            self.read_window(&mut records, left, base_offset, &mut window)?;
            left -= window.len() as u32;
            for PlacedRecord { place, offset, .. } in &window {
                let Some(place) = place else { continue };
                let at = self.find(place);
                let slot = &mut self.slots[at];
                if word(slot, 16) == 0 {
                    if added == room {
                        return Ok(None);
                    }
                    added += 1;
                    slot[..8].copy_from_slice(&place.hash.h1.to_le_bytes());
                    slot[8..16].copy_from_slice(&place.hash.h2.to_le_bytes());
                }
                if *offset < word(slot, 16) {
                    return Err(Unclean);
                }
                slot[16..].copy_from_slice(&(offset + 1).to_le_bytes());
            }
        }
        Ok(Some(added))
    }

    /// Takes out the records that have no key or a newer one, and tombstones if asked to.
    pub fn sift(&self, records: &[u8], count: u32, base_offset: u64, drops_tombstones: bool) -> Result<Sifted, Unclean> {
        let mut found = Sifted { max_timestamp_delta: i64::MIN, ..Sifted::default() };
        let mut unread = records;
        let mut window = Vec::with_capacity(WINDOW as usize);
        let mut left = count;
        // Where the records begin that stay and are not copied yet, and where the next record does.
        let (mut run, mut start) = (0, 0);
        while left > 0 {
            self.read_window(&mut unread, left, base_offset, &mut window)?;
            left -= window.len() as u32;
            for PlacedRecord { place, timestamp_delta, offset, is_tombstone, rest } in &window {
                let end = records.len() - rest;
                let is_newest = place.as_ref().is_some_and(|place| word(&self.slots[self.find(place)], 16) <= offset + 1);
                if is_newest && !(*is_tombstone && drops_tombstones) {
                    found.kept += 1;
                    found.tombstones += u32::from(*is_tombstone);
                    found.max_timestamp_delta = found.max_timestamp_delta.max(*timestamp_delta);
                } else {
                    found.records.extend_from_slice(&records[run..start]);
                    found.keyless += u32::from(place.is_none());
                    run = end;
                }
                start = end;
            }
        }
        if found.kept < count {
            found.records.extend_from_slice(&records[run..start]);
        }
        Ok(found)
    }
}

fn put_varint(target: &mut Vec<u8>, value: i64) {
    let mut zigzag = ((value << 1) ^ (value >> 63)) as u64;
    while zigzag >= 0x80 {
        target.push(zigzag as u8 | 0x80);
        zigzag >>= 7;
    }
    target.push(zigzag as u8);
}

/// The same records with `shift` added to their timestamps' deltas: for a batch that gets another base timestamp.
pub fn shift_timestamps(mut records: &[u8], count: u32, shift: i64) -> Result<Vec<u8>, Unclean> {
    let mut shifted = Vec::with_capacity(records.len() + 8 * count as usize);
    let mut delta = Vec::with_capacity(10);
    for _ in 0..count {
        let length = usize::try_from(records.varint()?).map_err(|_| Unclean)?;
        let (mut body, rest) = records.split_at_checked(length).ok_or(Unclean)?;
        records = rest;
        let attributes = body.next()?;
        delta.clear();
        put_varint(&mut delta, body.varlong()?.checked_add(shift).ok_or(Unclean)?);
        put_varint(&mut shifted, (1 + delta.len() + body.len()) as i64);
        shifted.push(attributes);
        shifted.extend_from_slice(&delta);
        shifted.extend_from_slice(body);
    }
    Ok(shifted)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(key: Option<&str>, value: Option<&str>, timestamp_delta: u8, offset_delta: u8) -> Vec<u8> {
        let mut body = vec![0, timestamp_delta << 1, offset_delta << 1];
        for field in [key, value] {
            match field {
                Some(text) => {
                    body.push((text.len() as u8) << 1);
                    body.extend_from_slice(text.as_bytes());
                }
                None => body.push(1),
            }
        }
        body.push(0);
        let mut all = vec![(body.len() as u8) << 1];
        all.extend(body);
        all
    }

    #[test]
    fn the_newest_record_of_each_key_stays() {
        let records = [
            record(Some("a"), Some("1"), 9, 0),
            record(None, Some("2"), 8, 1),
            record(Some("b"), None, 7, 2),
            record(Some("a"), Some("3"), 6, 3),
            record(Some(""), Some("4"), 5, 4),
        ];
        let all = records.concat();
        let mut memory = vec![0; 10 * SLOT_BYTES];
        let mut table = KeyTable::new(&mut memory, [7; 16]).expect("a table");
        assert_eq!(table.note(&all, 5, 100, 3).expect("whole"), Some(3));
        let sifted = table.sift(&all, 5, 100, false).expect("whole");
        let left = records[2..].concat();
        assert_eq!(sifted, Sifted { kept: 3, tombstones: 1, keyless: 1, max_timestamp_delta: 7, records: left });
        let sifted = table.sift(&all, 5, 100, true).expect("whole");
        assert_eq!((sifted.kept, sifted.tombstones, sifted.records), (2, 0, records[3..].concat()));
        // At higher offsets nothing is newer, and nothing is copied.
        assert_eq!(table.sift(&records[3], 1, 200, false).expect("whole").records, []);
        assert_eq!(table.sift(&records[3], 1, 50, false).expect("whole").kept, 0);
    }

    #[test]
    fn keys_repeat_within_a_window_and_across_windows() {
        let keys: Vec<String> = (0..10).map(|key| key.to_string()).collect();
        let records: Vec<_> = (0..60).map(|at| record(Some(&keys[at % 10]), Some("v"), 0, at as u8)).collect();
        assert!(records.len() > WINDOW as usize);
        let all = records.concat();
        let mut memory = vec![0; 20 * SLOT_BYTES];
        let mut table = KeyTable::new(&mut memory, [3; 16]).expect("a table");
        assert_eq!(table.note(&all, 60, 7, 10).expect("whole"), Some(10));
        let sifted = table.sift(&all, 60, 7, false).expect("whole");
        assert_eq!((sifted.kept, sifted.records), (10, records[50..].concat()));
    }

    #[test]
    fn a_full_table_takes_known_keys_only() {
        let mut memory = vec![0; 3 * SLOT_BYTES];
        let mut table = KeyTable::new(&mut memory, [1; 16]).expect("a table");
        assert_eq!(table.note(&record(Some("a"), None, 0, 0), 1, 0, 1).expect("whole"), Some(1));
        assert_eq!(table.note(&record(Some("b"), None, 0, 0), 1, 1, 0).expect("whole"), None);
        assert_eq!(table.note(&record(Some("a"), None, 0, 0), 1, 2, 0).expect("whole"), Some(0));
        assert!(table.note(&record(Some("a"), None, 0, 0), 1, 1, 0).is_err(), "offsets rise");
    }

    #[test]
    fn shifted_there_and_back_is_the_same() {
        let all = [record(Some("a"), Some("1"), 9, 0), record(None, None, 0, 1)].concat();
        let shifted = shift_timestamps(&all, 2, -1_800_000_000_000).expect("whole");
        assert_eq!(shifted.len(), all.len() + 2 * 5);
        assert_eq!(shift_timestamps(&shifted, 2, 1_800_000_000_000).expect("whole"), all);
        assert!(shift_timestamps(&all, 3, 0).is_err());
    }

    #[test]
    fn damage_never_panics() {
        let all = [record(Some("key"), Some("value"), 1, 0), record(Some("other"), None, 1, 1)].concat();
        let mut memory = vec![0; 100 * SLOT_BYTES];
        for at in 0..all.len() {
            let mut damaged = all.clone();
            damaged[at] ^= 0xff;
            memory.fill(0);
            let mut table = KeyTable::new(&mut memory, [0; 16]).expect("a table");
            let _ = table.note(&damaged, 2, 0, 50);
            let _ = table.sift(&damaged, 2, 0, true);
            let _ = shift_timestamps(&damaged, 2, i64::MAX);
            assert!(table.sift(&all[..at], 2, 0, true).is_err());
        }
    }
}
