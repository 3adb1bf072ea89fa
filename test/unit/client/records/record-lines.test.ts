import { expect, test } from "bun:test";
import {
  parseRecordLine,
  type ShownRecord,
  trimLine,
  writeFailureLine,
  writeRecordLine,
} from "../../../../src/client/records/record-lines.ts";
import { showRecord } from "../../../../src/console/api/records/show-record.ts";
import { buildBatch, iterateRecords } from "../../../../src/protocol/records.ts";

const hex = (digits: string) => Buffer.from(digits, "hex");
const parse = (line: string, encoded: readonly ("key" | "value")[] = []) => parseRecordLine(trimLine(Buffer.from(line)), encoded);
const PLAIN: ShownRecord = { partition: 1, offset: 7n, timestamp: 5n, key: null, value: Buffer.from("v"), headers: [] };
const TEXTS = ["", "\uFEFFmarked", "null", '{"a": 1.10}', " \r\n", "\0\x1b\x7f\x9b\u2028", "\uFFFD", "😀"];
const PARTS = [null, ...TEXTS.map((text) => Buffer.from(text)), hex("ff"), hex("eda080"), hex("c080"), hex("efbbbfff")];
const TIMES = [-1n, 2n ** 63n - 1n, 0n, 2n ** 53n + 1n];

test("a batch is the same after its records were lines", () => {
  const headers = [
    ...PARTS.map((value) => ({ key: "same", value })),
    ...PARTS.flatMap((keyBytes) => (keyBytes === null ? [] : { key: "", keyBytes, value: null })),
  ];
  const records = PARTS.flatMap((key) => PARTS.map((value, at) => ({ key, value, headers, timestamp: TIMES[at % TIMES.length]! })));
  const batch = buildBatch({ records }, () => 0);
  const lines = [...iterateRecords(batch, 0)].map((record) => writeRecordLine("t", { ...record, partition: 3 }));
  expect(lines.filter((line) => /[\p{Cc}\u2028\ufeff]/u.test(line.slice(0, -1)))).toEqual([]);
  const parsed = lines.map((line) => parse(line));
  expect(parsed.map(({ partition, timestamp }) => [partition, timestamp])).toEqual(records.map(({ timestamp }) => [3, timestamp]));
  const again = parsed.map(({ key, value, headers = [], timestamp }) => ({ key: key ?? null, value, headers, timestamp: timestamp! }));
  expect(buildBatch({ records: again }, () => 0)).toEqual(batch);
});

test("a line has the fields that programs read", () => {
  expect(writeRecordLine("t", { ...PLAIN, key: hex("ff"), headers: [{ key: "h", value: hex("80") }], deliveryCount: 2 })).toBe(
    '{"topic":"t","partition":1,"offset":7,"timestamp":5,"key":"\uFFFD","value":"v","keyBase64":"/w==",' +
      '"headers":[{"key":"h","value":"\uFFFD","valueBase64":"gA=="}],"deliveryCount":2}\n',
  );
});

test("JSON in a line is stored as it was written", () => {
  const { key, value } = parse('\uFEFF {"key": 1e400, "value": {"id": 9007199254740993, "s": "},"} , "_note": 1}\r');
  expect([`${key}`, `${value}`]).toEqual(["1e400", '{"id": 9007199254740993, "s": "},"}']);
  expect(`${parse('{"value":"text"}', ["value"]).value}`).toBe('"text"');
});

test("a download of an earlier console is read, unless it was cut", () => {
  const record = { ...PLAIN, key: hex("ff00"), headers: [{ key: "h", value: null }] };
  const { offset: _, ...expected } = record;
  expect(parse(JSON.stringify(showRecord(record, false)))).toEqual({ ...expected, isExported: true, decoded: [] });
  expect(() => parse(JSON.stringify(showRecord({ ...record, value: Buffer.alloc(70_000) }, true)))).toThrow("only a part");
});

test("a decoded line is taken only by a schema", () => {
  const line = writeRecordLine("t", { ...PLAIN, shownValue: { text: '{"a":1.0}', isJson: true, by: { id: 4, type: "AVRO" } } });
  expect(() => parse(line)).toThrow("the value was decoded");
  expect(`${parse(line, ["value"]).value}`).toBe('{"a":1.0}');
  const shown = { text: "1", isJson: false, by: "int32" };
  expect(() => parse(writeRecordLine("t", { ...PLAIN, key: hex("00000001"), shownKey: shown }))).toThrow("the key was decoded");
  expect(() => parse(writeRecordLine("t", { ...PLAIN, headers: [{ key: "h", value: hex("01") }], shownHeaders: [shown] }))).toThrow(
    "decoded",
  );
});

test.each([
  ['{"value":"edited","valueBase64":"/w=="}', "differ"],
  ['{"value":null,"valueBase64":"/w=="}', "differ"],
  ['{"valueBase64":"/w"}', "not base64"],
  ['{"valueBase64":"/w==/w=="}', "not base64"],
  ['{"key":"k"}', "tombstone"],
  ['{"value":1,"partiton":1}', "did you mean partition?"],
  ['{"value":1,"partition":-1}', "partition must"],
  ['{"value":1,"timestamp":9007199254740993}', "timestamp must"],
  ['{"value":1,"headers":{"a":"b"}}', "headers must"],
  ['{"value":1,"headers":[{"value":"b"}]}', "headers.0.key is missing"],
  ['{"value":1,"headers":[{"key":"a","value":1}]}', "must be text"],
  ["partition,offset,timestamp", "CSV"],
  ["[", "jq -c"],
  ['{"value":1}\r{"value":2}', "carriage return"],
  [writeRecordLine("t", PLAIN).slice(0, -2), "incomplete"],
  [writeFailureLine("gone"), "broke off"],
])("%s is refused", (line, words) => {
  expect(() => parse(line)).toThrow(words);
});

test.each([
  ["2026-05-01T12:00:00Z", 0],
  ["2026-05-01t12:00z", 0],
  ["2026-05-01 14:00:00+02", 0],
  ["2026-05-01T06:30:00.5-0530", 500],
  ["2026-05-01T12:00:01,123999999 UTC", 1123],
  ["2026-05-01T14:00:00+02:00[Europe/Zurich]", 0],
])("the time %s is imported", (timestamp, afterMs) => {
  expect(parse(JSON.stringify({ value: "v", timestamp })).timestamp).toBe(BigInt(Date.UTC(2026, 4, 1, 12) + afterMs));
});

test.each([
  ['{"value":"v","timestamp":"2026-05-01T12:00:00"}', "has no time zone"],
  ['{"value":"v","timestamp":"2026-05-01"}', "has no time zone"],
  ['{"value":"v","timestamp":"2026-02-30T12:00:00Z"}', "not a valid time"],
  ['{"value":"v","timestamp":"2026-05-01T12:00:00+25:00"}', "not a valid time"],
  ['{"value":"v","timestamp":"1969-12-31T23:59:59.999Z"}', "before 1970"],
  ['{"tstype":"create","ts":1,"key":"k"}', "has no payload"],
  ['{"payload":{"id":1}}', "without -s"],
  ['{"payload":"text","value_schema_id":3}', "without -s"],
  ['{"payload":"v","headers":["lone"]}', "names and values in turn"],
  ['{"payload":"v","value":"w"}', 'unknown field "payload"'],
  ['{"schema":null,"payload":"v"}', 'unknown field "schema"'],
  ['{"payload":"\xff\\u00e9"}', "not UTF-8"],
  ['{"value":"\xff"}', "not UTF-8"],
])("%s is rejected", (line, words) => {
  expect(() => parseRecordLine(Buffer.from(line, "latin1"))).toThrow(words);
});
