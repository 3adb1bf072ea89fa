/** The texts here are those of release 0.3.0. They never change, also if the product's messages do. */

import { expect, test } from "bun:test";
import type { ConditionCause } from "../../../../src/protocol/causes/conditions.ts";
import type { ErrorCause } from "../../../../src/protocol/causes/error-causes.ts";
import { readConditions, tryReadOldCause } from "../../../../src/protocol/causes/old-wordings.ts";

const FULL = "object.store s3://bucket is full: createOnce meta/log/7: HTTP 403";
const INVALID = "Record 12 of the batch is invalid.";
const UNREGISTERED = "Schema id 9 of the value is not registered under subject 't-value'.";
const GUID = "550e8400-e29b-41d4-a716-446655440000";

test.each<[string, ConditionCause | undefined]>([
  [`the object store is unavailable: ${FULL}`, "store-full"],
  [`no write of the metadata log has succeeded for 16 s: ${FULL}`, "store-full"],
  ["no write of the metadata log has succeeded for 16 s: the object store does not respond", "store"],
  ["no read of a segment object has succeeded for 16 s: object.store s3://bucket is unavailable: get data/1: HTTP 503", "store"],
  ["the WAL is mirrored to the cluster's bucket, which is as durable but slower: no other zone", "side-degraded"],
  ["the network of this broker is full, so producers may wait, and background work yields", undefined],
  ["the broker is draining", undefined],
])("the condition %p has the cause %p", (text, cause) => {
  expect(readConditions({ problems: [text], warnings: [] })).toEqual({ problems: [{ text, cause }], warnings: [] });
  expect(readConditions({ problems: [], warnings: [text] })).toEqual({ problems: [], warnings: [{ text, cause }] });
});

test("the texts of a broker that sends causes are not searched", () => {
  const conditions = { problems: [{ text: FULL }], warnings: [] };
  expect(readConditions({ problems: [FULL], warnings: [], conditions })).toEqual(conditions);
});

test.each<[string | null, ErrorCause | undefined]>([
  ["Authentication failed: the tenant shop is closed; an operator can reopen it", { kind: "tenant-closed" }],
  ["Authentication failed: the tenant shop was deleted; ask an operator for another user", { kind: "tenant-closed" }],
  ["Authentication failed: the tenant shop has reached its limit of 2 connections on this broker", { kind: "tenant-connections" }],
  [
    "Authentication failed: the tenant shop has more than half of the connections of this broker, which is full",
    { kind: "tenant-connections" },
  ],
  ["A tenant's administrator manages only users whose stored names begin with 'shop.'.", { kind: "tenant-rule" }],
  [
    "One or more records have been rejected due to 1 record errors in total, and only showing the first three errors at most: [RecordError(batchIndex=1, message='Compacted topic cannot accept message without key in topic partition t-0')]",
    { kind: "key-missing" },
  ],
  [`${INVALID} The value does not match schema 3. "4111" is not a number`, { kind: "value-mismatch", schemaId: "3" }],
  [`${INVALID} The value does not match schema ${GUID}. "4111" is not a number`, { kind: "value-mismatch", schemaId: GUID }],
  [
    `${INVALID} The value has no schema id, and does not match the latest JSON Schema. It is no JSON.`,
    { kind: "value-mismatch", schemaId: null },
  ],
  [`${INVALID} ${UNREGISTERED}`, { kind: "schema-rejected", detail: UNREGISTERED }],
  [
    "Unable to verify the partition has been added to the transaction. Underlying error: NOT_COORDINATOR",
    { kind: "transaction-unverified", underlying: "NOT_COORDINATOR" },
  ],
  ["A share group or a streams group needs cluster format 9. Run `weir features upgrade weir.format=9`.", { kind: "format-too-old" }],
  ["Authentication failed: Invalid username or password", undefined],
  [null, undefined],
])("the error message %p has the cause %j", (message, cause) => {
  expect(tryReadOldCause(message)).toEqual(cause);
});
