/** A dead letter as a record, with the headers and words of Kafka 4.4 (KIP-1191). A copy has the source's key and value, and none of its headers. */
import type { PlainRecord } from "../../coordinator/plain-batch.ts";
import { toShortName } from "../../protocol/tenants/name-prefix.ts";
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
  /** Absent: only headers. */
  readonly copy?: RecordCopy;
}

const MESSAGES = {
  rejected: "Offset rejected by client.",
  "delivery-limit": "Offset delivery count exceeded the threshold.",
} as const;

export function countCopyBytes(copy: RecordCopy | undefined): number {
  return (copy?.key?.length ?? 0) + (copy?.value?.length ?? 0);
}

/** `prefix`: of the group's tenant, whose applications read short names. */
export function toLetterRecord(
  { groupId, topic, partition }: LetterSource,
  { offset, deliveryCount, cause, copy }: Letter,
  prefix = "",
): PlainRecord {
  const origin = { topic: toShortName(prefix, topic), partition, offset, group: toShortName(prefix, groupId) };
  const fields = { ...origin, "delivery.count": deliveryCount, message: MESSAGES[cause] };
  const headers = Object.entries(fields).map(([name, value]) => ({ key: `__dlq.errors.${name}`, value: Buffer.from(String(value)) }));
  return { key: copy?.key ?? null, value: copy?.value ?? null, headers };
}
