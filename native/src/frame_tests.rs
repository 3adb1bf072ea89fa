//! Properties of all four codecs, with the frames that their libraries' options give, whole and damaged.

use std::io::{Read, Write};
use std::ptr;

use lz4_flex::frame::{BlockMode, BlockSize, FrameDecoder, FrameEncoder, FrameInfo};
use zstd_safe::{CCtx, CParameter};

use crate::codecs::{lz4_frame_compress, lz4_frame_decompress, snappy_compress, snappy_decompress};
use crate::lz4_block::tests::{next, sample};
use crate::lz4_high::FRAME_HEADER;
use crate::records::{GZIP, LZ4, SNAPPY, XERIAL_MAGIC, ZSTD, is_portable, scan};

const MAX_BYTES: usize = 1 << 21;

fn chance(state: &mut u64) -> bool {
    next(state).is_multiple_of(2)
}

/// One record without a key, whose value has `length` bytes.
fn record(state: &mut u64, length: usize) -> Vec<u8> {
    let varint = |value: usize| {
        let (mut rest, mut bytes) = (value << 1, Vec::new());
        while rest >= 0x80 {
            bytes.push(rest as u8 | 0x80);
            rest >>= 7;
        }
        bytes.push(rest as u8);
        bytes
    };
    let body = [&[0, 0, 0, 1][..], &varint(length), &sample(state, length), &[0]].concat();
    [varint(body.len()), body].concat()
}

/// Returns a frame with random options, and whether all clients decode it.
fn encode(codec: u32, content: &[u8], state: &mut u64) -> (Vec<u8>, bool) {
    let piece = 1 + content.len() / (1 + next(state) % 5);
    match codec {
        GZIP => {
            let has_name = next(state).is_multiple_of(4);
            let builder = if has_name { flate2::GzBuilder::new().filename("name") } else { flate2::GzBuilder::new() };
            let mut encoder = builder.write(Vec::new(), flate2::Compression::new((next(state) % 10) as u32));
            content.chunks(piece).try_for_each(|part| encoder.write_all(part).and_then(|()| encoder.flush())).expect("gzip");
            (encoder.finish().expect("gzip"), !has_name)
        }
        SNAPPY if chance(state) => (snappy_compress(content).expect("snappy"), true),
        SNAPPY => {
            let version = (next(state) % 3) as u8;
            let mut framed = [XERIAL_MAGIC, &[0, 0, 0, version, 0, 0, 0, 1]].concat();
            for block in content.chunks(piece).map(|part| snappy_compress(part).expect("snappy")) {
                framed.extend((block.len() as u32).to_be_bytes());
                framed.extend(block);
            }
            (framed, version > 0)
        }
        LZ4 => {
            let is_linked = next(state).is_multiple_of(3);
            // Large blocks are rare, because lz4_flex fills a buffer of their size, which is slow without the optimizer.
            let large = [BlockSize::Max256KB, BlockSize::Max1MB, BlockSize::Max4MB].get(next(state) % 64).copied();
            let info = FrameInfo::new()
                .block_mode(if is_linked { BlockMode::Linked } else { BlockMode::Independent })
                .block_size(large.unwrap_or(BlockSize::Max64KB))
                .block_checksums(next(state).is_multiple_of(4))
                .content_checksum(next(state).is_multiple_of(4))
                .content_size(chance(state).then_some(content.len() as u64));
            let mut encoder = FrameEncoder::with_frame_info(info, Vec::new());
            content.chunks(piece).try_for_each(|part| encoder.write_all(part).and_then(|()| encoder.flush())).expect("lz4");
            (encoder.finish().expect("lz4"), !is_linked)
        }
        _ => {
            let mut context = CCtx::create();
            context.set_parameter(CParameter::CompressionLevel((next(state) % 12) as i32 - 5)).expect("level");
            context.set_parameter(CParameter::ChecksumFlag(chance(state))).expect("checksum");
            context.set_parameter(CParameter::ContentSizeFlag(chance(state))).expect("size");
            context.set_parameter(CParameter::WindowLog(10 + (next(state) % 18) as u32)).expect("window");
            let parts: Vec<_> = content.chunks(if chance(state) { piece } else { content.len() }).collect();
            let frames = parts.iter().flat_map(|part| {
                let mut frame = Vec::with_capacity(zstd_safe::compress_bound(part.len()));
                context.compress2(&mut frame, part).expect("zstd");
                frame
            });
            (frames.collect(), parts.len() == 1)
        }
    }
}

/// Decodes with the C library, as librdkafka does. Java uses the same library for the blocks.
fn decode_with_liblz4(frame: &[u8]) -> Option<Vec<u8>> {
    let mut context = lz4_sys::LZ4FDecompressionContext(ptr::null_mut());
    let mut content = vec![0; MAX_BYTES];
    let (mut read, mut written) = (frame.len(), content.len());
    // SAFETY: both ranges are alive and as long as stated, and the context is freed after its only use.
    let hint = unsafe {
        lz4_sys::LZ4F_createDecompressionContext(&mut context, lz4_sys::LZ4F_VERSION);
        let hint = lz4_sys::LZ4F_decompress(context, content.as_mut_ptr(), &mut written, frame.as_ptr(), &mut read, ptr::null());
        lz4_sys::LZ4F_freeDecompressionContext(context);
        hint
    };
    content.truncate(written);
    (hint == 0 && read == frame.len()).then_some(content)
}

/// Decodes a portable frame in another way than the scan does. None: that fails, or leaves bytes over.
fn decode_strictly(codec: u32, mut frame: &[u8]) -> Option<Vec<u8>> {
    let mut content = Vec::new();
    match codec {
        GZIP => drop(flate2::bufread::MultiGzDecoder::new(frame).read_to_end(&mut content).ok()?),
        SNAPPY if frame.starts_with(XERIAL_MAGIC) => {
            frame = frame.get(16..)?;
            while let Some((length, rest)) = frame.split_first_chunk() {
                let (block, rest) = rest.split_at_checked(u32::from_be_bytes(*length) as usize)?;
                content.extend(snappy_decompress(block, MAX_BYTES).ok()?);
                frame = rest;
            }
            frame.is_empty().then_some(())?;
        }
        SNAPPY => content = snappy_decompress(frame, MAX_BYTES).ok()?,
        LZ4 => content = decode_with_liblz4(frame).filter(|decoded| lz4_frame_decompress(frame, MAX_BYTES).as_ref() == Ok(decoded))?,
        _ => {
            content.reserve(MAX_BYTES);
            zstd_safe::decompress(&mut content, frame).ok()?;
        }
    }
    Some(content)
}

#[test]
fn the_scan_accepts_exactly_the_options_that_all_clients_decode() {
    let mut state = 1;
    for round in 0..400 {
        let (codec, length) = (GZIP + round % 4, if round % 25 == 0 && round % 4 == 2 { 400_000 } else { next(&mut state) % 3000 });
        let content = record(&mut state, length);
        let (frame, expected) = encode(codec, &content, &mut state);
        assert_eq!(is_portable(codec, &frame, u64::MAX), expected, "codec {codec}, round {round}");
        assert_eq!(scan(codec, &frame, 1, 0, u64::MAX).is_ok(), expected, "codec {codec}, round {round}");
        if codec == LZ4 {
            assert_eq!(lz4_frame_decompress(&frame, MAX_BYTES), Ok(content), "round {round}");
        }
    }
}

#[test]
fn whatever_the_scan_accepts_after_damage_the_libraries_decode() {
    let (mut state, mut accepted) = (2, [0; 5]);
    for round in 0..1200 {
        let (codec, length) = (GZIP + round % 4, next(&mut state) % 300);
        let (whole, _) = encode(codec, &record(&mut state, length), &mut state);
        for _ in 0..20 {
            let mut frame = whole.clone();
            let at = next(&mut state) % frame.len();
            match next(&mut state) % 5 {
                0 => frame.truncate(at),
                1 => frame.push(next(&mut state) as u8),
                2 => frame[at] = [0, 1, 0x80, 0xff][next(&mut state) % 4],
                _ => frame[at] ^= 1 << (next(&mut state) % 8),
            }
            let scanned = scan(codec, &frame, 1, 0, MAX_BYTES as u64);
            if !is_portable(codec, &frame, MAX_BYTES as u64) {
                assert!(scanned.is_err(), "codec {codec}: {frame:02x?}");
                continue;
            }
            let content = decode_strictly(codec, &frame).unwrap_or_else(|| panic!("codec {codec}: {frame:02x?}"));
            assert_eq!(scanned.ok(), scan(0, &content, 1, 0, u64::MAX).ok(), "codec {codec}: {frame:02x?}");
            accepted[codec as usize] += 1;
        }
    }
    assert!([GZIP, SNAPPY, LZ4, ZSTD].iter().all(|&codec| accepted[codec as usize] > 50), "{accepted:?}");
}

/// Stored batches were validated with `lz4_flex`.
#[test]
fn whatever_lz4_flex_decodes_after_damage_is_decoded_to_the_same() {
    let mut state = 3;
    for _ in 0..1000 {
        let length = next(&mut state) % 300;
        let (mut frame, _) = encode(LZ4, &record(&mut state, length), &mut state);
        let at = next(&mut state) % frame.len();
        frame[at] ^= 1 << (next(&mut state) % 8);
        let mut expected = Vec::new();
        // That decoder takes the end of its input for an end mark, so only a frame with its whole record counts.
        let is_decoded = FrameDecoder::new(&frame[..]).read_to_end(&mut expected).is_ok();
        if is_decoded && scan(0, &expected, 1, 0, u64::MAX).is_ok() {
            assert_eq!(lz4_frame_decompress(&frame, MAX_BYTES), Ok(expected), "{frame:02x?}");
        }
    }
}

#[test]
fn odd_lz4_frames_are_decoded_but_are_not_portable() {
    let block = |bytes: &[u8]| [&(bytes.len() as u32).to_le_bytes(), bytes].concat();
    let frame = |parts: &[&[u8]]| [&FRAME_HEADER[..], &parts.concat()].concat();
    let (letters, end) = (block(b"\x30abc"), [0; 4]);
    let all_literals = [&[0xf0][..], &[0xff; 256], &[241], &[7; 65_536]].concat();
    let cases: [(&str, Vec<u8>, &[u8]); 6] = [
        ("a block without content", frame(&[&block(&[0]), &letters, &end]), b"abc"),
        ("an empty stored block as the end", frame(&[&letters, &[0, 0, 0, 0x80]]), b"abc"),
        ("a byte after the end", frame(&[&letters, &end, &[0]]), b"abc"),
        ("fewer than five literals at the end", frame(&[&block(b"\x18a\x01\x00\x10b"), &end]), b"aaaaaaaaaaaaab"),
        ("a match within the last twelve bytes", frame(&[&block(b"\x10a\x01\x00\x50bcdef"), &end]), b"aaaaabcdef"),
        ("a block that is longer than its content may be", frame(&[&block(&all_literals), &end]), &[7; 65_536]),
    ];
    for (name, frame, content) in cases {
        assert_eq!(lz4_frame_decompress(&frame, MAX_BYTES).as_deref(), Ok(content), "{name}");
        assert!(!is_portable(LZ4, &frame, u64::MAX), "{name}");
    }
}

#[test]
fn the_lz4_frames_that_weir_writes_are_portable() {
    let mut state = 4;
    for length in (0..100).chain([65_535, 65_536, 65_537, 65_549]) {
        for content in [sample(&mut state, length), vec![0; length]] {
            let fast = [false, true].map(|has_large_blocks| lz4_frame_compress(&content, has_large_blocks).expect("lz4"));
            for frame in fast.into_iter().chain([crate::lz4_high::compress(&content, 3)]) {
                assert!(is_portable(LZ4, &frame, u64::MAX), "{length} bytes");
            }
        }
    }
}
