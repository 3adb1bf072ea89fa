/**
 * The errors with which a cluster link stops copying a topic, because the source has deleted, truncated or compacted it. See also
 * `partition/copies/`.
 */
import type { LinkedTopic, LinkStop } from "../../metadata/topics/copied-topics.ts";
import type { CopiedPartition } from "./copied-partition.ts";

type CopiedTopic = Pick<CopiedPartition, "entry" | "topic">;

/** The code of the problem that a cluster link reports when its source cluster does not know a partition. */
export const MISSING_AT_SOURCE = "source-topic-missing";
const DELETED_AT_SOURCE = "source-deleted";

export function deletedAtSource(link: string, topic: string): LinkStop {
  const keep = `weir link failover ${link} --topic ${topic} --accept-data-loss`;
  const remedy = `Delete the copy with \`weir topic delete ${topic}\`, or make it an ordinary topic with \`${keep}\`.`;
  return { code: DELETED_AT_SOURCE, message: `The topic ${topic} was deleted at the source.`, remedy };
}

/**
 * Whether a cluster link has stopped copying the topic because it was deleted at the source. Such a topic does not count towards the link's
 * lag, because a failover cannot lose any of its records.
 */
export function isDeletedAtSource({ stop }: LinkedTopic): boolean {
  return stop?.code === DELETED_AT_SOURCE;
}

function stop({ entry, topic }: CopiedTopic, code: string, message: string): LinkStop {
  return { code, message, remedy: `Run \`weir link resync ${entry.link} --topic ${topic}\`.` };
}

export function truncated(copy: CopiedPartition, sourceEndOffset: number | undefined): LinkStop {
  const from = sourceEndOffset === undefined ? "" : ` from offset ${sourceEndOffset} on`;
  const message = `The source no longer has the copied records of ${copy.name}${from}. It was truncated, or created again.`;
  return stop(copy, "source-truncated", message);
}

export function recreated(copy: CopiedTopic): LinkStop {
  return stop(copy, "source-recreated", `The topic ${copy.topic} was deleted and created again at the source.`);
}

export function compactedAway(copy: CopiedPartition, retentionMs: number): LinkStop {
  const cause = `The copy of ${copy.name} was behind for longer than delete.retention.ms (${retentionMs}).`;
  return stop(copy, "source-compacted", `${cause} The source may have removed tombstones or markers that were not copied.`);
}

export function markersLost(copy: CopiedPartition): LinkStop {
  const message = `The source has removed records of several transactions that are open in the copy of ${copy.name}. They cannot be ended here.`;
  return stop(copy, "source-markers-lost", message);
}
