/**
 * The reasons for which a write is refused before anything is stored. The commands, the HTTP API and the console each add the remedy that
 * names their own options.
 */
import { Trouble } from "../../base/trouble.ts";

/** The refusals that a writer overrides by naming their code. */
export const ALLOWABLE_CODES = [
  "key-type",
  "keys-split",
  "other-partitioner",
  "timestamp-unit",
  "beyond-retention",
  "delay-too-long",
] as const;
export type AllowableCode = (typeof ALLOWABLE_CODES)[number];

/** A partitioner overrides "key-placement". A named schema, or raw bytes, override "schema-unclear". The broker would reject the others. */
export type RefusalCode = AllowableCode | "key-placement" | "schema-unclear" | "invalid-record" | "invalid-timestamp" | "message-too-large";

export class WriteRefusal extends Trouble {
  declare readonly code: RefusalCode;

  /** `retryable` means that Weir could not find out what is right, and may do so later. */
  constructor(code: RefusalCode, message: string, retryable = false) {
    super({ code, message, retryable, exitCode: retryable || code === "message-too-large" ? 1 : 2 });
  }
}
