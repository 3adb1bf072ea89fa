/**
 * The records of the metadata log and their binary encoding. No other file knows their type numbers and layouts.
 *
 * A record is stored as three varints (type, version and body length), followed by the body. The body has the fields in the order in which
 * `RECORDS` declares them (`layout.ts`).
 *
 * Each record type from 18 on appears in a log only after the cluster has reached the format that
 * `cluster-format.ts` names for it.
 *
 * A reader rejects a type or version that it does not know, so that it never acts on a log that it only partly understands. The effect of a
 * record on the metadata must never change, because each log entry contains the hash of the resulting metadata.
 */
import { type ByteReader, ByteWriter, DamagedBytes } from "./byte-codec.ts";
import {
  BYTES,
  type Fields,
  FLAG,
  I64,
  type Layout,
  list,
  optional,
  SHARED_STRING,
  STRING,
  struct,
  UUID,
  VARINT,
  type ValueOf,
} from "./layout.ts";
import { PAGE_LIST, PAGE_NOTE } from "./pages/page-members.ts";
import { COMMITTED_RANGE, CONFIGS, HIDDEN, LISTENER, MEMBER, PLACEMENT, REPLACEMENT, RETENTION, WAL_POSITION } from "./record-parts.ts";
import { ACCUSATION, RECOVERING_BROKER, SIDE } from "./takeovers/takeover-state.ts";

/** Every record type is at version 1 so far. All future releases must keep reading this version. */
const VERSION = 1;

function record<Body extends Fields>(number: number, fields: Body) {
  return { number, layout: struct(fields) };
}

const PARTITION = { topicId: UUID, partition: VARINT };
const FORKED_TOPIC = { topicId: UUID, sourceTopicId: UUID, endOffsets: list(VARINT) };

/** These metadata records track failovers, in which the WAL of a failed broker is recovered from its remote replica. */
const TAKEOVER_RECORDS = {
  /** Records where the remote replica (called a side) of a WAL is stored from now on. This replica replaces the WAL's previous one. */
  "side-listed": record(29, { walId: STRING, side: SIDE }),
  "broker-suspected": record(30, ACCUSATION),
  "suspicion-closed": record(31, { nodeId: VARINT }),
  /**
   * Records that the recovery of a failed broker's WAL begins. The process that recovers the WAL acts in the failed broker's name, and has
   * just registered with its node id.
   */
  "takeover-begun": record(32, { walId: STRING, recoveringBroker: optional(RECOVERING_BROKER) }),
  "wal-retired": record(33, { walId: STRING }),
  /** Removes a WAL from the cluster's metadata. This is allowed only if no partition and no broker registration refers to that WAL. */
  "wal-removed": record(34, { walId: STRING }),
};

const WRITTEN_PAGE = { objectKey: STRING, sizeBytes: VARINT, nodeId: VARINT, walId: SHARED_STRING, note: PAGE_NOTE };
const SHARED_PARTITION = { topicIds: list(UUID), partition: VARINT };

/**
 * The metadata in memory lists the objects that hold each partition's records, so it would grow with the bucket. These metadata records
 * move parts of that list to objects in the bucket (pages), and back (`pages/README.md`).
 */
const PAGE_RECORDS = {
  /**
   * Saves memory by replacing the metadata of a partition's offsets [baseOffset, endOffset) with a pointer to a page in the bucket. For
   * example, "offsets 0-99 are in object A, and 100-199 in B" becomes "0-199 are listed in page P". `topicIds` names all topics that share
   * these objects.
   */
  "ranges-paged": record(35, { ...WRITTEN_PAGE, ...SHARED_PARTITION, baseOffset: VARINT, endOffset: VARINT }),
  /**
   * Saves the memory that tracks old data objects, which only await deletion after merging or log compaction has rewritten their records.
   * The metadata forgets these objects. Instead it tracks a single new object in the bucket that lists them (a metadata page).
   */
  "replaced-paged": record(36, { ...WRITTEN_PAGE, memberKeys: list(STRING) }),
  /**
   * Loads a metadata page, which is an object in the bucket that lists data objects, back into the in-memory metadata. For example,
   * "offsets 0-199 are listed in page P" becomes "0-99 are in object A, and 100-199 in B". P can then be deleted.
   */
  "paged-in": record(37, { objectKey: STRING, ...SHARED_PARTITION, members: PAGE_LIST }),
  /**
   * Repairs an unreadable metadata page, which is an object in the bucket that lists a partition's data objects. The record has a rebuilt
   * list, which the in-memory metadata uses instead of the page. The rebuilt list may lack some of the partition's offsets.
   */
  "page-repaired": record(43, { objectKey: STRING, ...SHARED_PARTITION, baseOffset: VARINT, members: PAGE_LIST }),
};

const RECORDS = {
  "controller-elected": record(1, { nodeId: VARINT, epoch: VARINT, incarnation: UUID }),
  /** Registers a broker. A registration without listeners says that the broker has stopped (`controller/sole-broker.ts`). */
  "broker-registered": record(2, { nodeId: VARINT, incarnation: UUID, walId: STRING, rack: optional(STRING), listeners: list(LISTENER) }),
  "wal-opened": record(3, { walId: STRING, nodeId: VARINT, walEpoch: VARINT, sealedLsn: VARINT }),
  "topic-created": record(4, {
    topicId: UUID,
    name: STRING,
    replicationFactor: VARINT,
    isInternal: FLAG,
    configs: CONFIGS,
    placements: list(PLACEMENT),
  }),
  "topic-deleted": record(5, { topicId: UUID }),
  "partitions-added": record(6, { topicId: UUID, placements: list(PLACEMENT) }),
  "partition-owner": record(7, { ...PARTITION, nodeId: VARINT, walId: STRING, leaderEpoch: VARINT }),
  "object-committed": record(8, {
    objectKey: STRING,
    sizeBytes: VARINT,
    nodeId: VARINT,
    walId: SHARED_STRING,
    /**
     * The WAL position up to which all records are now in the bucket. If an uploaded object needs several metadata records, only the last
     * one has this field.
     */
    walCommitted: optional(WAL_POSITION),
    ranges: list(COMMITTED_RANGE),
  }),
  "objects-removed": record(9, { objectKeys: list(STRING) }),
  "object-written-off": record(10, { objectKey: STRING, nodeId: VARINT, walId: STRING }),
  "log-start-offset": record(11, { ...PARTITION, offset: VARINT }),
  /** Sets a topic setting. A record without a value resets the setting to its default. */
  "topic-config": record(12, { topicId: UUID, name: STRING, value: optional(STRING) }),
  "producer-id-block": record(13, { firstId: VARINT, count: VARINT, nodeId: VARINT }),
  "feature-level": record(14, { name: STRING, level: VARINT }),
  "change-outcome": record(15, { nodeId: VARINT, brokerEpoch: VARINT, sequence: VARINT, outcomes: BYTES }),
  /**
   * Sets a setting of a resource other than a topic, such as a broker or a group. `resourceType` is Kafka's ConfigResource.Type, or one of
   * `own-resources.ts`. A record without a value removes the setting.
   */
  config: record(16, { resourceType: VARINT, resourceName: STRING, name: STRING, value: optional(STRING) }),
  /**
   * Drops a partition's references to its stored offset ranges that end at or below `offset`, which must not be above the log start offset.
   * Normally such ranges are kept until a checkpoint has saved the state of the producers that wrote them. This record drops them
   * regardless.
   */
  "ranges-released": record(17, { ...PARTITION, offset: VARINT }),
  /**
   * Raises the version of the format in which the cluster stores its data. A broker that does not know the version stops reading the log.
   */
  "cluster-format": record(18, { level: VARINT }),
  /**
   * Describes a broker's process, including its machine, WAL location and address for other brokers. In the metadata log, this record
   * follows the broker's registration and has the same broker epoch.
   */
  "broker-member": { number: 19, layout: MEMBER },
  /** Records that a broker has left. Its process has ended or is about to end, and no partition depends on its WAL. */
  "broker-ended": record(20, { nodeId: VARINT, brokerEpoch: VARINT, reason: STRING }),
  "broker-removed": record(21, { nodeId: VARINT }),
  /**
   * Records a new object that merging or log compaction has written in place of older ones. An old object that loses its last reference is
   * kept for a while, counted from `replacedAtMs`. That time comes from the clock of the broker that wrote the new object.
   */
  "ranges-replaced": record(22, {
    objectKey: STRING,
    sizeBytes: VARINT,
    nodeId: VARINT,
    walId: SHARED_STRING,
    replacedAtMs: I64,
    replacements: list(REPLACEMENT),
  }),
  /** Records that log compaction has processed the partition up to `endOffset`. */
  "partition-cleaned": record(23, { ...PARTITION, endOffset: VARINT }),
  /** Makes a topic that was just created a clone of the source topic. Each partition shares the source's objects up to its end offset. */
  "topic-forked": record(24, FORKED_TOPIC),
  /**
   * Forbids clones of the partition that end below `offset`, because log compaction may have made them incomplete. For example, compaction
   * removes a key's record at offset 10 because the key has a newer one at 50. A clone that ends at 30 would then lack the key. So would a
   * clone that ends before the newer record's transaction commits.
   */
  "fork-limit": record(25, { ...PARTITION, offset: VARINT }),
  /**
   * This record is written just before log compaction or a merge replaces a partition's offsets [baseOffset, endOffset). It keeps the
   * references to the old objects, so that log compaction can later be undone (`uncleaned.ts`).
   */
  "uncleaned-kept": record(26, { ...PARTITION, baseOffset: VARINT, endOffset: VARINT, replacedAtMs: I64 }),
  /**
   * A partition keeps its data from before each log compaction, so that the compaction can be undone. This record drops that data for the
   * compactions that were committed in metadata log entry `lastSlot` or earlier.
   */
  "uncleaned-released": record(27, { ...PARTITION, lastSlot: VARINT }),
  /**
   * Creates a clone of a topic with log compaction undone. This works as far back as the source still keeps its data from before
   * compaction.
   */
  "topic-restored": record(28, FORKED_TOPIC),
  /**
   * Deletes a topic for clients. Its data is kept under the same topic id as a hidden copy, from which `weir topic undelete` can restore
   * it.
   */
  "topic-hidden": record(40, { topicId: UUID, hidden: HIDDEN }),
  /**
   * Clones a topic whose retention was shortened, so that `weir topic undelete` can bring back the records that now expire. The clone has
   * all of the topic's records that are uploaded so far. Clients do not see it.
   */
  "hidden-forked": record(41, { topicId: UUID, sourceTopicId: UUID, hidden: HIDDEN }),
  "retention-noted": record(42, { topicId: UUID, retention: RETENTION }),
  ...TAKEOVER_RECORDS,
  ...PAGE_RECORDS,
};

export type RecordType = keyof typeof RECORDS;
export type RecordBodies = { [T in RecordType]: ValueOf<(typeof RECORDS)[T]["layout"]> };
export type MetadataRecord = { [T in RecordType]: { readonly type: T } & RecordBodies[T] }[RecordType];
export type TakeoverRecord = Extract<MetadataRecord, { readonly type: keyof typeof TAKEOVER_RECORDS }>;

const TYPE_BY_NUMBER: ReadonlyMap<number, RecordType> = new Map(
  (Object.keys(RECORDS) as RecordType[]).map((type) => [RECORDS[type].number, type]),
);

/** This error reports a record type or version that this release does not know. */
export class UnknownRecord extends Error {
  override readonly name = "UnknownRecord";
}

export function writeRecord(writer: ByteWriter, record: MetadataRecord): void {
  // `record.type` selects the binary layout, so the record always fits it. TypeScript cannot infer that, hence `Layout<unknown>`.
  const { number, layout }: { number: number; layout: Layout<unknown> } = RECORDS[record.type];
  const body = new ByteWriter();
  layout.write(body, record);
  writer.varint(number);
  writer.varint(VERSION);
  writer.bytes(body.view());
}

/** Reads one record. Throws UnknownRecord for an unknown type or version, and DamagedBytes for invalid bytes. */
export function readRecord(reader: ByteReader): MetadataRecord {
  const number = reader.varint();
  const version = reader.varint();
  const length = reader.count(1);
  const type = TYPE_BY_NUMBER.get(number);
  if (type === undefined) throw new UnknownRecord(`record type ${number}`);
  if (version !== VERSION) throw new UnknownRecord(`record ${type} in version ${version}; this release reads up to version ${VERSION}`);
  const end = reader.position + length;
  const body = RECORDS[type].layout.read(reader);
  if (reader.position !== end) throw new DamagedBytes(`record ${type} is ${reader.position - end} bytes off its length`);
  return { type, ...body } as MetadataRecord;
}
