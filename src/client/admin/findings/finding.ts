/** A finding describes, for an operator, a problem that brokers have seen in an application that gets no error. */
import type { FindingsRequest } from "../../../protocol/lag/lag-report.ts";
import type { Attention, NamedApplication } from "../attention.ts";

export type { NamedApplication };

/** `message` says what was seen, and `remedy` what that usually means and what to do. Clients choose some of the words in both. */
export interface Finding extends Attention {
  readonly applications: readonly NamedApplication[];
}

export type FindingFilter = FindingsRequest;
