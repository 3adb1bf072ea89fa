/**
 * Failover of a cluster link: turns its copied topics into ordinary, writable ones without contacting the source cluster. Each partition
 * leader then aborts the open transactions, and skips 2^32 offsets, so that new records do not reuse offsets of the source.
 */
import { keepTrouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import { LINKS, type Link } from "../../metadata/links/link-maps.ts";
import { isCopy } from "../../metadata/topics/copied-topics.ts";
import type { TopicResult } from "../../protocol/links/link-call.ts";
import { type AdminParts, chooseTopics, edit, findStarts, listTopics, reportCopies } from "./admin-parts.ts";
import { sumProgress } from "./link-status.ts";

/** How long a promotion or failover waits for the topics' consumer groups to be switched over to this cluster. */
const GROUPS_WAIT_MS = 3_000;

export async function failOver(parts: AdminParts, link: Link, patterns: readonly string[], acceptsLoss: boolean): Promise<TopicResult[]> {
  const { metadata, clock } = parts;
  const copies = await reportCopies(parts, link);
  const chosen = chooseTopics(link, listTopics(metadata.image, link), patterns);
  const results = chosen.map(({ name: topic, topicId, partitionCount, entry }): TopicResult => {
    if (!isCopy(entry)) return { topic, outcome: "unchanged" };
    const { lagSeconds, lagRecords } = sumProgress(copies.get(topicId) ?? [], partitionCount);
    return { topic, outcome: acceptsLoss ? "done" : "planned", lossSeconds: lagSeconds, lostRecords: lagRecords };
  });
  if (!acceptsLoss) return results;
  const edits = chosen.flatMap((topic) => {
    const { topicId, entry } = topic;
    const set = { state: "failed-over", ...findStarts(metadata.image, topic, copies.get(topicId) ?? []) } as const;
    return isCopy(entry) ? [{ topicId, revision: entry.revision, set }] : [];
  });
  if (edits.length > 0) await edit(parts, { op: "change-topics", edits, nowMs: clock.latestWallMs() });
  await moveGroups(parts, link, undefined, []);
  return results;
}

/**
 * Switches consumer groups over to this cluster after their topics were promoted or failed over. A failure here is only logged, and the
 * topics stay promoted or failed over. Running the `weir link` command again retries the groups.
 */
export async function moveGroups(
  { ports, metadata, clock, logger }: AdminParts,
  link: Link,
  source: KafkaClient | undefined,
  promoted: readonly string[],
): Promise<void> {
  const moving = ports.switchedGroups
    .afterSwitch(LINKS.get(metadata.image, link.name) ?? link, source, promoted)
    .catch((error: unknown) => {
      const { code, message } = keepTrouble(error);
      logger.warn("link.problem", `a cluster link could not move the consumer groups: ${message}`, { link: link.name, code });
    });
  await withDeadline(clock, GROUPS_WAIT_MS, moving);
}
