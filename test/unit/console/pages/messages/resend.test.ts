import { expect, test } from "bun:test";
import { RecordCodec } from "../../../../../src/client/registry/record-codec.ts";
import { RegistryClient } from "../../../../../src/client/registry/registry-client.ts";
import { showRecord } from "../../../../../src/console/api/records/show-record.ts";
import { isErrorHeader, tryGuessOriginalTopic, tryReadOrigin } from "../../../../../src/console/pages/messages/dead-letter-origin.ts";
import { guessUsualDecoder, type Part, pickDecoder } from "../../../../../src/console/pages/messages/pick-decoder.ts";
import {
  changeEncoding,
  changeFormat,
  type Draft,
  openDraft,
  toRequest,
} from "../../../../../src/console/pages/messages/write/record-draft.ts";
import { toLetterRecord } from "../../../../../src/share/dead-letters/letter-records.ts";
import { makeInProcessDecoder } from "../../../support/in-process-decoder.ts";

const hex = (digits: string) => Buffer.from(digits, "hex");
const show = (value: Uint8Array | null, headers: readonly { key: string; value: Uint8Array | null }[] = []) =>
  showRecord({ partition: 0, offset: 0n, timestamp: 0n, key: null, value, headers }, false);
const toPart = (bytes: Uint8Array, decoded?: Part["decoded"]): Part => ({ bytes: show(bytes).value!, decoded });
const open = (part: Part) => openDraft(part, pickDecoder(part, { choice: "auto" }), "orders-value");
const NULL = openDraft(undefined, "text");
const sendValue = (draft: Draft) => Buffer.from(JSON.parse(toRequest(NULL, draft, []).line).valueBase64, "base64");

test.each(["", "efbbbf7b7d", "610d620a630d0a", "7ff8000000000001", "ff00", "00000041"])("the bytes '%s' stay in every format", (digits) => {
  const draft = open(toPart(hex(digits)));
  const formats = digits.length === 16 ? (["hex", "base64", "double"] as const) : (["hex", "base64"] as const);
  for (const each of [draft, ...formats.map((format) => changeFormat(draft, format))]) expect(sendValue(each)).toEqual(hex(digits));
});

test("a value above 1 MiB is kept without becoming text", () => {
  const bytes = Buffer.alloc(1024 * 1024 + 1, 0xff);
  const draft = open(toPart(bytes));
  expect([draft.text, sendValue(draft).equals(bytes)]).toEqual(["", true]);
});

test("null and empty stay apart, and repeated headers keep their order", () => {
  const empty = open(toPart(hex("")));
  const headers = [NULL, empty, NULL].map((value) => ({ name: "a", value }));
  expect(JSON.parse(toRequest(empty, NULL, headers).line)).toEqual({
    keyBase64: "",
    value: null,
    headers: [{ value: null }, { valueBase64: "" }, { value: null }].map((value) => ({ key: "a", ...value })),
  });
});

test("an edit keeps the line ends, the size of a number, and the schema", () => {
  expect(sendValue({ ...open(toPart(Buffer.from("a\r\nb\nc"))), text: "a\nB\nc" }).toString()).toBe("a\r\nB\nc");
  const number = open(toPart(hex("00000041")));
  expect(sendValue({ ...number, text: "66" })).toEqual(hex("00000042"));
  expect(() => sendValue({ ...number, text: "x" })).toThrow("the value must be a whole number");
  const avro = open(toPart(hex("000000000702"), { id: 7, type: "AVRO", json: '{"id":1}' }));
  expect([toRequest(NULL, avro, []).query, sendValue(avro)]).toEqual([{}, hex("000000000702")]);
  const edited = toRequest(NULL, { ...avro, text: '{"id":\n9007199254740993}' }, []);
  expect(edited).toMatchObject({ query: { valueSchemaId: 7 }, line: expect.stringContaining('"value":{"id": 9007199254740993}') });
});

test("8 bytes are a number, unless most records of the list are decoded by a schema", () => {
  const pickAll = (parts: Part[]) => parts.map((part) => pickDecoder(part, { choice: "auto", usual: guessUsualDecoder(parts) }));
  const decoded = toPart(hex("0000000001020304"), { id: 1, type: "AVRO", json: "{}" });
  const failed = toPart(hex("0000000002020304"), { id: 2, problem: "not found" });
  expect(pickAll([decoded, failed, failed])).toEqual(["int64", "int64", "int64"]);
  expect(pickAll([decoded, decoded, failed])).toEqual(["schema", "schema", "schema"]);
  expect(pickAll(["ff0102", "ff010203", "ff01020304"].map((digits) => toPart(hex(digits))))).toEqual(["hex", "hex", "hex"]);
});

test.each(["__connect.errors.", "__streams.errors.", "kafka_dlt-original-"])("%s names the first topic of a record", (prefix) => {
  const partition = prefix.startsWith("kafka") ? hex("0000000c") : Buffer.from("12");
  const fields = [
    { key: `${prefix}topic`, value: Buffer.from("orders") },
    { key: `${prefix}partition`, value: partition },
    { key: `${prefix}topic`, value: Buffer.from("orders-retry") },
  ];
  expect(tryReadOrigin(show(null, fields).headers)).toMatchObject({ topic: "orders", partition: "12" });
  expect([...fields, { key: "trace" }].map(({ key }) => isErrorHeader(key))).toEqual([true, true, true, false]);
  expect(tryReadOrigin(show(null, [{ key: `${prefix}topic`, value: Buffer.from("..") }]).headers)).toBeUndefined();
});

test("the letter of a share group names its record", () => {
  const { headers } = toLetterRecord(
    { groupId: "g", topic: "jobs", partition: 1 },
    { offset: 1234, deliveryCount: 5, cause: "rejected" },
    "",
  );
  expect(tryReadOrigin(show(null, headers).headers)).toEqual({ writer: "a share group", topic: "jobs", partition: "1", offset: "1234" });
});

test("the letter of a tenant's application is not proposed for the ordinary topic of the short name", () => {
  const { headers } = show(null, [{ key: "__connect.errors.topic", value: Buffer.from("orders") }]);
  expect(tryReadOrigin(headers, "shop.")?.topic).toBe("shop.orders");
  const names = ["shop.dlq.orders", "shop.orders.DLT", "shop.dlq"];
  expect(names.map((name) => tryGuessOriginalTopic(name, "shop."))).toEqual(["shop.orders", "shop.orders", undefined]);
});

test("the name of a dead-letter topic suggests the original", () => {
  const names = ["orders.DLT", "orders-dlt", "orders.dlq", "orders_dead_letters", "dlq.orders"];
  expect(names.map((name) => tryGuessOriginalTopic(name))).toEqual(names.map(() => "orders"));
  expect(["orders", "dlq", "ordersdlq"].map((name) => tryGuessOriginalTopic(name))).toEqual([undefined, undefined, undefined]);
});

test("an edit that would lose unknown Protobuf fields is rejected, until the user chooses a schema", async () => {
  const schema = "message Order { optional int32 id = 1; optional Order parent = 2; optional State state = 3; enum State { NEW = 0; } }";
  const body = Buffer.from(JSON.stringify({ schemaType: "PROTOBUF", schema }));
  const codec = new RecordCodec(new RegistryClient(async () => ({ status: 200, body })), makeInProcessDecoder, { monotonicMs: () => 0 });
  const openOrder = async (fields: string): Promise<Draft> => {
    const record = { partition: 0, offset: 0n, timestamp: 0n, key: null, value: hex(`000000000700${fields}`), headers: [] };
    const [value] = await codec.decode("orders", "value", [record]);
    return open(toPart(record.value, showRecord(record, false, { key: { kind: "plain" }, value: value! }).decodedValue));
  };
  const edit = (draft: Draft) => toRequest(NULL, { ...draft, text: '{"id":2}' }, []).query;
  expect(edit(await openOrder("0801"))).toMatchObject({ valueSchemaId: 7 });
  // Field 9 is unknown. It is in the order itself, and then in its parent. The last order has the unknown state 5.
  for (const fields of ["08014805", "080112024805", "08011805"]) {
    const draft = await openOrder(fields);
    expect(() => edit(draft)).toThrow("has fields that schema 7 lacks");
    expect(draft.original?.part?.decoded?.json).toEndWith("}");
    expect(sendValue(draft)).toEqual(hex(`000000000700${fields}`));
    expect(edit(changeEncoding(draft, { subject: "orders-value" }))).toMatchObject({ valueSubject: "orders-value" });
  }
});
