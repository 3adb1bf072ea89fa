/** Produce stores each compressed batch in a form that all clients decode. `nightly/clients/compressed-forms.test.ts` asks the clients. */
import { expect, test } from "bun:test";
import { gzipSync } from "node:zlib";
import { makeContentCodecs } from "../../../../src/api/produce/content-codecs.ts";
import { openRecords } from "../../../../src/maintenance/compaction/batch-compaction.ts";
import { loadAddon } from "../../../../src/native/load-addon.ts";
import type { BatchRules, ValidationContext } from "../../../../src/partition/batch/batch-validation.ts";
import { Codec, compress, decompress } from "../../../../src/protocol/compression.ts";
import { crc32c, encodeBatch } from "../../../support/record-batch.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { validateBatch } from "../../support/validate-batch.ts";

const addon = loadAddon();
const RULES: BatchRules = {
  maxMessageBytes: 1 << 20,
  isLogAppendTime: false,
  timestampBeforeMaxMs: 2 ** 63,
  timestampAfterMaxMs: 2 ** 63,
  isCompacted: false,
  maxDecompressedRecordBytes: 2 ** 31 - 1,
};
const CONTEXT: ValidationContext = {
  ...makeContentCodecs(addon),
  crc32c: (bytes, start, end) => crc32c(bytes.subarray(start, end)),
  decompress: (codec, bytes, start, end, maxBytes) => decompress(codec, bytes.subarray(start, end), maxBytes, addon),
  nowMs: 0,
  topicName: "t",
  partition: 0,
  isZstdAllowed: true,
};
const TRANSACTIONAL = 0x10;
const BATCH = { values: ["a".repeat(300), "b".repeat(300)], producerId: 7, producerEpoch: 3, baseSequence: 11 };
const CONTENT = encodeBatch(BATCH).subarray(61);

/** Clears the flag for independent blocks. The blocks of any frame are valid as linked ones. */
function link(frame: Uint8Array): Buffer {
  const linked = Buffer.from(frame);
  linked[4]! &= ~0x20;
  linked[6] = Bun.hash.xxHash32(linked.subarray(4, 6)) >>> 8;
  return linked;
}

const lz4 = compress(Codec.lz4, CONTENT, addon);
const withEmptyBlock = Buffer.concat([lz4.subarray(0, 7), Buffer.from([1, 0, 0, 0, 0]), lz4.subarray(7)]);
const halves = [CONTENT.subarray(0, 100), CONTENT.subarray(100)];
const toBatch = (codec: number, payload: Uint8Array) =>
  encodeBatch({ ...BATCH, attributes: TRANSACTIONAL | codec, compress: () => payload });

test.each([
  ["linked lz4 blocks", Codec.lz4, link(lz4)],
  ["an empty lz4 block", Codec.lz4, withEmptyBlock],
  ["bytes after its lz4 frame", Codec.lz4, Buffer.concat([lz4, Buffer.alloc(3)])],
  ["two gzip members", Codec.gzip, Buffer.concat(halves.map((half) => gzipSync(half)))],
  ["two zstd frames", Codec.zstd, Buffer.concat(halves.map((half) => Bun.zstdCompressSync(half)))],
  ["snappy of version 0", Codec.snappy, compress(Codec.snappy, CONTENT, addon).fill(0, 8, 12)],
] as const)("a batch with %s is stored in the codec's usual form, with the same header and records", (_, codec, payload) => {
  const checked = validateBatch(toBatch(codec, payload), RULES, CONTEXT);
  if (checked.kind !== "checked") throw new Error(checked.message);
  expect<Buffer>(Buffer.from(checked.bytes)).toEqual(toBatch(codec, compress(codec, CONTENT, addon)));
});

test("log compaction opens a stored lz4 batch with an empty block", () => {
  expect<Buffer>(Buffer.from(openRecords(toBatch(Codec.lz4, withEmptyBlock), Codec.lz4, CONTEXT.decompress))).toEqual(CONTENT);
});

test("a batch that fits max.message.bytes only with linked blocks is accepted", () => {
  const values = Array<Uint8Array>(20).fill(new SeededRandom(1).fillBytes(new Uint8Array(40_000)));
  const batch = encodeBatch({ values, attributes: Codec.lz4, compress: (records) => link(addon.lz4FrameCompress(records, true)) });
  expect(validateBatch(batch, { ...RULES, maxMessageBytes: batch.length }, CONTEXT).kind).toBe("checked");
});

test("a batch may grow beyond max.message.bytes when it is made portable, up to a limit that the rejection explains", () => {
  const values = Array.from({ length: 300 }, (_, index) => `{"user":${index * 7919},"name":"name ${index % 13}"}`);
  const batch = encodeBatch({ values, attributes: Codec.lz4, compress: (records) => link(addon.lz4HighCompress(records, 12)) });
  const rules = { ...RULES, maxMessageBytes: batch.length };
  expect(validateBatch(batch, { ...rules, maxPortableBytes: 2 * batch.length }, CONTEXT).kind).toBe("checked");
  const message = expect.stringContaining("Some consumers cannot decode the compression of the batch for t-0");
  expect(validateBatch(batch, rules, CONTEXT)).toMatchObject({ kind: "refused", reason: "too-large", isExplained: true, message });
});
