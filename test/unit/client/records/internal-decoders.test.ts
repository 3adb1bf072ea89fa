import { expect, test } from "bun:test";
import { decodeInternal } from "../../../../src/client/records/internal-decoders.ts";
import { encodeRecordKey, encodeRecordValue } from "../../../../src/protocol/coordinator-record.ts";
import { consumerOffsetsRecords, shareGroupStateRecords } from "../../../../src/protocol/messages/records/index.ts";
import { newOffsetCommitValue, offsetCommitRecord } from "../../../../src/protocol/messages/records/offset-commit.ts";
import { newTransactionLogValue, transactionLogRecord } from "../../../../src/protocol/messages/records/transaction-log.ts";

const OFFSETS = "__consumer_offsets";
const key = encodeRecordKey(offsetCommitRecord, { group: 'a"b', topic: "orders", partition: 2 });

test("a commit keeps every digit, and its tombstone has a key", () => {
  const value = encodeRecordValue(offsetCommitRecord, newOffsetCommitValue({ offset: 2n ** 53n + 1n }), 4);
  expect(decodeInternal(OFFSETS, "value", { key, value })).toEqual({ value: expect.stringContaining('{"offset":9007199254740993,') });
  expect(decodeInternal(OFFSETS, "value", { key, value: null })).toBeUndefined();
  expect(decodeInternal(OFFSETS, "key", { key, value: null })).toEqual({
    value: '{"type":"OffsetCommit","group":"a\\"b","topic":"orders","partition":2}',
  });
});

test("the state of a transaction has its name", () => {
  const key = encodeRecordKey(transactionLogRecord, { transactionalId: "pay" });
  const value = encodeRecordValue(transactionLogRecord, newTransactionLogValue({ transactionStatus: 1 }), 0);
  expect(decodeInternal("__transaction_state", "value", { key, value })).toEqual({ value: expect.stringContaining('"Ongoing"') });
});

test.each([
  ...consumerOffsetsRecords.map((each) => [each.name, OFFSETS, each] as const),
  ...shareGroupStateRecords.map((each) => [each.name, "__share_group_state", each] as const),
])("%s becomes JSON", async (name, topic, definition) => {
  const file = name.replace(/\B[A-Z]/g, "-$&").toLowerCase();
  const codec = await import(`../../../../src/protocol/messages/records/${file}.ts`);
  const [fields, content] = [codec[`new${name}Key`](), codec[`new${name}Value`]()];
  const record = { key: encodeRecordKey(definition, fields), value: encodeRecordValue(definition, content, definition.maxValueVersion) };
  const parse = (part: "key" | "value") => JSON.parse((decodeInternal(topic, part, record) as { value: string }).value);
  expect(parse("key")).toEqual({ ...fields, type: name });
  expect(Object.keys(parse("value"))).toEqual(Object.keys(content));
});

test("a record that is damaged or unknown has a problem", () => {
  const value = Uint8Array.of(0, 4, 1);
  const problems = [key, Uint8Array.of(0, 99), Uint8Array.of(0), null].map((key) => decodeInternal(OFFSETS, "value", { key, value }));
  expect(problems).toEqual(["damaged", "type 99", "damaged", "no key"].map((text) => ({ problem: expect.stringContaining(text) })));
});
