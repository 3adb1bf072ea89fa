/** What verification and the way back work with. */
import type { Clock } from "../../base/clock.ts";
import { escapeControls, Trouble } from "../../base/trouble.ts";
import type { LinkedTopicStatus, LinkStatus } from "../../protocol/links/link-reports.ts";
import type { Both, ClusterView } from "./cluster-view.ts";
import type { Codecs } from "./log-cursor.ts";

export interface LinkSides {
  readonly views: Both<ClusterView>;
  readonly codecs: Codecs;
  readonly clock: Clock;
  readStatus(): Promise<LinkStatus>;
}

export const isSwitched = ({ state }: LinkedTopicStatus): boolean => state === "promoted" || state === "failed-over";
export const isLinked = ({ state }: LinkedTopicStatus): boolean => state !== "waiting" && state !== "conflict";

export function refusal(code: string, message: string, remedy: string): Trouble {
  return new Trouble({ code, message: escapeControls(message), remedy: escapeControls(remedy), retryable: false });
}

export function noTopicMatches(link: string, patterns: readonly string[]): Trouble {
  return refusal("link-no-match", `link ${link} has no topic that matches ${patterns.join(" or ")}`, "`weir link status` shows its topics");
}

/** Rejects with a Trouble unless the source's address leads to the cluster that the link copies. */
export async function readCheckedStatus({ views, readStatus }: LinkSides): Promise<LinkStatus> {
  const status = await readStatus();
  const clusterId = await views.source.readClusterId();
  if (clusterId === status.sourceClusterId) return status;
  const message = `the source's address leads to cluster ${clusterId}, but link ${status.name} copies cluster ${status.sourceClusterId}`;
  throw refusal("wrong-source", message, "name the source in bootstrap.servers of --from-config");
}
