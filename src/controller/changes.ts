/**
 * The metadata changes that brokers request from the controller, and its responses.
 * A request carries its broker's epoch and a sequence number. The metadata log keeps the response to each broker's last request (record
 * `change-outcome`). So a retried request gets the same response, even from a new controller.
 *
 * A stored response has a version (u8, always 1) and a count (varint). Each change then has a kind byte and a body:
 *
 * | kind | outcome      | body                                               |
 * |------|--------------|----------------------------------------------------|
 * | 1    | done         |                                                    |
 * | 2    | topic        | index in TOPIC_OUTCOMES (u8), message (string)     |
 * | 3    | ranges       | count (varint), then an "accepted" flag for each   |
 * | 4    | producer-ids | firstId (varint), count (varint)                   |
 * | 5    | refused      | code (string), message (string)                    |
 * | 6    | config       | index in CONFIG_OUTCOMES (u8), also for features   |
 */

import type { Mark } from "../metadata/balance/marks.ts";
import { ByteReader, ByteWriter, DamagedBytes } from "../metadata/byte-codec.ts";
import { describeFormatNeed, type FormatFeature, type FormatSource } from "../metadata/cluster-format.ts";
import type {
  ConfigChange,
  ConfigOutcome,
  FeatureUpdate,
  LogStart,
  NewTopic,
  TopicGrowth,
  TopicOutcome,
  TopicRetention,
} from "../metadata/cluster-metadata.ts";
import type { BrokerState } from "../metadata/entities.ts";
import { readList } from "../metadata/layout.ts";
import type { LinkEdit } from "../metadata/links/link-edits.ts";
import type { EndedEpoch } from "../metadata/maps/ended-epochs.ts";
import type { PageMember } from "../metadata/pages/page-members.ts";
import type { Listener, MemberInfo, StoredWalPosition } from "../metadata/record-parts.ts";
import { type RecordBodies, UnknownRecord } from "../metadata/records.ts";
import type { SweepNote } from "../metadata/takeovers/sweep-notes.ts";
import type { Accusation, RecoveringBroker } from "../metadata/takeovers/takeover-state.ts";
import type { CommitRange, RangeCompaction, Replacement } from "../storage/ports.ts";
import type { StreamId } from "../storage/types.ts";
import type { SideListing } from "../storage/wal/sides/wal-side.ts";

/** Describes the other broker that keeps a node id from registering, in a cluster that allows only one broker. */
export interface Occupation {
  readonly by: BrokerState;
  /** If the other broker has stopped, these are the topics in which it still has partitions. This is undefined while it runs. */
  readonly topicNames: readonly string[] | undefined;
}

export interface BrokerRegistration {
  readonly nodeId: number;
  /** True if the broker chose its node id itself (`node-id.ts`). The response is then "taken" if a broker with another WAL has that id. */
  readonly isNodeIdChosen?: boolean;
  /**
   * Set by a recovery process to the epoch that the broker had when it was found dead. If the broker has registered again since, the
   * response is "changed" and nobody is fenced. The value is not stored in the metadata log.
   */
  readonly expectedEpoch?: number | undefined;
  /** A random id of this process. The controller recognizes a retried registration by it, after the first response was lost. */
  readonly incarnation: string;
  readonly walId: string;
  readonly rack: string | undefined;
  readonly listeners: readonly Listener[];
  /** How other brokers reach this process and its WAL. It is written as a record of its own from cluster format 2 on. */
  readonly member: MemberInfo;
  /** Where a new WAL has its first remote replica. */
  readonly side?: SideListing | undefined;
  /** Set by a process that recovers a failed broker's WAL, if that WAL has a remote replica. `expectedEpoch` must be set too. */
  readonly takeover?: TakeoverClaim | undefined;
  /** The broker that started this failover, and how long ago it last heard from the failed broker. Only the cluster's events use this. */
  readonly witness?: { readonly nodeId: number; readonly silentMs: number } | undefined;
}

/** The replica from which a failover reads the WAL. "none" means that the WAL was never opened, or that no partition depends on it. */
export type TakeoverSource = { readonly kind: "device" } | { readonly kind: "none" } | { readonly kind: "side"; readonly number: number };

/**
 * What a failover is based on. The controller rejects it with "changed" if the broker has switched to another WAL replica by then, or has
 * shown a sign of life in the metadata log.
 */
export interface TakeoverClaim {
  readonly source: TakeoverSource;
  /** The metadata log entry that asked the broker for a sign of life. It is undefined if the broker is known to have stopped. */
  readonly suspicionSlot: number | undefined;
  readonly recoveringBroker: RecoveringBroker | undefined;
}

/** A partition that its leader wants to reassign to another broker. */
export interface HandedPartition extends StreamId {
  readonly leaderEpoch: number;
  /** The partition's last offset + 1. All records below it must be uploaded and committed, so that none is only in a WAL. */
  readonly endOffset: number;
  /** The partition's load in bytes a second. The controller uses it to choose the new leader. */
  readonly work?: number | undefined;
}

/**
 * Who has requested the move of a partition. The times are by the wall clock of the current leader. After an operator's move, the balancer
 * leaves the partition alone until `pinUntilMs`.
 * "renewal" keeps the leader, and only raises the leader epoch. It needs cluster format 8.
 */
export type MoveCause =
  | { readonly kind: "renewal" }
  | { readonly kind: "operator"; readonly pinUntilMs: number }
  | { readonly kind: "balancer"; readonly nowMs: number };

export type UncleanedRelease = RecordBodies["uncleaned-released"];

/** A metadata page, which is an object that lists older objects, after its upload. `hash` is the hash of that list. */
export interface WrittenPage {
  readonly objectKey: string;
  readonly sizeBytes: number;
  readonly hash: string;
}

/** Consecutive offset ranges of one partition. The partition may belong to a deleted topic that is kept for `weir topic undelete`. */
export interface PagedRun {
  readonly stream: StreamId;
  readonly baseOffset: number;
  readonly endOffset: number;
}

/**
 * A past broker epoch whose uncommitted objects were deleted. Each uploading process puts a part of its WAL id into its object keys.
 * `walParts` has those parts for the processes of this epoch that had already stopped when the deletion began.
 */
export interface SweptEpoch {
  readonly epoch: EndedEpoch;
  readonly walParts: readonly string[];
}

/**
 * Reports the retention that a topic now uses. If it is shorter than the recorded one, the controller first clones the topic, so that `weir
 * topic undelete` can bring its records back. `fork` has the clone's id and time. Without it, a shorter retention is not recorded.
 */
export interface RetentionNote {
  readonly topicId: string;
  readonly retention: TopicRetention;
  readonly fork: { readonly topicId: string; readonly hiddenAtMs: number } | undefined;
}

/** The reconstructed contents of a metadata page (an object that lists older objects) that is missing or damaged. */
export interface PageRepair {
  readonly objectKey: string;
  /** Any partition that has records in the objects that the lost page lists. It is undefined if no partition uses them any more. */
  readonly stream: StreamId | undefined;
  readonly baseOffset: number;
  /**
   * A metadata page is an object that lists older objects, which may be pages too. These are the pages that lead to the damaged one,
   * outermost first. They are loaded before the repair.
   */
  readonly path: readonly { readonly objectKey: string; readonly members: readonly PageMember[] }[];
  readonly members: readonly PageMember[];
}

export type Change =
  | { readonly kind: "create-topic"; readonly topicId: string; readonly topic: NewTopic; readonly retention?: TopicRetention | undefined }
  /** Deletes a topic. With `hiddenAtMs`, its data is kept as a hidden clone for `weir topic undelete`. */
  | { readonly kind: "delete-topic"; readonly topicId: string; readonly hiddenAtMs?: number | undefined }
  /** Finally deletes topics that were kept for `weir topic undelete`. The outcome is "done". */
  | { readonly kind: "remove-hidden"; readonly topicIds: readonly string[] }
  /**
   * Records the retention that topics now use. A topic whose retention got shorter is first cloned for `weir topic undelete`. The outcome
   * is "done".
   */
  | { readonly kind: "note-retentions"; readonly notes: readonly RetentionNote[] }
  | { readonly kind: "create-partitions"; readonly growth: TopicGrowth }
  | {
      readonly kind: "commit-object";
      readonly objectKey: string;
      readonly sizeBytes: number;
      readonly walId: string;
      readonly walCommitted: StoredWalPosition;
      readonly ranges: readonly CommitRange[];
    }
  /**
   * Commits an object with rewritten data, which replaces offset ranges of other objects. The outcome says for each range whether it was
   * accepted. A range is accepted if the metadata still has its offsets in the objects that the rewrite has read. If none is accepted, the
   * new object is marked for deletion.
   */
  | {
      readonly kind: "replace-ranges";
      readonly objectKey: string;
      readonly sizeBytes: number;
      readonly walId: string;
      readonly replacedAtMs: number;
      readonly replacements: readonly Replacement[];
      /** Set if log compaction has written the object. The field is sent between brokers, so renaming it would break rolling upgrades. */
      readonly cleaning?: RangeCompaction | undefined;
    }
  /**
   * Replaces the metadata of a partition's consecutive offset ranges by a reference to one object that lists them (a page). The same is
   * done in every clone of the topic that shares them. The outcome is "done". After a rejection with "page-refused", that object is marked
   * for deletion.
   */
  | ({ readonly kind: "page-out" } & WrittenPage & PagedRun)
  /** Replaces the in-memory metadata of rewritten objects that wait for their deletion by one object that lists them (a page). */
  | ({ readonly kind: "page-replaced"; readonly memberKeys: readonly string[] } & WrittenPage)
  /**
   * Loads the metadata of older objects back into memory from the object that lists them (a page). `stream` is any partition that has
   * records in those objects, or undefined if no partition uses them any more. The outcome is "done".
   */
  | { readonly kind: "page-in"; readonly objectKey: string; readonly stream: StreamId | undefined; readonly members: readonly PageMember[] }
  /** Reports that all of the sender's object keys numbered below `count` are committed or marked for deletion. The outcome is "done". */
  | { readonly kind: "settle"; readonly count: number }
  /** Removes the bookkeeping of past broker epochs, after the last deletion of their uncommitted objects. The outcome is "done". */
  | { readonly kind: "forget-epochs"; readonly swept: readonly SweptEpoch[] }
  /**
   * Releases the original data that was kept to undo log compaction, so that its objects can be deleted. Data that is already released is
   * skipped. The outcome is "done".
   */
  | { readonly kind: "release-uncleaned"; readonly releases: readonly UncleanedRelease[] }
  | { readonly kind: "write-off-object"; readonly objectKey: string; readonly walId: string }
  | { readonly kind: "remove-objects"; readonly objectKeys: readonly string[] }
  | { readonly kind: "advance-log-starts"; readonly starts: readonly LogStart[] }
  | { readonly kind: "alter-configs"; readonly change: ConfigChange }
  | { readonly kind: "update-features"; readonly updates: readonly FeatureUpdate[] }
  /** Raises the cluster format. The outcome is "config", with "old-release" if a running broker cannot read that format. */
  | { readonly kind: "raise-format"; readonly level: number }
  | { readonly kind: "take-producer-ids"; readonly count: number }
  /** Changes a cluster link. If the edit creates a topic, `retention` is that topic's retention. The outcome is "done". */
  | { readonly kind: "edit-links"; readonly edit: LinkEdit; readonly retention?: TopicRetention | undefined }
  | { readonly kind: "open-wal"; readonly walId: string; readonly walEpoch: number; readonly sealedLsn: number }
  /**
   * Reassigns partitions. The sender states that it has stopped their writes, and has committed all their records.
   * The outcome is "ranges". A partition is accepted if it uses the sender's WAL, its leader epoch and committed end offset are as stated,
   * and a running broker can take it. That broker is `toNodeId`, or else the controller chooses one for each partition.
   */
  | {
      readonly kind: "hand-over";
      readonly partitions: readonly HandedPartition[];
      readonly toNodeId: number | undefined;
      readonly cause?: MoveCause | undefined;
    }
  /** Keeps the balancer from moving these partitions until the wall time `untilMs`, if the sender leads them. The outcome is "done". */
  | { readonly kind: "pin"; readonly partitions: readonly StreamId[]; readonly untilMs: number }
  /**
   * Sets or removes a mark, such as "leaving" or "slow", on a broker. The mark expires at the wall time `untilMs`, if that is given
   * (`metadata/balance/marks.ts`). The outcome is "done".
   */
  | {
      readonly kind: "mark";
      readonly nodeId: number;
      readonly brokerEpoch: number;
      readonly mark: Mark;
      readonly isSet: boolean;
      readonly untilMs?: number | undefined;
    }
  /**
   * Gives up a lost WAL of the sender. Its partitions use the sender's current WAL from now on, under the next leader epoch.
   * The sender must make sure that no lost offset is assigned again. The outcome is "done".
   */
  | { readonly kind: "abandon-wal"; readonly walId: string }
  /** Switches the sender's WAL to a new remote replica. The sender has copied every acknowledged commit to it. The outcome is "done". */
  | { readonly kind: "set-side"; readonly side: SideListing }
  /**
   * Asks that broker for a sign of life (a suspicion), unless it is already suspected. `reachedCount` is how many brokers the sender can
   * reach, including itself. The outcome is "done".
   */
  | { readonly kind: "suspect"; readonly nodeId: number; readonly brokerEpoch: number; readonly reachedCount: number }
  /** Shows that the sender is alive, which ends the suspicion that it has failed. The outcome is "done". */
  | { readonly kind: "alive" }
  /**
   * Spreads the partitions of a broker that has stopped with an empty WAL over the running brokers, and unregisters the stopped one.
   * The outcome is "done".
   */
  | { readonly kind: "adopt"; readonly nodeId: number }
  /** Records that the sender has deleted the objects of that WAL's obsolete replicas. The outcome is "done". */
  | { readonly kind: "note-sweep"; readonly walId: string; readonly note: SweepNote }
  /**
   * Removes a fully uploaded WAL and its stopped broker from the metadata. The WAL's objects must have been deleted twice, because a late
   * PUT can create one again. The outcome is "done".
   */
  | { readonly kind: "remove-wal"; readonly walId: string }
  /** Unregisters the sender, as its last change. It is rejected while a partition depends on the sender's WAL. The outcome is "done". */
  | { readonly kind: "leave"; readonly reason: LeaveReason }
  /**
   * Removes a broker that has left from the metadata, with the record of its failure. It is rejected while the broker leads partitions.
   * The outcome is "done".
   */
  | { readonly kind: "remove-broker"; readonly nodeId: number };

/** Why a broker has left. With "drained" it shut down by itself. With "evacuated" it was dead, and another process recovered its WAL. */
export type LeaveReason = "drained" | "evacuated";

export type TopicOutcomeKind = TopicOutcome["kind"];

export type ChangeOutcome =
  | { readonly kind: "done" }
  | { readonly kind: "topic"; readonly outcome: TopicOutcomeKind; readonly message: string }
  | { readonly kind: "ranges"; readonly accepted: readonly boolean[] }
  | { readonly kind: "producer-ids"; readonly firstId: number; readonly count: number }
  /** The result of changing settings or feature levels. Both are compare-and-set operations, so both can end in a conflict. */
  | { readonly kind: "config"; readonly outcome: ConfigOutcome }
  /** The change contradicts the metadata log and was not made. The sender's metadata was out of date, or there is a bug. */
  | { readonly kind: "refused"; readonly code: string; readonly message: string };

export type Request =
  | { readonly kind: "register"; readonly registration: BrokerRegistration }
  /**
   * The last request of a broker that stops. `isWalEmpty` says that all its records are uploaded and committed, so that it may restart with
   * another WAL.
   */
  | { readonly kind: "sign-off"; readonly nodeId: number; readonly brokerEpoch: number; readonly isWalEmpty: boolean }
  /**
   * Asks a broker for a sign of life, like the change "suspect". This form is for an unregistered process, such as a recovery command,
   * which writes the metadata log entry itself.
   */
  | { readonly kind: "suspect"; readonly accusation: Accusation }
  /**
   * Replaces lost metadata pages (objects that list older objects) by reconstructed lists. The sender is not a registered broker, and
   * writes the log entry itself. Each repair has its own outcome.
   */
  | { readonly kind: "repair-pages"; readonly repairs: readonly PageRepair[] }
  | {
      readonly kind: "changes";
      readonly nodeId: number;
      readonly brokerEpoch: number;
      /** The number of the request, from 1 in each broker epoch. A broker has only one request in flight. */
      readonly sequence: number;
      readonly changes: readonly Change[];
    };

export type Answer = Verdict & {
  /** The metadata log entry as of which the response is true. The sender may not have applied that entry yet. */
  readonly slot: number;
};

export type Verdict =
  | { readonly kind: "registered"; readonly brokerEpoch: number }
  /** The cluster allows only one broker, and another broker uses it. */
  | { readonly kind: "occupied"; readonly occupation: Occupation }
  /** The registration is rejected, because `broker` may run an old release that could not read what it would write. */
  | { readonly kind: "old-release"; readonly broker: BrokerState }
  | { readonly kind: "taken" }
  | { readonly kind: "changed" }
  /** The node id cannot get a new WAL yet, because its former WAL has a remote replica that must be recovered first. */
  | { readonly kind: "unretired" }
  | { readonly kind: "signed-off" }
  /** The request is a late duplicate of an earlier one. Nothing was changed, and nobody waits for this response. */
  | { readonly kind: "stale" }
  | { readonly kind: "outcomes"; readonly outcomes: readonly ChangeOutcome[] }
  /** The sender is fenced, because another process has registered with its node id, or because its WAL belongs to another broker. */
  | { readonly kind: "fenced"; readonly message: string };

export function refused(code: string, message: string): ChangeOutcome {
  return { kind: "refused", code, message };
}

const OUTCOMES_VERSION = 1;
const KIND = { done: 1, topic: 2, ranges: 3, producerIds: 4, refused: 5, config: 6 } as const;
/** The metadata log stores an outcome as its index in this list, so new outcomes must be added at the end. */
const TOPIC_OUTCOMES: readonly TopicOutcomeKind[] = [
  "done",
  "exists",
  "unknown-topic",
  "invalid-partitions",
  "limit-exceeded",
  "invalid-fork",
];

const CONFIG_OUTCOMES: readonly ConfigOutcome[] = ["done", "unknown-topic", "conflict", "old-release"];

/** The bytes that one partition adds to a metadata record at worst, which is when its leader differs from the previous partition's. */
const PLACEMENT_BYTES = 48;

/** Returns an upper estimate of the bytes that a change adds to the metadata log. It limits the size of requests and log entries. */
export function estimateBytes(change: Change): number {
  switch (change.kind) {
    case "create-topic": {
      let bytes = 256 + 3 * change.topic.name.length + PLACEMENT_BYTES * (change.topic.owners?.length ?? 0);
      for (const [name, value] of change.topic.configs) bytes += 8 + 3 * (name.length + value.length);
      bytes += 8 * (change.topic.fork?.endOffsets.length ?? 0);
      return bytes + estimateAssignmentBytes(change.topic.assignments);
    }
    case "remove-hidden":
      return 64 + 24 * change.topicIds.length;
    case "note-retentions":
      return 64 + 256 * change.notes.length;
    case "create-partitions":
      return 192 + PLACEMENT_BYTES * (change.growth.owners?.length ?? 0) + estimateAssignmentBytes(change.growth.assignments);
    case "commit-object":
      return 256 + 3 * change.objectKey.length + 80 * change.ranges.length;
    case "replace-ranges":
      return 256 + 3 * change.objectKey.length + 80 * change.replacements.length;
    case "remove-objects":
      return change.objectKeys.reduce((sum, key) => sum + key.length + 4, 64);
    case "page-out":
      return 384;
    case "page-replaced":
      return change.memberKeys.reduce((sum, key) => sum + key.length + 4, 384);
    case "page-in":
      return 256 + 192 * change.members.length;
    case "forget-epochs":
      return 192 * change.swept.length;
    case "release-uncleaned":
      return 64 + 32 * change.releases.length;
    case "advance-log-starts":
      return 64 + 80 * change.starts.length;
    case "alter-configs":
      return change.change.sets.reduce((sum, { name, value }) => sum + 96 + 3 * (name.length + (value?.length ?? 0)), 192);
    case "update-features":
      return change.updates.reduce((sum, { name }) => sum + 16 + 3 * name.length, 64);
    case "hand-over":
      return 64 + (change.cause?.kind === "operator" ? 160 : 100) * change.partitions.length;
    case "edit-links":
      return estimateLinkBytes(change.edit);
    case "pin":
      return 64 + 64 * change.partitions.length;
    case "write-off-object":
      return 128 + change.objectKey.length;
    default:
      return 192;
  }
}

function estimateLinkBytes(edit: LinkEdit): number {
  if (edit.op === "change-topics") return edit.edits.reduce((sum, { set }) => sum + 1_024 + 17 * (set.endOffsets?.length ?? 0), 1_024);
  if (edit.op !== "add-topic") return 4_096;
  const { topicId, topic } = edit;
  return 512 + estimateBytes({ kind: "create-topic", topicId, topic }) + 2 * PLACEMENT_BYTES * topic.partitionCount;
}

function estimateAssignmentBytes(lists: readonly (readonly number[])[] = []): number {
  return lists.reduce((sum, list) => sum + 48 + 11 * list.length, 0);
}

export function encodeOutcomes(outcomes: readonly ChangeOutcome[]): Uint8Array {
  const writer = new ByteWriter(64);
  writer.u8(OUTCOMES_VERSION);
  writer.varint(outcomes.length);
  for (const outcome of outcomes) encodeOutcome(writer, outcome);
  return writer.finish();
}

/** Decodes a response that is stored in the metadata log. Throws DamagedBytes, or UnknownRecord for an unknown version. */
export function decodeOutcomes(bytes: Uint8Array): ChangeOutcome[] {
  const reader = new ByteReader(bytes);
  const version = reader.u8();
  if (version !== OUTCOMES_VERSION) throw new UnknownRecord(`outcomes in version ${version}`);
  const outcomes = readList(reader, 1, decodeOutcome);
  reader.expectEnd();
  return outcomes;
}

function encodeOutcome(writer: ByteWriter, outcome: ChangeOutcome): void {
  switch (outcome.kind) {
    case "done":
      writer.u8(KIND.done);
      return;
    case "topic":
      writer.u8(KIND.topic);
      writer.u8(TOPIC_OUTCOMES.indexOf(outcome.outcome));
      writer.string(outcome.message);
      return;
    case "ranges":
      writer.u8(KIND.ranges);
      writer.varint(outcome.accepted.length);
      for (const accepted of outcome.accepted) writer.boolean(accepted);
      return;
    case "producer-ids":
      writer.u8(KIND.producerIds);
      writer.varint(outcome.firstId);
      writer.varint(outcome.count);
      return;
    case "config":
      writer.u8(KIND.config);
      writer.u8(CONFIG_OUTCOMES.indexOf(outcome.outcome));
      return;
    case "refused":
      writer.u8(KIND.refused);
      writer.string(outcome.code);
      writer.string(outcome.message);
      return;
  }
}

function decodeOutcome(reader: ByteReader): ChangeOutcome {
  const kind = reader.u8();
  switch (kind) {
    case KIND.done:
      return { kind: "done" };
    case KIND.topic: {
      const outcome = TOPIC_OUTCOMES[reader.u8()];
      if (outcome === undefined) throw new DamagedBytes("topic outcome");
      return { kind: "topic", outcome, message: reader.string() };
    }
    case KIND.ranges:
      return { kind: "ranges", accepted: readList(reader, 1, () => reader.boolean()) };
    case KIND.producerIds:
      return { kind: "producer-ids", firstId: reader.varint(), count: reader.varint() };
    case KIND.config: {
      const outcome = CONFIG_OUTCOMES[reader.u8()];
      if (outcome === undefined) throw new DamagedBytes("config outcome");
      return { kind: "config", outcome };
    }
    case KIND.refused:
      return { kind: "refused", code: reader.string(), message: reader.string() };
    default:
      throw new DamagedBytes(`outcome kind ${kind}`);
  }
}

export function refusedByFormat({ formatLevel }: FormatSource, feature: FormatFeature, subject: string): ChangeOutcome {
  return refused("cluster-format-old", `The cluster has format ${formatLevel}. ${describeFormatNeed(feature, subject)}`);
}
