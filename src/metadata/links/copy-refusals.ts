/**
 * The error messages for client operations that are rejected while a cluster link copies the topic from another cluster. They advise
 * promoting the topic, which stops the copying and makes it writable.
 */
import type { TopicView } from "../cluster-metadata.ts";
import type { ConfigSource } from "../maps/metadata-map.ts";
import { findTenantOfName } from "../maps/tenants.ts";
import { findCopy } from "../topics/copied-topics.ts";

const REMEDIES = {
  grow: "Add the partitions at the source, or promote the topic first.",
  delete: "Promote the topic first, or exclude it with `weir link update`.",
} as const;

export type CopyOperation = keyof typeof REMEDIES;

/**
 * Returns whether a message about the topic may name its cluster link or the link's source cluster. For a tenant's topic it must not,
 * because only operators are meant to see cluster links.
 */
export function mayNameLink(source: ConfigSource, topic: string): boolean {
  return findTenantOfName(source, topic) === undefined;
}

/**
 * Returns the words with which an error message about a topic refers to the cluster link that copies it: "the link NAME", or just "a link"
 * if the topic belongs to a tenant.
 */
export function nameLink(source: ConfigSource, topic: string, link: string): string {
  return mayNameLink(source, topic) ? `the link ${link}` : "a link";
}

/** Returns an error message if the operation is not allowed because a cluster link copies the topic. Returns undefined otherwise. */
export function findCopyRefusal(
  source: ConfigSource,
  topic: Pick<TopicView, "name" | "topicId">,
  operation: CopyOperation,
): string | undefined {
  const copy = findCopy(source, topic.topicId);
  if (copy === undefined || (operation === "delete" && copy.state === "stopped")) return undefined;
  return `The topic ${topic.name} is a copy that ${nameLink(source, topic.name, copy.link)} writes. ${REMEDIES[operation]}`;
}
