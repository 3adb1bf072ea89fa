/** The job passes over the batches without a match, and stops before whatever it cannot decide. */
import { expect, test } from "bun:test";
import type { RecordSearch } from "../../../../src/client/records/record-filter.ts";
import { SEARCH_JOB } from "../../../../src/console/api/records/search-job.ts";
import { buildBatch } from "../../../../src/protocol/records.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";
import { makeTestJobs } from "../../support/test-jobs.ts";

const encode = (text: string): Uint8Array => new TextEncoder().encode(text);
const WITH_SCHEMA = "\0\0\0\0\x07";

function makeBatch(key: string, value: string): Uint8Array {
  const records = [
    ["a", "{}"],
    [key, value],
    ["b", "{}"],
  ].map((pair) => ({ timestamp: 0n, key: encode(pair[0]!), value: encode(pair[1]!) }));
  return buildBatch({ records }, tableCrc32c);
}

const PLAIN = makeBatch("other", '{"state":"paid"}');
const MATCHING = makeBatch("wanted", '{"state":"refunded"}');
const KEY: RecordSearch = { type: "key", text: "wanted" };
const TEXT: RecordSearch = { type: "text", text: "refunded" };

test.each([
  ["a key that is there", KEY, false, MATCHING, 2],
  ["a text that is there", TEXT, false, MATCHING, 2],
  ["a field that is there", { type: "field", name: "state", text: "refunded" } as const, false, MATCHING, 2],
  ["a key that is not there", KEY, true, PLAIN, 4],
  ["a text that is not there", TEXT, true, PLAIN, 4],
  ["a key with a schema", KEY, true, makeBatch(`${WITH_SCHEMA}x`, "{}"), 2],
  ["a value with a schema", TEXT, true, makeBatch("other", `${WITH_SCHEMA}x`), 2],
  ["a value with a schema that is not decoded", TEXT, false, makeBatch("other", `${WITH_SCHEMA}x`), 4],
  ["a damaged batch", TEXT, false, Uint8Array.from(PLAIN).fill(0xff, 61), 2],
])("%s in the third of four batches", async (_, search, decodes, third, skimmed) => {
  const batches = [PLAIN, PLAIN, third, PLAIN];
  const spans: number[] = [];
  for (const { length } of batches) spans.push(spans.at(-1) ?? 0, (spans.at(-1) ?? 0) + length);
  const job = makeTestJobs({ clock: new ManualClock(), crc32c: tableCrc32c }).start(SEARCH_JOB, { search, decodes });
  expect(await job.step("skim", { bytes: Buffer.concat(batches), spans })).toEqual({
    batches: skimmed,
    records: 3 * skimmed,
    contentBytes: 0,
  });
});
