/**
 * Derives machine-readable causes from the messages of release 0.3.0 and earlier, which send only text. No other file depends on the
 * wording of Weir's messages.
 *
 * These patterns never change, because those releases do not. Rewording a message today needs no change here, because current brokers send
 * the cause with it.
 */

import type { VitalFields } from "../stats-report.ts";
import type { Condition, Conditions } from "./conditions.ts";
import type { ErrorCause } from "./error-causes.ts";

export function readConditions({ conditions, problems, warnings }: Pick<VitalFields, "conditions" | "problems" | "warnings">): Conditions {
  return conditions ?? { problems: problems.map(readOldCondition), warnings: warnings.map(readOldCondition) };
}

function readOldCondition(text: string): Condition {
  if (text.startsWith("the WAL is mirrored to")) return { text, cause: "side-degraded" };
  if (!/object[ .]store/.test(text)) return { text };
  return { text, cause: text.includes(" is full") ? "store-full" : "store" };
}

export function tryReadOldCause(errorMessage: string | null | undefined): ErrorCause | undefined {
  const message = errorMessage ?? "";
  if (message.startsWith("Authentication failed: the tenant "))
    return { kind: message.includes(" connections ") ? "tenant-connections" : "tenant-closed" };
  if (message.startsWith("A tenant's administrator ")) return { kind: "tenant-rule" };
  const detail = /^Record \d+ of the batch is invalid\. (.*)$/s.exec(message)?.[1];
  if (detail !== undefined) return readOldRecordFault(detail);
  if (message.includes("weir.format")) return { kind: "format-too-old" };
  // The remaining two patterns also match the messages of Apache Kafka.
  if (message.includes("Compacted topic cannot accept message without key")) return { kind: "key-missing" };
  const underlying = /Underlying error: ([A-Z_]+)$/.exec(message)?.[1];
  return underlying === undefined ? undefined : { kind: "transaction-unverified", underlying };
}

function readOldRecordFault(detail: string): ErrorCause {
  if (detail.startsWith("The value has no schema id, and does not match")) return { kind: "value-mismatch", schemaId: null };
  const schemaId = /^The value does not match schema ([\da-f-]+)\./.exec(detail)?.[1];
  return schemaId === undefined ? { kind: "schema-rejected", detail } : { kind: "value-mismatch", schemaId };
}
