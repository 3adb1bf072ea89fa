/** The records of the coordinators' topics as JSON, with Kafka's names for their types and fields. */

import { GROUPS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC } from "../../config/topics/topic-names.ts";
import type { AnyCoordinatorRecordDefinition } from "../../protocol/api-definition.ts";
import { DecodeError } from "../../protocol/codec-error.ts";
import { readAssignment, readSubscription } from "../../protocol/consumer-protocol.ts";
import { decodeRecordKey, decodeRecordValue, recordTypeOf } from "../../protocol/coordinator-record.ts";
import { type GroupMetadataValue, groupMetadataRecord } from "../../protocol/messages/records/group-metadata.ts";
import { consumerOffsetsRecords, shareGroupStateRecords, transactionStateRecords } from "../../protocol/messages/records/index.ts";
import { type TransactionLogValue, transactionLogRecord } from "../../protocol/messages/records/transaction-log.ts";
import type { DecodedRecord } from "../../protocol/records.ts";
import { TRANSACTION_STATES } from "../../protocol/transaction-states.ts";
import type { Converted } from "../../schema/schema-decoder.ts";
import type { RecordPart } from "../../schema/wire-format.ts";

const DEFINITIONS: ReadonlyMap<string, readonly AnyCoordinatorRecordDefinition[]> = new Map([
  [GROUPS_TOPIC, consumerOffsetsRecords],
  [TRANSACTIONS_TOPIC, transactionStateRecords],
  [SHARE_STATE_TOPIC, shareGroupStateRecords],
]);

export const hasInternalFormat = (topic: string): boolean => DEFINITIONS.has(topic);

/**
 * Decodes the key or value of a record as one line of JSON. The record type in the key determines the format of both. Returns undefined if
 * the part is null, as the value of a tombstone is.
 */
export function decodeInternal(
  topic: string,
  part: RecordPart,
  record: Pick<DecodedRecord, "key" | "value">,
): Converted<string> | undefined {
  const bytes = record[part];
  if (bytes === null) return undefined;
  if (record.key === null) return { problem: "the record has no key that names its type" };
  try {
    const type = recordTypeOf(record.key);
    const definition = DEFINITIONS.get(topic)?.find((each) => each.type === type);
    if (definition === undefined) return { problem: `this version of Weir does not know the record type ${type}` };
    if (part === "key") return { value: toJson({ type: definition.name, ...(decodeRecordKey(definition, bytes) as object) }) };
    return { value: toJson(explain(definition, decodeRecordValue(definition, bytes))) };
  } catch (error) {
    if (error instanceof DecodeError) return { problem: `the record is damaged, or of a later version: ${error.message}` };
    throw error;
  }
}

/**
 * Returns a decoded record of an internal topic in a more readable form. A transaction's numeric state is replaced by its name. The binary
 * subscriptions and assignments of a classic consumer group are decoded.
 */
function explain(definition: AnyCoordinatorRecordDefinition, value: unknown): unknown {
  if (definition === transactionLogRecord) {
    const { transactionStatus } = value as TransactionLogValue;
    return { ...(value as object), transactionStatus: TRANSACTION_STATES[transactionStatus] ?? transactionStatus };
  }
  const group = value as GroupMetadataValue;
  if (definition !== groupMetadataRecord || group.protocolType !== "consumer") return value;
  const members = group.members.map((member) => ({
    ...member,
    subscription: readSubscription(member.subscription)?.topics ?? member.subscription,
    assignment: readAssignment(member.assignment)?.partitions ?? member.assignment,
  }));
  return { ...group, members };
}

/**
 * Serializes a value as JSON. Unlike `JSON.stringify`, it writes a bigint as an exact number, a byte array as base64, and a Map as an
 * object.
 */
function toJson(value: unknown): string {
  if (typeof value === "bigint") return `${value}`;
  if (typeof value !== "object" || value === null) return JSON.stringify(value ?? null);
  if (value instanceof Uint8Array) return `"${value.toBase64()}"`;
  if (Array.isArray(value)) return `[${value.map(toJson).join(",")}]`;
  const members = value instanceof Map ? [...value] : Object.entries(value);
  return `{${members.map(([name, member]) => `${JSON.stringify(name)}:${toJson(member)}`).join(",")}}`;
}
