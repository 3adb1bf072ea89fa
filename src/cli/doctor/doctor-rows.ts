/** One result row of `weir doctor`, with a constructor for each verdict. */
import { messageOf, Trouble } from "../../base/trouble.ts";

export type Verdict = "ok" | "warning" | "failed" | "unknown";

export interface Check {
  readonly check: string;
  readonly verdict: Verdict;
  readonly detail: string;
  readonly remedy: string | null;
  /** The node id, if several brokers are checked and the row is about one of them. */
  readonly broker?: number;
}

export const ok = (check: string, detail: string): Check => ({ check, verdict: "ok", detail, remedy: null });
export const warning = (check: string, detail: string, remedy: string): Check => ({ check, verdict: "warning", detail, remedy });
export const unknown = (check: string, detail: string, remedy: string | null): Check => ({ check, verdict: "unknown", detail, remedy });
export const failed = (check: string, detail: string, remedy: string): Check => ({ check, verdict: "failed", detail, remedy });

export function failedBy(check: string, error: unknown, remedy: string): Check {
  if (error instanceof Trouble) return failed(check, error.message, error.remedy ?? remedy);
  return failed(check, messageOf(error), remedy);
}
