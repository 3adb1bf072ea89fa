// Slow: `npm test` leaves this file to CI.
/** The causes of rejected batches, from the real handler to the operator's explanation. Each message is replaced on the way. */
import { expect, test } from "bun:test";
import { getErrorKind } from "../../../../src/api/applications/error-kinds.ts";
import { markAsBudgetRejection } from "../../../../src/api/applications/error-notes.ts";
import { refuseLateAppend, type VerifiedAppend } from "../../../../src/api/produce/produce-verification.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { newPartitionProduceResponse, type PartitionProduceResponse, produceApi } from "../../../../src/protocol/messages/produce.ts";
import { buildBatch } from "../../../../src/protocol/records.ts";
import { prefixSchemaId } from "../../../../src/schema/wire-format.ts";
import { produceRequest } from "../../../support/raw-client.ts";
import { drive } from "../../controller/cluster-harness.ts";
import { BASE_TIME } from "../../support/record-batches.ts";
import { GuardedApi } from "../../support/registry-guards.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";
import { Rig } from "./rig.ts";

const CHECKED = { "weir.schema.check": "refuse" };
const SECRET = Buffer.from('"4111"');

type Schema = { readonly id: number; readonly guid: string };
const naming = (id: number) => prefixSchemaId(id, SECRET);
const byGuid = (guid: string) => Buffer.concat([Buffer.from(`01${guid.replaceAll("-", "")}`, "hex"), SECRET]);

test.each<[string, Record<string, string>, (schema: Schema) => Uint8Array, RegExp]>([
  ["no key", { "cleanup.policy": "compact" }, () => SECRET, /^a record has no key, and orders is compacted$/],
  [
    "no schema id",
    { "confluent.value.schema.validation": "true" },
    () => SECRET,
    /^orders accepts only records with a registered schema\. \w/,
  ],
  ["an unknown schema id", CHECKED, () => naming(99), /^orders accepts only records with a registered schema\. \w/],
  ["a wrong value", CHECKED, ({ id }) => naming(id), /^a value does not match schema 1, and orders has `weir.schema.check=refuse`$/],
  ["a wrong value and a GUID", CHECKED, ({ guid }) => byGuid(guid), /^a value does not match schema [\da-f-]{36}, and orders has \S+$/],
  ["a wrong value and no id", CHECKED, () => SECRET, /^a value has no schema id, and does not match the latest JSON Schema, and orders/],
])("a record with %s is explained", async (_, settings, makeValue, reason) => {
  const api = new GuardedApi();
  api.metadata.addTopic("orders", 1, settings);
  const value = makeValue(await api.register("orders-value", { schemaType: "JSON", schema: '{"type":"integer"}' }));
  const request = produceRequest("orders", 0, buildBatch({ records: [{ timestamp: BigInt(BASE_TIME), key: null, value }] }, tableCrc32c));
  const response = (await drive(api.clock, api.call(produceApi, 8, request), 20))!;
  response.responses[0]!.partitionResponses[0]!.errorMessage = "In other words.";
  const rig = new Rig();
  rig.connect("shop").answer(produceApi, request, response, { version: 8 });
  expect(rig.find("shop").errors).toMatchObject([{ reason: expect.stringMatching(reason), remedy: expect.any(String) }]);
});

const listKinds = (...parts: PartitionProduceResponse[]) => parts.map((part) => getErrorKind("Produce", { code: part.errorCode, part }));

test("a cause belongs to its own partition, and does not depend on the message", () => {
  const late = newPartitionProduceResponse({ index: 1 });
  refuseLateAppend({ guard: 7, answer: late } as VerifiedAppend, 12);
  late.errorMessage = null;
  expect(listKinds(newPartitionProduceResponse({ index: 0, errorCode: late.errorCode }), late)).toEqual(["broker", "routine"]);
});

test("a budget's rejection counts as the client's error", () => {
  const answers = [0, 1].map((index) => newPartitionProduceResponse({ index, errorCode: ErrorCodes.NOT_ENOUGH_REPLICAS }));
  markAsBudgetRejection(answers[1]!);
  expect(listKinds(...answers)).toEqual(["broker", "client"]);
});
