/**
 * The metadata changes that brokers request from the controller, and its responses. A request carries its broker's epoch and a sequence
 * number; the log keeps the answer to the last one of each broker (record `change-outcome`), so that a repeated request gets the same
 * answer from whoever is controller then.
 *
 * Outcomes as stored: version u8 = 1, count varint, then per change a kind byte and:
 *
 * | kind | outcome      | body                                                    |
 * |------|--------------|---------------------------------------------------------|
 * | 1    | done         |                                                         |
 * | 2    | topic        | kind of TopicOutcome u8 (order below), message string   |
 * | 3    | ranges       | count varint, then a flag each: accepted                |
 * | 4    | producer-ids | firstId, count varints                                  |
 * | 5    | refused      | code string, message string                             |
 * | 6    | config       | kind of ConfigOutcome u8 (order below); features too    |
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

/** Why a node id may not register. */
export interface Occupation {
  readonly by: BrokerState;
  /** Topics with partitions of a broker that has signed off; undefined when it has not. */
  readonly topicNames: readonly string[] | undefined;
}

export interface BrokerRegistration {
  readonly nodeId: number;
  /** Not given by an operator (`node-id.ts`): "taken" when a broker with another WAL has it. */
  readonly isNodeIdChosen?: boolean;
  /**
   * Set by a process that acts for a broker which it has found dead: the epoch of that registration. "changed" when the broker has
   * registered again since. It is neither stored nor sent, because each process writes its own registration.
   */
  readonly expectedEpoch?: number | undefined;
  /** Random per process life: a registration that is repeated after a lost reply is known by it. */
  readonly incarnation: string;
  readonly walId: string;
  readonly rack: string | undefined;
  readonly listeners: readonly Listener[];
  /** Written from cluster format 2 on. */
  readonly member: MemberInfo;
  /** The first remote side of a new WAL. */
  readonly side?: SideListing | undefined;
  /** Set by an evacuator that registers with the WAL of a failed broker, if that WAL has a remote side. It needs `expectedEpoch`. */
  readonly takeover?: TakeoverClaim | undefined;
  /** Set by an evacuator, only for events: the broker that has started it, and how long ago that one last heard the failed broker. */
  readonly witness?: { readonly nodeId: number; readonly silentMs: number } | undefined;
}

/** What an evacuator has reached. "none": the log never saw the WAL opened, or no partition depends on it. */
export type TakeoverSource = { readonly kind: "device" } | { readonly kind: "none" } | { readonly kind: "side"; readonly number: number };

/** The registration is answered "changed" if the log lists another side by then, or if the suspicion is closed. */
export interface TakeoverClaim {
  readonly source: TakeoverSource;
  /** Undefined: the broker is known to have ended. */
  readonly suspicionSlot: number | undefined;
  readonly recoveringBroker: RecoveringBroker | undefined;
}

/** A partition whose owner gives it away. */
export interface HandedPartition extends StreamId {
  readonly leaderEpoch: number;
  /** Its last offset + 1, which must be committed: nothing of the partition may lie in a WAL. */
  readonly endOffset: number;
  /** In bytes a second. Placement weighs the partition by it. */
  readonly work?: number | undefined;
}

/**
 * Who has asked for a move to a named broker. `nowMs` and `pinUntilMs` are wall times of the owner. With "renewal", from cluster format 8
 * on, the owner keeps the partitions under their next leader epoch.
 */
export type MoveCause =
  | { readonly kind: "renewal" }
  | { readonly kind: "operator"; readonly pinUntilMs: number }
  | { readonly kind: "balancer"; readonly nowMs: number };

export type UncleanedRelease = RecordBodies["uncleaned-released"];

/** A page that is in the bucket. `hash` is that of its list. */
export interface WrittenPage {
  readonly objectKey: string;
  readonly sizeBytes: number;
  readonly hash: string;
}

/** Consecutive ranges of a partition, or of a hidden fork's. */
export interface PagedRun {
  readonly stream: StreamId;
  readonly baseOffset: number;
  readonly endOffset: number;
}

/** `walParts`: its writers that had ended when the sweep began. */
export interface SweptEpoch {
  readonly epoch: EndedEpoch;
  readonly walParts: readonly string[];
}

/** `fork`: the hidden fork that is made if the retention is shorter than the noted one. Without it, the note only grows. */
export interface RetentionNote {
  readonly topicId: string;
  readonly retention: TopicRetention;
  readonly fork: { readonly topicId: string; readonly hiddenAtMs: number } | undefined;
}

/** What a page that cannot be read is taken to list. */
export interface PageRepair {
  readonly objectKey: string;
  /** As in "page-in". */
  readonly stream: StreamId | undefined;
  readonly baseOffset: number;
  /** The pages that lead to it, from the image on. They are paged in first. */
  readonly path: readonly { readonly objectKey: string; readonly members: readonly PageMember[] }[];
  readonly members: readonly PageMember[];
}

export type Change =
  | { readonly kind: "create-topic"; readonly topicId: string; readonly topic: NewTopic; readonly retention?: TopicRetention | undefined }
  /** With `hiddenAtMs` it becomes a hidden fork. */
  | { readonly kind: "delete-topic"; readonly topicId: string; readonly hiddenAtMs?: number | undefined }
  /** Outcome: done. */
  | { readonly kind: "remove-hidden"; readonly topicIds: readonly string[] }
  /** Outcome: done. */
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
   * An object that takes the place of others. Outcome: ranges. Accepted are the replacements whose objects are still the ones that were read. An object of which
   * nothing is accepted is written off.
   */
  | {
      readonly kind: "replace-ranges";
      readonly objectKey: string;
      readonly sizeBytes: number;
      readonly walId: string;
      readonly replacedAtMs: number;
      readonly replacements: readonly Replacement[];
      /** Set by log compaction. The field travels between brokers, so it keeps this name. */
      readonly cleaning?: RangeCompaction | undefined;
    }
  /** The page takes the place of these ranges, in all forks that have them. Outcome: done. With "page-refused" the page is written off. */
  | ({ readonly kind: "page-out" } & WrittenPage & PagedRun)
  /** As "page-out", for objects without references. */
  | ({ readonly kind: "page-replaced"; readonly memberKeys: readonly string[] } & WrittenPage)
  /** `stream`: one that has a range in the page, unless the page has no references. Outcome: done. */
  | { readonly kind: "page-in"; readonly objectKey: string; readonly stream: StreamId | undefined; readonly members: readonly PageMember[] }
  /** Raises the asker's settled count. Outcome: done. */
  | { readonly kind: "settle"; readonly count: number }
  /** Removes the notes and settled counts of epochs after their last orphan sweep. Outcome: done. */
  | { readonly kind: "forget-epochs"; readonly swept: readonly SweptEpoch[] }
  /** Steps that are gone already are passed over. Outcome: done. */
  | { readonly kind: "release-uncleaned"; readonly releases: readonly UncleanedRelease[] }
  | { readonly kind: "write-off-object"; readonly objectKey: string; readonly walId: string }
  | { readonly kind: "remove-objects"; readonly objectKeys: readonly string[] }
  | { readonly kind: "advance-log-starts"; readonly starts: readonly LogStart[] }
  | { readonly kind: "alter-configs"; readonly change: ConfigChange }
  | { readonly kind: "update-features"; readonly updates: readonly FeatureUpdate[] }
  /** Raises the cluster format. Outcome: config; "old-release" when a registered broker does not read it. */
  | { readonly kind: "raise-format"; readonly level: number }
  | { readonly kind: "take-producer-ids"; readonly count: number }
  /** Outcome: done. `retention` is that of a topic that the edit creates. */
  | { readonly kind: "edit-links"; readonly edit: LinkEdit; readonly retention?: TopicRetention | undefined }
  | { readonly kind: "open-wal"; readonly walId: string; readonly walEpoch: number; readonly sealedLsn: number }
  /**
   * The asker's word, under its present epoch, that it has frozen these partitions and that everything of them is committed. Outcome: ranges. Accepted are those
   * of its WAL whose leader epoch and committed end are as stated, if there is a living broker to take them: `toNodeId`, or one for each by placement.
   */
  | {
      readonly kind: "hand-over";
      readonly partitions: readonly HandedPartition[];
      readonly toNodeId: number | undefined;
      readonly cause?: MoveCause | undefined;
    }
  /** Pins those of the partitions that the asker owns, until that wall time. Outcome: done. */
  | { readonly kind: "pin"; readonly partitions: readonly StreamId[]; readonly untilMs: number }
  /** Sets or removes a mark of that registration. `untilMs`: as in `metadata/balance/marks.ts`. Outcome: done. */
  | {
      readonly kind: "mark";
      readonly nodeId: number;
      readonly brokerEpoch: number;
      readonly mark: Mark;
      readonly isSet: boolean;
      readonly untilMs?: number | undefined;
    }
  /**
   * Another WAL of the asker is lost for good: its partitions depend on the asker's present one from now on, under the next leader epoch. The asker makes sure that no offset
   * that was lost is given again. Outcome: done.
   */
  | { readonly kind: "abandon-wal"; readonly walId: string }
  /** The asker has copied every released commit of its WAL to this side. Outcome: done. */
  | { readonly kind: "set-side"; readonly side: SideListing }
  /** Opens a suspicion against that registration, unless one is open. `reachedCount`: as in `Accusation`. Outcome: done. */
  | { readonly kind: "suspect"; readonly nodeId: number; readonly brokerEpoch: number; readonly reachedCount: number }
  /** Closes the suspicion against the asker. Outcome: done. */
  | { readonly kind: "alive" }
  /** Spreads the partitions of a broker that has signed off with an empty WAL over the living ones, and ends it. Outcome: done. */
  | { readonly kind: "adopt"; readonly nodeId: number }
  /** The asker has deleted the objects of that WAL's sides. Outcome: done. */
  | { readonly kind: "note-sweep"; readonly walId: string; readonly note: SweepNote }
  /** Forgets a retired WAL that was swept twice, and the registration that ended with it. Outcome: done. */
  | { readonly kind: "remove-wal"; readonly walId: string }
  /** The last change of a broker that goes. Refused while a partition depends on its WAL. Outcome: done. */
  | { readonly kind: "leave"; readonly reason: LeaveReason }
  /** Forgets a broker that has left, and its failure. Refused while it owns partitions. Outcome: done. */
  | { readonly kind: "remove-broker"; readonly nodeId: number };

/** "drained": by itself, at its end. "evacuated": it was dead, and another process recovered its WAL. */
export type LeaveReason = "drained" | "evacuated";

export type TopicOutcomeKind = TopicOutcome["kind"];

export type ChangeOutcome =
  | { readonly kind: "done" }
  | { readonly kind: "topic"; readonly outcome: TopicOutcomeKind; readonly message: string }
  | { readonly kind: "ranges"; readonly accepted: readonly boolean[] }
  | { readonly kind: "producer-ids"; readonly firstId: number; readonly count: number }
  /** For configurations and feature levels: both are changed from what was seen. */
  | { readonly kind: "config"; readonly outcome: ConfigOutcome }
  /** The change contradicts the log; nothing was changed. A bug or a stale asker. */
  | { readonly kind: "refused"; readonly code: string; readonly message: string };

export type Request =
  | { readonly kind: "register"; readonly registration: BrokerRegistration }
  /** The last request of a broker that stops. `isWalEmpty`: everything of its partitions is committed, so that it may come back with another WAL. */
  | { readonly kind: "sign-off"; readonly nodeId: number; readonly brokerEpoch: number; readonly isWalEmpty: boolean }
  /** Sent by a process that has no registration, and writes the slot itself. Its outcome is that of the change "suspect". */
  | { readonly kind: "suspect"; readonly accusation: Accusation }
  /** As "suspect", it is written by a process without a registration. Each repair has the outcome done. */
  | { readonly kind: "repair-pages"; readonly repairs: readonly PageRepair[] }
  | {
      readonly kind: "changes";
      readonly nodeId: number;
      readonly brokerEpoch: number;
      /** 1, 2, ... within the broker's epoch; one request of a broker at a time. */
      readonly sequence: number;
      readonly changes: readonly Change[];
    };

export type Answer = Verdict & {
  /** The answer is true in the image of this slot, which the asker's own image may not have reached yet. */
  readonly slot: number;
};

export type Verdict =
  | { readonly kind: "registered"; readonly brokerEpoch: number }
  /** Another broker uses the cluster. */
  | { readonly kind: "occupied"; readonly occupation: Occupation }
  /** `broker` may run a release that cannot read what the registration would write. */
  | { readonly kind: "old-release"; readonly broker: BrokerState }
  | { readonly kind: "taken" }
  | { readonly kind: "changed" }
  /** The node's former WAL has a remote side and is not retired. */
  | { readonly kind: "unretired" }
  | { readonly kind: "signed-off" }
  /** A late copy of a request that was answered before. Nobody waits for it. */
  | { readonly kind: "stale" }
  | { readonly kind: "outcomes"; readonly outcomes: readonly ChangeOutcome[] }
  /** The asker's registration has been replaced, or its WAL is another broker's. */
  | { readonly kind: "fenced"; readonly message: string };

export function refused(code: string, message: string): ChangeOutcome {
  return { kind: "refused", code, message };
}

const OUTCOMES_VERSION = 1;
const KIND = { done: 1, topic: 2, ranges: 3, producerIds: 4, refused: 5, config: 6 } as const;
/** Stored as an index: append only. */
const TOPIC_OUTCOMES: readonly TopicOutcomeKind[] = [
  "done",
  "exists",
  "unknown-topic",
  "invalid-partitions",
  "limit-exceeded",
  "invalid-fork",
];

const CONFIG_OUTCOMES: readonly ConfigOutcome[] = ["done", "unknown-topic", "conflict", "old-release"];

/** The size of a partition whose owner differs from that of the one before it. */
const PLACEMENT_BYTES = 48;

/** Upper estimate of the log bytes that a change makes, for bounding batches. */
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

/** Throws DamagedBytes or UnknownRecord. */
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
