/** The compression codecs that batch validation uses to scan and recompress records. */
import { type Compress, MAX_DECOMPRESSED_BATCH_BYTES, type MakePortable, type ScanRecords } from "../../partition/batch/record-content.ts";
import { type BlockCodecs, compress, toPortable } from "../../protocol/compression.ts";

export interface ContentCodecs {
  readonly scanRecords: ScanRecords | undefined;
  readonly compress: Compress;
  readonly makePortable: MakePortable;
}

export function makeContentCodecs(blocks: BlockCodecs): ContentCodecs {
  return {
    makePortable: (codec, payload) =>
      blocks.isPortable?.(codec, payload, MAX_DECOMPRESSED_BATCH_BYTES) === false
        ? toPortable(codec, payload, MAX_DECOMPRESSED_BATCH_BYTES, blocks)
        : undefined,
    scanRecords: blocks.scanRecords === undefined ? undefined : makeScan(blocks as Required<BlockCodecs>),
    compress: (codec, content, level) => compress(codec, content, blocks, level),
  };
}

function makeScan(blocks: Required<BlockCodecs>): ScanRecords {
  return (codec, bytes, start, end, count, baseTimestampMs, maxContentBytes) => {
    const found = blocks.scanRecords(codec, bytes.subarray(start, end), count, baseTimestampMs, maxContentBytes);
    if (found === null || found === undefined) return undefined;
    const [maxTimestampMs, minTimestampMs, keyless, longestRecordBytes, contentBytes] = found as [number, number, number, number, number];
    return { maxTimestampMs, minTimestampMs, keyless, longestRecordBytes, contentBytes };
  };
}
