/** What any broker asks of the keeper. */
import { peerCall } from "../../peer/peer-call.ts";
import type { LinkedGroupStatus, LinkProblem } from "../../protocol/links/link-reports.ts";

export type KeeperQuestion =
  | { readonly op: "report"; readonly link: string }
  /** Polls the source now, and then reports. The settings of `topics` are compared in this poll. */
  | { readonly op: "poll"; readonly link: string; readonly topics: readonly string[] }
  /** Which of these topics the source has. */
  | { readonly op: "find"; readonly link: string; readonly topics: readonly string[] };

/** A topic of the source that the link chooses and does not copy. */
export interface UnlinkedTopic {
  readonly topic: string;
  readonly partitions: number;
  readonly state: "waiting" | "conflict";
  readonly problem: LinkProblem | null;
}

export interface KeeperReport {
  readonly problems: readonly LinkProblem[];
  readonly warnings: readonly LinkProblem[];
  readonly groups: readonly LinkedGroupStatus[];
  readonly unlinked: readonly UnlinkedTopic[];
  /** Only to "find". */
  readonly found?: readonly string[];
}

export const KEEPER_CALL = peerCall<KeeperQuestion, KeeperReport>("link-status");

/** Rejects with a Trouble. */
export type AskKeeper = (question: KeeperQuestion, deadlineMs: number) => Promise<KeeperReport>;
