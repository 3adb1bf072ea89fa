import { describe, expect, test } from "bun:test";
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { MAX_DEPTH } from "../../../../src/schema/limits.ts";
import { protobufFormat } from "../../../../src/schema/protobuf/protobuf-format.ts";
import { UNKNOWN_FIELDS_MARK } from "../../../../src/schema/schema.ts";

const { decode, encode } = protobufFormat;
const parse = (text: string) => protobufFormat.parse(text, []);
const fromHex = (hex: string) => Buffer.from(hex.replaceAll(" ", ""), "hex");
const toHex = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");

const ORDER = parse(`syntax = "proto3"; package shop;
  ${["any", "duration", "field_mask", "struct", "timestamp", "wrappers"].map((name) => `import "google/protobuf/${name}.proto";`).join("")}
  message Order {
    int64 order_id = 1; uint64 big = 2; float ratio = 3; double exact = 4; string text = 5; bytes raw = 6; State state = 7;
    repeated sint32 list = 8; map<string, int64> counts = 9; Order next = 10; optional int32 maybe = 11;
    google.protobuf.Any any = 12; google.protobuf.Timestamp at = 13; google.protobuf.Value free = 14; google.protobuf.Int64Value boxed = 15;
    google.protobuf.Duration took = 16; google.protobuf.FieldMask mask = 17; oneof pick { bool yes = 18; bool no = 19; }
    enum State { NEW = 0; PAID = 1; }
    message Line { int32 n = 1; }
  }
  message Bill { message Head {} message Sum { int32 cents = 1; } }`);

describe("values", () => {
  // The bytes follow Protobuf's encoding guide. The first one is the index of the message.
  test.each([
    ["{}", "00"],
    ['{"order_id":"9007199254740993"}', "00 08 81 80 80 80 80 80 80 10"],
    ['{"big":"18446744073709551615"}', "00 10 ff ff ff ff ff ff ff ff ff 01"],
    ['{"ratio":0.1}', "00 1d cd cc cc 3d"],
    ['{"ratio":3.4028235e+38}', "00 1d ff ff 7f 7f"],
    ['{"ratio":"NaN"}', "00 1d 00 00 c0 7f"],
    ['{"exact":-0}', "00 21 00 00 00 00 00 00 00 80"],
    ['{"text":"é\\n","raw":"AP8="}', "00 2a 03 c3 a9 0a 32 02 00 ff"],
    ['{"state":"PAID"}', "00 38 01"],
    ['{"state":7}', "00 38 07"],
    ['{"list":[-1,1]}', "00 42 02 01 02"],
    ['{"counts":{"__proto__":"1"}}', "00 4a 0d 0a 09 5f 5f 70 72 6f 74 6f 5f 5f 10 01"],
    ['{"next":{},"maybe":0}', "00 52 00 58 00"],
    ['{"at":"1970-01-01T00:00:01.000000002Z"}', "00 6a 04 08 01 10 02"],
    ['{"boxed":"5","no":false}', "00 7a 02 08 05 98 01 00"],
  ])("%s", (json, hex) => {
    expect(toHex(encode(ORDER, json))).toBe(toHex(fromHex(hex)));
    expect(decode(ORDER, fromHex(hex))).toBe(json);
  });

  test.each([
    '{"any":{"@type":"type.googleapis.com/shop.Order","order_id":"1","ratio":0.1}}',
    '{"any":{"@type":"type.googleapis.com/google.protobuf.FloatValue","value":0.1}}',
    '{"any":{"@type":"type.googleapis.com/google.protobuf.Empty"}}',
    '{"free":{"constructor":[1.5,null,"x",{"__proto__":true}]},"took":"-1.500s","mask":"orderId,next.big"}',
  ])("%s comes back", (json) => {
    expect(decode(ORDER, encode(ORDER, json))).toBe(json);
  });

  test("a bare 64-bit number stays exact wherever it stands", () => {
    const json = (n: string) =>
      `{"order_id":${n},"counts":{"a":${n}},"any":{"@type":"type.googleapis.com/shop.Order","big":${n}},"boxed":${n}}`;
    expect(decode(ORDER, encode(ORDER, json("9223372036854775807")))).toBe(json('"9223372036854775807"'));
    expect(decode(ORDER, encode(ORDER, '{"orderId":9.007199254740993e15,"next":null}'))).toBe('{"order_id":"9007199254740993"}');
  });

  test("names that collide in JavaScript stay apart", () => {
    const schema =
      parse(`message M { optional int32 a_b = 1; optional int32 aB = 2; optional int32 __proto__ = 3; optional M constructor = 4;
      oneof to_string { int32 hasOwnProperty = 5; } optional int32 x = 6 [json_name = "a_b"]; }`);
    const json = '{"a_b":1,"aB":2,"__proto__":3,"constructor":{},"hasOwnProperty":5,"x":6}';
    expect(toHex(encode(schema, json))).toBe("00080110021803220028053006");
    expect(decode(schema, encode(schema, json))).toBe(json);
  });

  test("groups, extensions and delimited messages are read and written", () => {
    const schema = parse("message M { repeated group G = 1 { required int32 a = 2; } extensions 5; } extend M { optional int64 x = 5; }");
    expect(toHex(encode(schema, '{"g":[{"a":1}],"[x]":2}'))).toBe("000b10010c2802");
    expect(decode(schema, fromHex("000b10010c2802"))).toBe('{"g":[{"a":1}],"[x]":"2"}');
    expect(() => encode(schema, '{"g":[{}]}')).toThrow("required field");
    const edition = parse('edition = "2023"; option features.message_encoding = DELIMITED; message M { M m = 1; map<bool, M> n = 2; }');
    expect(decode(edition, fromHex("00 0b 0c 12 04 08 01 12 00"))).toBe('{"m":{},"n":{"true":{}}}');
  });

  test("unknown fields are skipped, and a list need not be packed", () => {
    expect(decode(ORDER, fromHex("00 f8 07 01 40 01 40 02"))).toBe(`{"list":[-1,1]}${UNKNOWN_FIELDS_MARK}`);
  });
});

describe("message indexes", () => {
  test("a message is chosen by its full name or by its name in the package", () => {
    expect(toHex(encode(ORDER, "{}", "shop.Bill"))).toBe("0202");
    expect(toHex(encode(ORDER, '{"cents":1}', "Bill.Sum"))).toBe("0402020801");
    expect(decode(ORDER, fromHex("04 02 02 08 01"))).toBe('{"cents":1}');
    expect(decode(ORDER, fromHex("02 00 08 01"))).toBe('{"order_id":"1"}');
    expect(() => encode(ORDER, "{}", "Other")).toThrow('no message "Other". It has shop.Order, shop.Order.Line');
  });

  test("a map has no position, but an index that leads nowhere else is counted with its entry", () => {
    expect(toHex(encode(ORDER, "{}", "Order.Line"))).toBe("040000");
    expect(decode(ORDER, fromHex("04 00 02 08 01"))).toBe('{"n":1}');
    expect(decode(ORDER, fromHex("04 00 00 08 01"))).toBe('{"n":1}');
  });
});

describe("refusals", () => {
  test.each([
    ["", "does not begin with the indexes"],
    ["01", "does not begin with the indexes"],
    ["04 00", "does not begin with the indexes"],
    ["02 04", "no message with the indexes [2]"],
    ["00 0a 01 00", '"shop.Order.order_id" has wire type 2, not 0'],
    ["00 2a 05 61", "ends within a field"],
    ["00 52 01 08 01", "ends within a field"],
    ["00 42 01 80 08 01", "ends within a field"],
    ["00 2a 01 ff", "does not fit the schema"],
    ["00 62 05 0a 03 78 2f 59", 'holds "x/Y"'],
  ])("of the bytes %s", (hex, problem) => {
    expect(() => decode(ORDER, fromHex(hex))).toThrow(problem);
  });

  test.each([
    ["{", "not valid JSON at line 1"],
    ["[]", "does not fit the schema"],
    ['{"next":{"nope":1}}', '"nope" at Order.next'],
    ['{"order_id":9223372036854775808}', "at Order.order_id"],
    ['{"order_id":1.0000000000000000001}', "needs an integer"],
    ['{"order_id":""}', "needs an integer"],
    ['{"list":[1,2.5]}', "at Order.list[1]"],
    ['{"text":5}', "shop.Order.text"],
    ['{"ratio":1e39}', "shop.Order.ratio"],
    ['{"free":1e999}', "too large"],
    ['{"state":"LOST"}', "LOST"],
    ['{"yes":true,"no":true}', "oneof"],
  ])("of the JSON %s", (json, problem) => {
    expect(() => encode(ORDER, json)).toThrow(problem);
  });

  const wrap = (number: number, bytes: Uint8Array) => new BinaryWriter().tag(number, WireType.LengthDelimited).bytes(bytes).finish();
  const nest = (times: number, step: (inner: Uint8Array) => Uint8Array) => {
    let bytes: Uint8Array = new Uint8Array();
    for (let level = 0; level < times; level++) bytes = step(bytes);
    return Buffer.concat([Uint8Array.of(0), bytes]);
  };

  test("of too many levels, also through Any", () => {
    const deepest = decode(
      ORDER,
      nest(MAX_DEPTH - 1, (inner) => wrap(10, inner)),
    );
    expect(decode(ORDER, encode(ORDER, deepest))).toBe(deepest);
    expect(() => encode(ORDER, `{"next":${deepest}}`)).toThrow("more than 100 levels");
    const throughAny = nest(60, (inner) => wrap(12, Buffer.concat([wrap(1, Buffer.from("x/shop.Order")), wrap(2, inner)])));
    expect(() => decode(ORDER, throughAny)).toThrow("more than 100 levels");
  });

  test("of a chain of types that overflows the stack, each time and never with fields missing", () => {
    const chain = Array.from({ length: 15_000 }, (_, index) => `message M${index}{M${index + 1} a=1;}`);
    const schema = parse(`syntax = "proto3"; ${chain.join("")} message M15000 {}`);
    for (let round = 0; round < 3; round++) expect(() => decode(schema, fromHex("00 0a 00"))).toThrow("chain of its message types");
  });

  test("of a small record with a large JSON text", () => {
    const schema = parse(`syntax = "proto3"; message M { repeated E e = 1; } enum E { ${"A".repeat(900)} = 0; }`);
    expect(() => decode(schema, Buffer.concat([Uint8Array.of(0), wrap(1, new Uint8Array(1_000_000))]))).toThrow("bytes as JSON");
  });
});
