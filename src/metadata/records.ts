/**
 * The records of the metadata log and their binary form: the only place that knows their numbers and layouts.
 *
 * A record lies in a batch as: type varint, version varint, body length varint, body. The body is its fields, in the order of `RECORDS` (`layout.ts`).
 *
 * Types from 18 on are written only under the cluster format that `cluster-format.ts` names for them: release 0.1.0 refuses them.
 *
 * A reader refuses a type or version that it does not know: the log is not to be half understood. What replay derives from a record never changes either, since
 * the image's hash covers it.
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

/** The version of every record type so far. Its readers stay for ever. */
const VERSION = 1;

function record<Body extends Fields>(number: number, fields: Body) {
  return { number, layout: struct(fields) };
}

const PARTITION = { topicId: UUID, partition: VARINT };
const FORKED_TOPIC = { topicId: UUID, sourceTopicId: UUID, endOffsets: list(VARINT) };

/** They change `takeovers/takeover-state.ts`. */
const TAKEOVER_RECORDS = {
  /** Replaces the side that was listed before. */
  "side-listed": record(29, { walId: STRING, side: SIDE }),
  "broker-suspected": record(30, ACCUSATION),
  "suspicion-closed": record(31, { nodeId: VARINT }),
  /** Follows the registration of the evacuator. */
  "takeover-begun": record(32, { walId: STRING, recoveringBroker: optional(RECOVERING_BROKER) }),
  "wal-retired": record(33, { walId: STRING }),
  /** No partition and no registration refers to the WAL. The image forgets it. */
  "wal-removed": record(34, { walId: STRING }),
};

const WRITTEN_PAGE = { objectKey: STRING, sizeBytes: VARINT, nodeId: VARINT, walId: SHARED_STRING, note: PAGE_NOTE };
const SHARED_PARTITION = { topicIds: list(UUID), partition: VARINT };

/** They move objects between the image and pages (`pages/README.md`). */
const PAGE_RECORDS = {
  /** In each of the topics, one range in the new page takes the place of those that make up [baseOffset, endOffset). Their objects leave the image. */
  "ranges-paged": record(35, { ...WRITTEN_PAGE, ...SHARED_PARTITION, baseOffset: VARINT, endOffset: VARINT }),
  /** These objects have no references, and leave the image. The new page has none either. */
  "replaced-paged": record(36, { ...WRITTEN_PAGE, memberKeys: list(STRING) }),
  /** The members return, and their ranges take the place of the page's in each of the topics. The page becomes an ordinary object without references. */
  "paged-in": record(37, { objectKey: STRING, ...SHARED_PARTITION, members: PAGE_LIST }),
  /** As "paged-in", for a page that cannot be read. The list was rebuilt, and may leave offsets out. */
  "page-repaired": record(43, { objectKey: STRING, ...SHARED_PARTITION, baseOffset: VARINT, members: PAGE_LIST }),
};

const RECORDS = {
  "controller-elected": record(1, { nodeId: VARINT, epoch: VARINT, incarnation: UUID }),
  /** Without listeners it is the sign-off of a broker that stopped (`controller/sole-broker.ts`). */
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
    /** undefined in all but the last part of a commit that was split. */
    walCommitted: optional(WAL_POSITION),
    ranges: list(COMMITTED_RANGE),
  }),
  "objects-removed": record(9, { objectKeys: list(STRING) }),
  "object-written-off": record(10, { objectKey: STRING, nodeId: VARINT, walId: STRING }),
  "log-start-offset": record(11, { ...PARTITION, offset: VARINT }),
  /** Without a value, the default applies again. */
  "topic-config": record(12, { topicId: UUID, name: STRING, value: optional(STRING) }),
  "producer-id-block": record(13, { firstId: VARINT, count: VARINT, nodeId: VARINT }),
  "feature-level": record(14, { name: STRING, level: VARINT }),
  "change-outcome": record(15, { nodeId: VARINT, brokerEpoch: VARINT, sequence: VARINT, outcomes: BYTES }),
  /** A setting of a resource that is no topic: brokers, groups, client metrics. `resourceType` as in ConfigResource.Type. No value removes it. */
  config: record(16, { resourceType: VARINT, resourceName: STRING, name: STRING, value: optional(STRING) }),
  /** Ranges that end at or below `offset`, itself not above the log start, are dropped though no checkpoint covers them. */
  "ranges-released": record(17, { ...PARTITION, offset: VARINT }),
  /** From here on the log may hold what releases of a lower level cannot read. */
  "cluster-format": record(18, { level: VARINT }),
  /** Follows the registration of that epoch. */
  "broker-member": { number: 19, layout: MEMBER },
  /** The process of that registration has ended or is about to, and no partition depends on its WAL. */
  "broker-ended": record(20, { nodeId: VARINT, brokerEpoch: VARINT, reason: STRING }),
  "broker-removed": record(21, { nodeId: VARINT }),
  /** The new object takes the place of others. Those that nothing refers to afterwards are kept for a while: the time is the writer's. */
  "ranges-replaced": record(22, {
    objectKey: STRING,
    sizeBytes: VARINT,
    nodeId: VARINT,
    walId: SHARED_STRING,
    replacedAtMs: I64,
    replacements: list(REPLACEMENT),
  }),
  /** Log compaction has been up to `endOffset`. */
  "partition-cleaned": record(23, { ...PARTITION, endOffset: VARINT }),
  /** The topic, created just before, begins with what the source has in objects now: each partition up to its end offset. */
  "topic-forked": record(24, FORKED_TOPIC),
  /** No fork ends below `offset`: log compaction has removed records because of others that lie before it, or are committed before it. */
  "fork-limit": record(25, { ...PARTITION, offset: VARINT }),
  /** The ranges that make up [baseOffset, endOffset) are about to be replaced. They become a step of `uncleaned.ts`. */
  "uncleaned-kept": record(26, { ...PARTITION, baseOffset: VARINT, endOffset: VARINT, replacedAtMs: I64 }),
  /** The steps that were made up to that slot are dropped. */
  "uncleaned-released": record(27, { ...PARTITION, lastSlot: VARINT }),
  /** As "topic-forked", from the source as it would be without its steps. */
  "topic-restored": record(28, FORKED_TOPIC),
  /** The topic is deleted, and becomes a hidden fork under its id. */
  "topic-hidden": record(40, { topicId: UUID, hidden: HIDDEN }),
  /** A new hidden fork, with what the source has in objects now. */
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

/** A record type or version that this release does not know. */
export class UnknownRecord extends Error {
  override readonly name = "UnknownRecord";
}

export function writeRecord(writer: ByteWriter, record: MetadataRecord): void {
  // Type and body belong together by construction of MetadataRecord; the compiler cannot follow the index access.
  const { number, layout }: { number: number; layout: Layout<unknown> } = RECORDS[record.type];
  const body = new ByteWriter();
  layout.write(body, record);
  writer.varint(number);
  writer.varint(VERSION);
  writer.bytes(body.view());
}

/** Throws UnknownRecord or DamagedBytes. */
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
