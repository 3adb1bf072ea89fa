/**
 * Builds and reads the records of a dead-letter topic, with the same headers and messages as Kafka 4.4 (KIP-1191). If the group is
 * configured to copy records, a dead letter also has the key and value of the failed record, but never its headers.
 */

import type { PlainRecord } from "../../coordinator/plain-batch.ts";
import { toShortName, toStoredName } from "../../protocol/name-prefix.ts";
import type { DecodedRecord } from "../../protocol/records.ts";
import type { DeadLetterCause } from "../dead-letter-port.ts";

export interface LetterSource {
  readonly groupId: string;
  readonly topic: string;
  readonly partition: number;
}

export interface RecordCopy {
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
}

export interface Letter {
  readonly offset: number;
  readonly deliveryCount: number;
  readonly cause: Exclude<DeadLetterCause, "unknown">;
  /** The key and value of the source record. Without them, the letter has only headers. */
  readonly copy?: RecordCopy;
}

const MESSAGES = {
  rejected: "Offset rejected by client.",
  "delivery-limit": "Offset delivery count exceeded the threshold.",
} as const;

export function countCopyBytes(copy: RecordCopy | undefined): number {
  return (copy?.key?.length ?? 0) + (copy?.value?.length ?? 0);
}

const HEADER_PREFIX = "__dlq.errors.";

/**
 * Builds the record of a dead letter. If the group belongs to a tenant, the topic and group names in the headers are written without the
 * tenant's `prefix`, because that is how the tenant's applications know them.
 */
export function toLetterRecord(
  { groupId, topic, partition }: LetterSource,
  { offset, deliveryCount, cause, copy }: Letter,
  prefix: string,
): PlainRecord {
  const origin = { topic: toShortName(prefix, topic), partition, offset, group: toShortName(prefix, groupId) };
  const fields = { ...origin, "delivery.count": deliveryCount, message: MESSAGES[cause] };
  const headers = Object.entries(fields).map(([name, value]) => ({ key: HEADER_PREFIX + name, value: Buffer.from(String(value)) }));
  return { key: copy?.key ?? null, value: copy?.value ?? null, headers };
}

/**
 * Reads a dead letter's headers, which name the original record and the group that failed to process it. It adds `prefix`, that of the
 * group's tenant, to the topic and group names. Any producer can write such headers, so the caller must check each field.
 */
export function readLetterOrigin(
  { headers }: Pick<DecodedRecord, "headers">,
  prefix: string,
): Readonly<Record<"topic" | "group" | "partition" | "offset", string>> {
  const read = (name: string): string => Buffer.from(headers.find(({ key }) => key === HEADER_PREFIX + name)?.value ?? []).toString();
  const [topic, group] = [toStoredName(prefix, read("topic")), toStoredName(prefix, read("group"))];
  return { topic, group, partition: read("partition"), offset: read("offset") };
}
