/** For `weir.schema.check`: a nested order in each format, and the checker process of a broker. */
import { readdirSync } from "node:fs";
import { tryReadFile } from "../../src/base/system/try-read-file.ts";
import { FORMATS } from "../../src/schema/decoder/formats.ts";
import type { SchemaType } from "../../src/schema/schema.ts";

const record = (name: string, fields: Record<string, unknown>) => ({
  type: "record",
  name,
  fields: Object.entries(fields).map(([field, type]) => ({ name: field, type })),
});
const object = (properties: object) => ({ type: "object", properties, required: Object.keys(properties), additionalProperties: false });
const TEXT = { type: "string" };

export const ORDER_SCHEMAS: Readonly<Record<SchemaType, string>> = {
  AVRO: JSON.stringify(
    record("Order", {
      id: "long",
      state: { type: "enum", name: "State", symbols: ["NEW", "PAID"] },
      gift: "boolean",
      customer: record("Customer", { name: "string", email: ["null", "string"] }),
      lines: { type: "array", items: record("Line", { sku: "string", count: "int", price: "double" }) },
      labels: { type: "map", values: "string" },
    }),
  ),
  PROTOBUF: `syntax = "proto3";
    message Order {
      int64 id = 1; State state = 2; bool gift = 3; Customer customer = 4; repeated Line lines = 5; map<string, string> labels = 6;
      repeated sint32 codes = 7;
    }
    message Customer { string name = 1; string email = 2; }
    message Line { string sku = 1; int32 count = 2; double price = 3; }
    enum State { NEW = 0; PAID = 1; }`,
  JSON: JSON.stringify(
    object({
      id: { type: "integer" },
      state: { enum: ["NEW", "PAID"] },
      gift: { type: "boolean" },
      customer: object({ name: TEXT, email: { type: ["null", "string"] } }),
      lines: { type: "array", items: object({ sku: TEXT, count: { type: "integer", minimum: 1 }, price: { type: "number" } }) },
      labels: { type: "object", additionalProperties: TEXT },
    }),
  ),
};

export function makeOrder(id: number) {
  const lines = Array.from({ length: 1 + (id % 5) }, (_, line) => ({
    sku: `sku-${id}-${line}`,
    count: 1 + line,
    price: (id % 999) + 0.25,
  }));
  const customer = { name: id % 4 === 0 ? "Zoë Öberg" : "Ann Miller", email: `customer-${id}@example.com` };
  return { id, state: id % 2 === 0 ? "NEW" : "PAID", gift: id % 3 === 0, customer, lines, labels: { channel: "web", campaign: "spring" } };
}

/** Gives the payload of a value, which follows its schema id. */
export function makeEncoder(type: SchemaType, schema = ORDER_SCHEMAS[type]): (value: unknown) => Uint8Array {
  const format = FORMATS[type]!;
  const parsed = format.parse(schema, []);
  return (value) => format.encode(parsed, JSON.stringify(value));
}

/** The checker process of a broker, if it runs. */
export function findChecker(brokerPid: number): number | undefined {
  const isChecker = (pid: string): boolean =>
    new RegExp(`^\\d+ \\(weir-checker\\) [^Z] ${brokerPid} `).test(tryReadFile(`/proc/${pid}/stat`) ?? "");
  const found = readdirSync("/proc").find((name) => /^\d+$/.test(name) && isChecker(name));
  return found === undefined ? undefined : Number(found);
}
