/** The peer call by which any broker reaches the link controller, the part of the active controller that manages cluster links. */
import { peerCall } from "../../peer/peer-call.ts";
import type { LinkedGroupStatus, LinkProblem } from "../../protocol/links/link-reports.ts";

export type LinkControllerRequest =
  | { readonly op: "report"; readonly link: string }
  /** Makes the controller poll the source cluster now, and then report. That poll also copies any changed settings of `topics`. */
  | { readonly op: "poll"; readonly link: string; readonly topics: readonly string[] }
  /** Asks which of these topics the source has. */
  | { readonly op: "find"; readonly link: string; readonly topics: readonly string[] };

/** A topic of the source that matches the link's patterns, but is not copied. */
export interface UnlinkedTopic {
  readonly topic: string;
  readonly partitions: number;
  readonly state: "waiting" | "conflict";
  readonly problem: LinkProblem | null;
}

export interface LinkControllerReport {
  readonly problems: readonly LinkProblem[];
  readonly warnings: readonly LinkProblem[];
  readonly groups: readonly LinkedGroupStatus[];
  readonly unlinked: readonly UnlinkedTopic[];
  /** The topics of a "find" request that exist in the source cluster. It is absent for other requests. */
  readonly found?: readonly string[];
}

export const LINK_CONTROLLER_CALL = peerCall<LinkControllerRequest, LinkControllerReport>("link-status");

/** Sends a request to the link controller, on whichever broker it runs. Rejects with a `Trouble` error. */
export type AskLinkController = (question: LinkControllerRequest, deadlineMs: number) => Promise<LinkControllerReport>;
