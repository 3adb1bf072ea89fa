/** Connect's Decimal with a scale and no precision, as each converter writes it. */
import { describe, expect, test } from "bun:test";
import { RowRig } from "../../../support/lake/row-rig.ts";
import { avroRecord, jsonObject } from "./support.ts";

const NAME = "org.apache.kafka.connect.data.Decimal";
const AVRO = { type: "bytes", logicalType: "decimal", precision: 64, scale: 2, "connect.name": NAME, "connect.parameters": { scale: "2" } };
const withLength = (first: readonly number[], bytes: Uint8Array) => Buffer.from([...first, bytes.length, ...bytes]);
const toAvro = (unscaled: Buffer) => Buffer.from([2 * unscaled.length, ...unscaled]);

function registerProtobuf(rig: RowRig, type: string, more = "") {
  const imports = ["confluent/meta", "confluent/type/decimal", "google/protobuf/wrappers"].map((name) => `import "${name}.proto";`);
  const option = `(confluent.field_meta) = { params: [{ key: "scale", value: "2" }${more}] }`;
  return rig.register("PROTOBUF", `syntax = "proto3"; ${imports.join("")} message M { ${type} cash = 1 [${option}]; }`);
}

const NAMED = `, { key: "connect.name", value: "${NAME}" }`;
const CONVERTERS: Record<string, (rig: RowRig, unscaled: Buffer) => Uint8Array | string> = {
  Avro: (rig, unscaled) => rig.register("AVRO", avroRecord("R", { cash: ["null", AVRO] }))(Buffer.from([2, ...toAvro(unscaled)])),
  JSON: (_, unscaled) => {
    const fields = [{ field: "cash", type: "bytes", name: NAME, parameters: { scale: "2" } }];
    return JSON.stringify({ schema: { type: "struct", fields }, payload: { cash: unscaled.toBase64() } });
  },
  "JSON Schema": (rig, unscaled) => {
    const cash = { type: "number", title: NAME, "connect.type": "bytes", "connect.parameters": { scale: "2" } };
    return rig.register("JSON", jsonObject({ cash }))(JSON.stringify({ cash: unscaled.toBase64() }));
  },
  Protobuf: (rig, unscaled) =>
    registerProtobuf(rig, "confluent.type.Decimal")(withLength([0, 10], Buffer.from([...withLength([10], unscaled), 24, 2]))),
  "Protobuf's bytes": (rig, unscaled) => registerProtobuf(rig, "bytes", NAMED)(withLength([0, 10], unscaled)),
  "Protobuf's wrapper": (rig, unscaled) =>
    registerProtobuf(rig, "google.protobuf.BytesValue", NAMED)(withLength([0, 10], withLength([10], unscaled))),
};

const toBytes = (unscaled: bigint) => Buffer.from(BigInt.asUintN(136, unscaled).toString(16).padStart(34, "0"), "hex");
const addField = (rig: RowRig, cash: unknown) => rig.convert(rig.register("AVRO", avroRecord("R", { cash: ["null", cash] }))("\0"));

describe.each(Object.entries(CONVERTERS))("%s", (_, write) => {
  const convert = (rig: RowRig, unscaled: bigint) => rig.convert(write(rig, toBytes(unscaled)));

  test("the column has 38 digits, and a larger value keeps its raw record", () => {
    const rig = new RowRig();
    expect(convert(rig, -1234n)).toEqual({ cash: "-12.34" });
    expect(convert(rig, 10n ** 38n - 1n)).toEqual({ cash: `${"9".repeat(36)}.99` });
    expect(convert(rig, 10n ** 38n)).toEqual({ cash: null, raw: true });
    expect(rig.types).toEqual({ cash: "decimal(38, 2)" });
  });

  test("a string column stays in use", () => {
    const rig = new RowRig();
    addField(rig, "string");
    expect(convert(rig, 10n ** 38n)).toEqual({ cash: `1${"0".repeat(36)}.00` });
    expect(rig.types).toEqual({ cash: "string" });
  });
});

test("the field keeps the older of its two columns", () => {
  const send = (...earlier: unknown[]) => {
    const rig = new RowRig();
    for (const type of earlier) addField(rig, type);
    return rig.convert(CONVERTERS.Avro!(rig, toBytes(5n)));
  };
  expect(send(AVRO, "string")).toEqual({ cash: "0.05", cash__string: null });
  expect(send("long", "string")).toEqual({ cash: null, cash__string: "0.05" });
  expect(send("long", AVRO, "string")).toEqual({ cash: null, cash__decimal_2: "0.05", cash__string: null });
});

test("a list of strings stays in use", () => {
  const rig = new RowRig();
  addField(rig, { type: "array", items: "string" });
  const withId = rig.register("AVRO", avroRecord("R", { cash: { type: "array", items: AVRO } }));
  expect(rig.convert(withId(Buffer.from([2, ...toAvro(toBytes(5n)), 0])))).toEqual({ cash: ["0.05"] });
  expect(rig.types).toEqual({ cash: "list<string>" });
});

test("a value with more digits behind the point than the scale is not rounded", () => {
  const rig = new RowRig();
  const withId = registerProtobuf(rig, "confluent.type.Decimal");
  const convert = (unscaled: number, scale: number) => rig.convert(withId(Uint8Array.of(0, 10, 5, 10, 1, unscaled, 24, scale)));
  expect([convert(120, 3), convert(125, 3)]).toEqual([{ cash: "0.12" }, { cash: null, raw: true }]);
});

test("a stated precision of 64 and a scale that Iceberg lacks give a string", () => {
  for (const type of [
    { ...AVRO, "connect.parameters": { scale: "2", "connect.decimal.precision": "64" } },
    { ...AVRO, "connect.name": undefined },
    { ...AVRO, scale: 39, "connect.parameters": { scale: "39" } },
  ]) {
    const rig = new RowRig();
    addField(rig, type);
    expect(rig.types).toEqual({ cash: "string" });
  }
});
