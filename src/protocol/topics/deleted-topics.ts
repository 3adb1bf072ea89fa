/** What Weir adds to Kafka's protocol for `weir topic undelete`. The undeletion itself is a CreateTopics (`config/fork-settings.ts`). */
import { EMPTY, json, ownCall, ownField } from "../own-tags.ts";

/** The latest expiry date of a deleted topic. It stands for a topic that never expires. */
export const NEVER_EXPIRES_MS = Date.UTC(9999, 0);

export interface DeletedTopic {
  readonly name: string;
  /** The id that the topic had before its deletion. */
  readonly topicId: string;
  /**
   * Why the records are kept: "deletion" for a deleted topic, or "retention" for a copy of a topic from before its retention was shortened.
   */
  readonly cause: string;
  readonly partitions: number;
  /** The size of the topic's record batches, before Weir's compression. */
  readonly sizeBytes: number;
  readonly deletedAtMs: number;
  readonly expiresAtMs: number;
  /** Whether the topic's Iceberg table may have rows that cannot be rebuilt from its records. Both then stay until `weir table drop`. */
  readonly holdsTableRows?: boolean;
  /** Whether the topic was created automatically after an earlier one of its name was deleted. */
  readonly isRecreated?: boolean;
}

export interface DeletedTopics {
  /** How long a topic that is deleted now can be undeleted. It is 0 if topics cannot be undeleted. */
  readonly undeleteMs: number;
  /** Why `undeleteMs` is 0, as a sentence with its remedy. */
  readonly obstacle: string | null;
  /** Why a deleted topic may be lost before `undeleteMs` has passed, as a sentence. Only a broker with `--memory` sends it. */
  readonly limit?: string;
  /** The deleted topics that the client may describe, newest first. */
  readonly topics: readonly DeletedTopic[];
}

/**
 * Explains why a topic that the user wants to undelete is not among the deleted topics. If the cluster keeps no deleted topics at all,
 * `obstacle` says why, and is the whole result. Otherwise the result is `limit` (why deleted topics may be lost early) followed by `advice`
 * (where to look).
 */
export function explainMissingTopic(obstacle: string | null | undefined, limit: string | undefined, advice: string): string {
  return obstacle ?? (limit === undefined ? advice : `${limit} ${advice}`);
}

export const DELETED_TOPICS_CALL = ownCall(10_120, EMPTY, json<DeletedTopics>());

/**
 * A tagged field of DeleteTopics that deletes permanently, so that nothing can be undeleted. A name or an id in the request may then be
 * that of an already deleted topic. A server that ignores the tag has no undeletion anyway.
 */
export const PURGE = ownField(10_121, EMPTY);

/**
 * A tagged field of DeleteRecords. With it, records are also deleted from a topic with `cleanup.policy=compact`. A server that ignores the
 * tag rejects such a topic.
 */
export const EVEN_COMPACTED = ownField(10_188, EMPTY);
