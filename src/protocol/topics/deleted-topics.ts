/** What Weir adds to Kafka's protocol for `weir topic undelete`. The undeletion itself is a CreateTopics (`config/fork-settings.ts`). */
import { EMPTY, json, ownCall, ownField } from "../own-tags.ts";

export interface DeletedTopic {
  readonly name: string;
  /** The id that the topic had before its deletion. */
  readonly topicId: string;
  /** "deletion", or "retention" for a copy from before a shorter retention. */
  readonly cause: string;
  readonly partitions: number;
  /** Before Weir's compression. */
  readonly sizeBytes: number;
  readonly deletedAtMs: number;
  readonly expiresAtMs: number;
  /** Whether the topic's table is kept with it, and may have rows whose records the topic no longer has. */
  readonly holdsTableRows?: boolean;
}

export interface DeletedTopics {
  /** How long a topic that is deleted now can be undeleted. 0: not at all. */
  readonly undeleteMs: number;
  /** Why that time is 0, as a sentence with its remedy. */
  readonly obstacle: string | null;
  /** Why a topic may be gone before that time, as a sentence. Only a broker with `--memory` has it. */
  readonly limit?: string;
  /** The deleted topics that the client may describe, newest first. */
  readonly topics: readonly DeletedTopic[];
}

/** Why a deleted topic is not among those that are kept. `advice` says where to look, and is left out if no topic is kept at all. */
export function explainMissingTopic(obstacle: string | null | undefined, limit: string | undefined, advice: string): string {
  return obstacle ?? (limit === undefined ? advice : `${limit} ${advice}`);
}

export const DELETED_TOPICS_CALL = ownCall(10_120, EMPTY, json<DeletedTopics>());

/**
 * A tagged field of DeleteTopics. With it, nothing is kept for an undeletion. A name also stands for the deleted topics of that name, and
 * an id may be that of a deleted topic. A server that ignores the tag keeps nothing anyway.
 */
export const PURGE = ownField(10_121, EMPTY);

/** In a DeleteRecords request: a topic that is only compacted loses its records too. A server that ignores the tag rejects such a topic. */
export const EVEN_COMPACTED = ownField(10_188, EMPTY);
