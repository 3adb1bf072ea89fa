/** The two clusters of a cluster link and its selected topics, as input to `weir link verify` and `weir link return`. */

import type { Clock } from "../../base/clock.ts";
import { escapeControls, nonRetryable, type Trouble } from "../../base/trouble.ts";
import type { LinkedGroupStatus, LinkedTopicStatus, LinkStatus } from "../../protocol/links/link-reports.ts";
import { isChosen, matchesAny } from "../../protocol/links/topic-patterns.ts";
import type { Both, ClusterView } from "./cluster-view.ts";
import type { Finding } from "./findings.ts";
import type { Codecs } from "./log-cursor.ts";

export interface LinkClusters {
  readonly views: Both<ClusterView>;
  readonly codecs: Codecs;
  readonly clock: Clock;
  readStatus(): Promise<LinkStatus>;
  /**
   * Lists the topics that any cluster link of this cluster has copied. Topics that a link has not begun to copy (states "waiting" and
   * "conflict") are left out.
   */
  listLinkedTopics(): Promise<readonly string[]>;
  /**
   * Makes the link resume copying a consumer group's offsets, after those offsets were written back to the source cluster. Rejects with a
   * Trouble.
   */
  followGroup(group: string): Promise<void>;
}

export const isSwitched = ({ state }: LinkedTopicStatus): boolean => state === "promoted" || state === "failed-over";
export const isLinked = ({ state }: LinkedTopicStatus): boolean => state !== "waiting" && state !== "conflict";

/**
 * Returns a consumer group's state for one topic of a cluster link. "copying" means that the link still copies the group's offsets, and
 * "moved" that the group now consumes the topic in this cluster. Returns undefined if the link has not copied the group's offsets of that
 * topic.
 */
export function findGroupState(status: LinkedGroupStatus | undefined, topic: string): LinkedGroupStatus["state"] | undefined {
  if (status?.movedTopics === undefined) return status?.state;
  return status.movedTopics.includes(topic) ? "moved" : status.copiedTopics?.includes(topic) ? "copying" : undefined;
}

export function refusal(code: string, message: string, remedy: string): Trouble {
  return nonRetryable(code, escapeControls(message), escapeControls(remedy));
}

export function noTopicMatches(link: string, patterns: readonly string[]): Trouble {
  return refusal("link-no-match", `link ${link} has no topic that matches ${patterns.join(" or ")}`, "`weir link status` shows its topics");
}

/**
 * Reads the cluster link's status. It rejects with a Trouble if the client for the source is connected to another cluster than the one that
 * the link copies.
 */
export async function readCheckedStatus({ views, readStatus }: LinkClusters): Promise<LinkStatus> {
  const status = await readStatus();
  const clusterId = await views.source.readClusterId();
  if (clusterId === status.sourceClusterId) return status;
  const message = `the source's address leads to cluster ${clusterId}, but link ${status.name} copies cluster ${status.sourceClusterId}`;
  throw refusal("wrong-source", message, "name the source in bootstrap.servers of --from-config");
}

export function choosesTopic({ topicPatterns, excludePatterns, tenant }: LinkStatus, topic: string): boolean {
  return isChosen({ topics: topicPatterns, excludes: excludePatterns, tenant }, topic);
}

/** Returns a finding for each ordinary topic of this cluster that matches the link's patterns, but does not exist at the source. */
export async function findOwnTopics(clusters: LinkClusters, status: LinkStatus, patterns: readonly string[]): Promise<Finding[]> {
  const isOfOthers = (topic: string): boolean => status.otherTenants?.some((tenant) => topic.startsWith(`${tenant}.`)) === true;
  // This cluster's topics are listed before the source's. In the other order, a topic that is created at the source and copied between the
  // two listings would seem to exist only here.
  const here = (await clusters.views.copy.listTopics()).filter(
    (topic) => choosesTopic(status, topic) && !isOfOthers(topic) && matchesAny(patterns, topic),
  );
  const known = new Set([...(await clusters.views.source.listTopics()), ...(await clusters.listLinkedTopics())]);
  const message = "only this cluster has the topic, so the source lacks its records";
  return here.filter((topic) => !known.has(topic)).map((topic) => ({ code: "topic-only-here", topic, message }));
}
