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
import type { ClusterImage } from "../metadata/image.ts";
import { readList } from "../metadata/layout.ts";
import type { LinkEdit } from "../metadata/links/link-edits.ts";
import type { HttpAddress } from "../metadata/maps/broker-notes.ts";
import type { EndedEpoch } from "../metadata/maps/ended-epochs.ts";
import type { PageMember } from "../metadata/pages/page-members.ts";
import type { Listener, MemberInfo, StoredWalPosition } from "../metadata/record-parts.ts";
import { type RecordBodies, UnknownRecord } from "../metadata/records.ts";
import type { SweepNote } from "../metadata/takeovers/sweep-notes.ts";
import type { Accusation, RecoveringBroker } from "../metadata/takeovers/takeover-state.ts";
import type { CommitRange, RangeCompaction, Replacement } from "../storage/ports.ts";
import type { StreamId } from "../storage/types.ts";
import type { SideListing } from "../storage/wal/sides/wal-side.ts";

/** Describes the broker that already uses a single-broker cluster. It explains why a second broker's registration is rejected. */
export interface Occupation {
  readonly by: BrokerState;
  /** The topics in which the existing broker (`by`) still has partitions after it has stopped. It is undefined while that broker runs. */
  readonly topicNames: readonly string[] | undefined;
}

export interface BrokerRegistration {
  readonly nodeId: number;
  /**
   * True if the broker chose its node id itself (`node-id.ts`). If a broker with a different WAL already has that id, the controller then
   * responds with "taken".
   */
  readonly isNodeIdChosen?: boolean;
  /**
   * A process that recovers a dead broker's WAL registers under that broker's node id, which fences the broker. It sets this field to the
   * broker epoch that it found dead. If the broker has registered again since, the controller rejects the request and fences nobody. The
   * value is not stored in the metadata log.
   */
  readonly expectedEpoch?: number | undefined;
  /** A random id of this process. The controller recognizes a retried registration by it, after the first response was lost. */
  readonly incarnation: string;
  readonly walId: string;
  readonly rack: string | undefined;
  readonly listeners: readonly Listener[];
  /** Tells other brokers how to reach the registering broker's process and its WAL. */
  readonly member: MemberInfo;
  /** If the broker registers with a new WAL, this says which other broker or which bucket will store the replica of that WAL. */
  readonly side?: SideListing | undefined;
  /**
   * The registering broker stores replicas of other brokers' WALs in regions of its device. This is the size of one region. It is undefined
   * if the broker stores no replicas.
   */
  readonly regionBytes?: number | undefined;
  /**
   * The address of the registering broker's HTTP listener. It is undefined if the process is not a broker, but registers in a failed
   * broker's name to recover its WAL. The failed broker's HTTP address then stays in the metadata.
   */
  readonly http?: HttpAddress | undefined;
  /**
   * Set if the registering process is not a broker, but wants to recover a failed broker's WAL that has a remote replica. `expectedEpoch`
   * must then be set too.
   */
  readonly takeover?: TakeoverClaim | undefined;
  /**
   * The broker that started this failover, and how long ago it last heard from the failed broker. `heardSlot` is the number of the newest
   * metadata log entry that it knew at that time. It is null if it never heard from the failed broker, and absent if it is not reported.
   * All this is used only to describe the failover in the cluster's event history.
   */
  readonly witness?: { readonly nodeId: number; readonly silentMs: number; readonly heardSlot?: number | null | undefined } | undefined;
}

/**
 * Says from where a failover reads the failed broker's WAL. "device" is that broker's own disk. "side" is the WAL's remote replica with the
 * given number. "none" means that nothing needs to be read, because the WAL was never opened or no partition uses it.
 */
export type TakeoverSource = { readonly kind: "device" } | { readonly kind: "none" } | { readonly kind: "side"; readonly number: number };

/**
 * What a process tells the controller when it asks for permission to recover a failed broker's WAL. It names the copy of the WAL that it
 * will read, and the evidence that the broker has failed. The controller rejects the request if the broker has meanwhile replaced its WAL's
 * replica, or has proved that it is alive.
 */
export interface TakeoverClaim {
  readonly source: TakeoverSource;
  /**
   * The number of the metadata log entry that reported the broker as unresponsive, and asked it to prove that it is alive. It is undefined
   * if the broker is known to have stopped.
   */
  readonly suspicionSlot: number | undefined;
  readonly recoveringBroker: RecoveringBroker | undefined;
}

/** A partition that its leader wants to reassign to another broker. */
export interface HandedPartition extends StreamId {
  readonly leaderEpoch: number;
  /**
   * The end offset of the partition's log at the old leader. All records below it must be uploaded and recorded in the metadata log, so
   * that none is only in a WAL.
   */
  readonly endOffset: number;
  /** The partition's load in bytes a second. The controller uses it to choose the new leader. */
  readonly work?: number | undefined;
}

/**
 * The reason for a request to change a partition's leader. Times are by the current leader's wall clock.
 * - "operator": An operator moves the partition. The automatic balancer must then leave it in place until `pinUntilMs`.
 * - "balancer": The automatic balancer moves the partition.
 */
export type MoveCause = { readonly kind: "operator"; readonly pinUntilMs: number } | { readonly kind: "balancer"; readonly nowMs: number };

export type UncleanedRelease = RecordBodies["uncleaned-released"];

/**
 * Describes an uploaded page, which lists data objects so that their metadata need not stay in memory. `hash` is a
 * checksum of the list.
 */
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
 * Reports that garbage collection has cleaned up after a past broker epoch. It has deleted the objects that were uploaded in that epoch but
 * never recorded in the metadata log. Several brokers can share an epoch, and each puts a fragment of its WAL id into its object keys.
 * `walParts` has the fragments of the brokers that had already stopped when the deletion began.
 */
export interface SweptEpoch {
  readonly epoch: EndedEpoch;
  readonly walParts: readonly string[];
}

/**
 * Tells the controller a topic's current retention settings. If the retention got shorter, the controller first makes a hidden clone of the
 * topic, so that `weir topic undelete` can restore the records that now expire. `fork` has the clone's id and creation time. Without
 * `fork`, the controller does not record a shorter retention.
 */
export interface RetentionNote {
  readonly topicId: string;
  readonly retention: TopicRetention;
  readonly fork: { readonly topicId: string; readonly hiddenAtMs: number } | undefined;
}

/** The reconstructed contents of a missing or damaged page, which lists data objects in the bucket. */
export interface PageRepair {
  readonly objectKey: string;
  /** Any one partition that has records in the listed data objects. It is undefined if no partition uses those objects any more. */
  readonly stream: StreamId | undefined;
  readonly baseOffset: number;
  /**
   * Pages in the bucket form a tree, because one may list others. These are the ancestors of the damaged page, from
   * the root down. Their contents are loaded into memory before the repair.
   */
  readonly path: readonly { readonly objectKey: string; readonly members: readonly PageMember[] }[];
  readonly members: readonly PageMember[];
}

/**
 * A broker that is known to be alive. It has just responded to the broker that is requesting new partitions (`started-brokers.ts`), so the
 * controller can assign partitions to it without a ping.
 */
export interface Responder {
  readonly nodeId: number;
  readonly brokerEpoch: number;
}

export type Change =
  | {
      readonly kind: "create-topic";
      readonly topicId: string;
      readonly topic: NewTopic;
      readonly retention?: TopicRetention | undefined;
      readonly responders?: readonly Responder[];
    }
  /**
   * Deletes a topic. If `hiddenAtMs`, the time of the deletion, is set, the topic's data is kept for a while, so that `weir topic undelete`
   * can restore it. With `stopMark`, the change is rejected unless that mark still stops the topic's writes.
   */
  | {
      readonly kind: "delete-topic";
      readonly topicId: string;
      readonly hiddenAtMs?: number | undefined;
      readonly stopMark?: string | undefined;
    }
  /** A deleted topic is kept for a while, so that `weir topic undelete` can restore it. This change removes such topics for good. */
  | { readonly kind: "remove-hidden"; readonly topicIds: readonly string[] }
  /**
   * Records the current retention settings of topics. If a topic's retention got shorter, a hidden clone of the topic is made first.
   * `weir topic undelete` can restore from that clone the records that now expire.
   */
  | { readonly kind: "note-retentions"; readonly notes: readonly RetentionNote[] }
  | { readonly kind: "create-partitions"; readonly growth: TopicGrowth; readonly responders?: readonly Responder[] }
  | {
      readonly kind: "commit-object";
      readonly objectKey: string;
      readonly sizeBytes: number;
      readonly walId: string;
      readonly walCommitted: StoredWalPosition;
      readonly ranges: readonly CommitRange[];
    }
  /**
   * Commits an object into which records of other objects were rewritten, by merging or by log compaction. The controller accepts or
   * rejects each offset range separately. It accepts a range if the metadata still locates it in the objects from which it was copied. If
   * no range is accepted, the new object is marked for deletion.
   */
  | {
      readonly kind: "replace-ranges";
      readonly objectKey: string;
      readonly sizeBytes: number;
      readonly walId: string;
      readonly replacedAtMs: number;
      readonly replacements: readonly Replacement[];
      /**
       * Is set if log compaction has written the new data object, and describes how far the partition is now compacted. The field's name is
       * part of the protocol between brokers, so renaming it would break rolling upgrades.
       */
      readonly cleaning?: RangeCompaction | undefined;
    }
  /**
   * Saves memory by moving the metadata of a partition's consecutive offset ranges to an uploaded page. Only one reference
   * to the page stays in memory. Clones of the topic that share those ranges get the same reference. If the controller rejects the change
   * with "page-refused", it marks the page for deletion.
   */
  | ({ readonly kind: "page-out" } & WrittenPage & PagedRun)
  /**
   * Saves memory by moving the metadata of replaced data objects to one page. A replaced object only waits
   * to be deleted, because its records were copied into other objects.
   */
  | ({ readonly kind: "page-replaced"; readonly memberKeys: readonly string[] } & WrittenPage)
  /**
   * Loads the metadata of data objects from a page back into memory. `stream` is any one partition that has
   * records in those objects, or undefined if no partition uses them any more.
   */
  | { readonly kind: "page-in"; readonly objectKey: string; readonly stream: StreamId | undefined; readonly members: readonly PageMember[] }
  /**
   * A broker numbers the objects that it uploads. With this change it tells the controller that each one numbered below `count` is
   * committed or marked for deletion.
   */
  | { readonly kind: "settle"; readonly count: number }
  /**
   * Tells the controller that the given broker epochs have been cleaned up. The objects that were uploaded in those epochs but never
   * committed are now deleted from the bucket. The controller then removes the epochs from its cleanup list.
   */
  | { readonly kind: "forget-epochs"; readonly swept: readonly SweptEpoch[] }
  /**
   * The records from before a log compaction are kept for a while, so that the compaction can be undone. This change stops keeping them, so
   * that their objects can be deleted. Repeating it has no effect.
   */
  | { readonly kind: "release-uncleaned"; readonly releases: readonly UncleanedRelease[] }
  | { readonly kind: "write-off-object"; readonly objectKey: string; readonly walId: string }
  | { readonly kind: "remove-objects"; readonly objectKeys: readonly string[] }
  | { readonly kind: "advance-log-starts"; readonly starts: readonly LogStart[] }
  | { readonly kind: "alter-configs"; readonly change: ConfigChange }
  | { readonly kind: "update-features"; readonly updates: readonly FeatureUpdate[] }
  /**
   * Upgrades the cluster's storage format to version `level`. The controller answers "old-release" if a running broker cannot read that
   * version.
   */
  | { readonly kind: "raise-format"; readonly level: number }
  | { readonly kind: "take-producer-ids"; readonly count: number }
  /**
   * Changes a cluster link, which copies topics from another cluster. If the change creates a topic, `retention` is that topic's retention.
   */
  | { readonly kind: "edit-links"; readonly edit: LinkEdit; readonly retention?: TopicRetention | undefined }
  | { readonly kind: "open-wal"; readonly walId: string; readonly walEpoch: number; readonly sealedLsn: number }
  /**
   * Asks the controller to give partitions new leaders. The sending broker must have stopped their writes and committed all their records.
   * The controller accepts or rejects each partition separately. The partition must use the sender's WAL, and its leader epoch and
   * committed end offset must match the request. A running broker must be able to take it. The new leader is `toNodeId`, or the
   * controller's choice if that is undefined.
   */
  | {
      readonly kind: "hand-over";
      readonly partitions: readonly HandedPartition[];
      readonly toNodeId: number | undefined;
      readonly cause?: MoveCause | undefined;
    }
  /**
   * Forbids the automatic balancer to move these partitions until the wall time `untilMs`. Partitions that the sending broker does not lead
   * are skipped.
   */
  | { readonly kind: "pin"; readonly partitions: readonly StreamId[]; readonly untilMs: number }
  /**
   * Cordons or uncordons a broker. `mark` is the reason for the cordon, such as "leaving" or "slow" (`metadata/balance/marks.ts`). The
   * cordon expires at the wall time `untilMs`, if that is given.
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
   * Declares that a former WAL of the sending broker is lost, with any records that were not uploaded from it. The partitions of that WAL
   * switch to the broker's current WAL, and their leader epoch goes up. The broker must make sure that the offsets of the lost records are
   * not assigned again.
   */
  | { readonly kind: "abandon-wal"; readonly walId: string }
  /**
   * Tells the controller that the sending broker's WAL has a new replica, on another broker or in a bucket, in place of the previous one.
   * The broker must already have copied all acknowledged writes to the new replica.
   */
  | { readonly kind: "set-side"; readonly side: SideListing }
  /**
   * Reports to the controller that broker `nodeId` seems to have failed. That broker must then prove that it is alive. A second report
   * changes nothing while the first is open. `reachedCount` is how many brokers the reporting broker can reach, including itself.
   */
  | { readonly kind: "suspect"; readonly nodeId: number; readonly brokerEpoch: number; readonly reachedCount: number }
  /**
   * A broker that others suspect of having failed sends this to the controller. It proves that the broker is alive, and ends the suspicion.
   */
  | { readonly kind: "alive" }
  /**
   * Asks the controller to spread the partitions of a stopped broker over the running brokers, and to unregister the stopped one. All
   * records in its WAL must have been uploaded.
   */
  | { readonly kind: "adopt"; readonly nodeId: number }
  /** Tells the controller that the sending broker has deleted the objects that held obsolete replicas of the WAL `walId`. */
  | { readonly kind: "note-sweep"; readonly walId: string; readonly note: SweepNote }
  /**
   * Removes a fully uploaded WAL and its stopped broker from the metadata. The WAL's objects must first have been deleted from the bucket,
   * in two passes. The second pass catches objects that a delayed PUT created after the first.
   */
  | { readonly kind: "remove-wal"; readonly walId: string }
  /** Unregisters the sending broker from the cluster. The controller rejects this while any partition still uses that broker's WAL. */
  | { readonly kind: "leave"; readonly reason: LeaveReason }
  /**
   * Deletes a broker's registration from the metadata, and also any stored report of its last failure. The controller rejects this unless
   * the broker has left the cluster and leads no partitions.
   */
  | { readonly kind: "remove-broker"; readonly nodeId: number };

/**
 * Why a broker has left the cluster. "drained" means that it shut down in an orderly way. "evacuated" means that it died, and that another
 * process recovered its WAL.
 */
export type LeaveReason = "drained" | "evacuated";

export type TopicOutcomeKind = TopicOutcome["kind"];

export type ChangeOutcome =
  | { readonly kind: "done" }
  | { readonly kind: "topic"; readonly outcome: TopicOutcomeKind; readonly message: string }
  | { readonly kind: "ranges"; readonly accepted: readonly boolean[] }
  | { readonly kind: "producer-ids"; readonly firstId: number; readonly count: number }
  /** The result of changing settings or feature levels. Both are compare-and-set operations, so both can end in a conflict. */
  | { readonly kind: "config"; readonly outcome: ConfigOutcome }
  /**
   * The controller has rejected a requested change that contradicts the current metadata. Either the requesting broker's metadata was out
   * of date, or there is a bug.
   */
  | { readonly kind: "refused"; readonly code: string; readonly message: string };

export type Request =
  | { readonly kind: "register"; readonly registration: BrokerRegistration }
  /**
   * The last request of a broker that stops. `isWalEmpty` says that all its records are uploaded and committed, so that it may restart with
   * another WAL.
   */
  | { readonly kind: "sign-off"; readonly nodeId: number; readonly brokerEpoch: number; readonly isWalEmpty: boolean }
  /**
   * Reports that a broker seems to have failed. That broker must then prove that it is alive. The reporter is not a registered broker, but
   * for example a recovery command, so it writes the metadata log entry itself.
   */
  | { readonly kind: "suspect"; readonly accusation: Accusation }
  /**
   * Replaces lost pages, which list data objects in the bucket, with reconstructed lists. The requesting process is not a
   * registered broker, so it writes the metadata log entry itself. Each repair succeeds or fails separately.
   */
  | { readonly kind: "repair-pages"; readonly repairs: readonly PageRepair[] }
  /** Pauses the retention of all topics (`metadata/maps/paused-retention.ts`). `weir restore` writes the metadata log entry itself. */
  | { readonly kind: "pause-retention" }
  /** Migrates a cluster of an old format, if `mayMigrate` agrees. The process writes the metadata log entry itself. */
  | { readonly kind: "migrate"; readonly mayMigrate: (image: ClusterImage) => boolean }
  | {
      readonly kind: "changes";
      readonly nodeId: number;
      readonly brokerEpoch: number;
      /**
       * The sequence number of a broker's request to the controller, from 1 in each broker epoch. A broker has only one request in flight.
       */
      readonly sequence: number;
      readonly changes: readonly Change[];
    };

export type Answer = Verdict & {
  /**
   * The controller's response describes the cluster as of the metadata log entry with this number. The broker that receives the response
   * may not have applied that entry yet.
   */
  readonly slot: number;
};

export type Verdict =
  | { readonly kind: "registered"; readonly brokerEpoch: number }
  /** The cluster allows only one broker, and another broker uses it. */
  | { readonly kind: "occupied"; readonly occupation: Occupation }
  | { readonly kind: "taken" }
  | { readonly kind: "changed" }
  /**
   * The controller rejects a broker that registers with a new WAL, because its previous WAL must first be recovered from a remote replica.
   */
  | { readonly kind: "unretired" }
  | { readonly kind: "signed-off" }
  | { readonly kind: "migrated" }
  /** The controller has ignored a broker's request, because it is a late duplicate of an earlier one. Nobody waits for this response. */
  | { readonly kind: "stale" }
  | { readonly kind: "outcomes"; readonly outcomes: readonly ChangeOutcome[] }
  /** The sender is fenced, because another process has registered with its node id, or because its WAL belongs to another broker. */
  | { readonly kind: "fenced"; readonly message: string };

export function refused(code: string, message: string): ChangeOutcome {
  return { kind: "refused", code, message };
}

const OUTCOMES_VERSION = 1;
const KIND = { done: 1, topic: 2, ranges: 3, producerIds: 4, refused: 5, config: 6 } as const;
/** The possible results of a request to change a topic. The metadata log stores a result as its index here, so add new ones at the end. */
const TOPIC_OUTCOMES: readonly TopicOutcomeKind[] = [
  "done",
  "exists",
  "unknown-topic",
  "invalid-partitions",
  "limit-exceeded",
  "invalid-fork",
];

const CONFIG_OUTCOMES: readonly ConfigOutcome[] = ["done", "unknown-topic", "conflict", "old-release"];

/**
 * An upper estimate of the bytes that the metadata log needs to store one new partition's leader. It assumes the worst case, in which no
 * two consecutive partitions have the same leader and can share an item.
 */
const PLACEMENT_BYTES = 48;
/**
 * The estimated size of one entry in a request's list of brokers that are known to be alive (`Responder`). That list is not stored in the
 * metadata log, but it makes the request to the controller larger.
 */
const RESPONDER_BYTES = 64;

/** Returns an upper estimate of the bytes that a change adds to the metadata log. It limits the size of requests and log entries. */
export function estimateBytes(change: Change): number {
  switch (change.kind) {
    case "create-topic": {
      let bytes = 256 + 3 * change.topic.name.length + PLACEMENT_BYTES * (change.topic.owners?.length ?? 0);
      for (const [name, value] of change.topic.configs) bytes += 8 + 3 * (name.length + value.length);
      bytes += 8 * (change.topic.fork?.endOffsets.length ?? 0) + RESPONDER_BYTES * (change.responders?.length ?? 0);
      return bytes + estimateAssignmentBytes(change.topic.assignments);
    }
    case "remove-hidden":
      return 64 + 24 * change.topicIds.length;
    case "note-retentions":
      return 64 + 256 * change.notes.length;
    case "create-partitions": {
      const bytes = 192 + PLACEMENT_BYTES * (change.growth.owners?.length ?? 0) + RESPONDER_BYTES * (change.responders?.length ?? 0);
      return bytes + estimateAssignmentBytes(change.growth.assignments);
    }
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

/**
 * Decodes the controller's response to a broker's last request, which the metadata log stores so that a retry gets the same answer. Throws
 * DamagedBytes, or UnknownRecord for an unknown version.
 */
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
