/** The structures that are used both in records of the metadata log and in metadata snapshots, with their binary encoding (`layout.ts`). */
import { FLAG, I64, type Layout, optional, readList, STRING, struct, U32, UUID, VARINT, type ValueOf } from "./layout.ts";

/**
 * `weir topic undelete` restores deleted records from a hidden copy of their topic. HIDDEN encodes why and when such a copy was made.
 * RETENTION encodes a topic's retention settings, which are also stored for that command.
 */
export const HIDDEN = struct({ cause: STRING, hiddenAtMs: I64, slot: VARINT, sizeBytes: VARINT, oldestMs: optional(I64) });
export const RETENTION = struct({ policy: STRING, ms: STRING, bytes: STRING });

export const LISTENER = struct({ name: STRING, host: STRING, port: VARINT, securityProtocol: STRING });
export type Listener = ValueOf<typeof LISTENER>;

/** Assigns `count` consecutive partitions to one broker. That broker's WAL `walId` holds their records until they are uploaded. */
export const PLACEMENT = struct({ nodeId: VARINT, walId: STRING, count: VARINT });
export type Placement = ValueOf<typeof PLACEMENT>;

/** The stored form of a position in a WAL. It has a log sequence number, the checksum of the preceding WAL commit and the WAL's epoch. */
export const WAL_POSITION = struct({ lsn: VARINT, predecessorChecksum: U32, walEpoch: VARINT });
export type StoredWalPosition = ValueOf<typeof WAL_POSITION>;

const COMMITTED_FIELDS = struct({
  topicId: UUID,
  partition: VARINT,
  leaderEpoch: VARINT,
  baseOffset: VARINT,
  endOffset: VARINT,
  maxTimestampMs: I64,
  sizeBytes: VARINT,
  hasCheckpoint: FLAG,
});

/**
 * The encoding of one partition's offset range in an uploaded object. Its `read` function is written by hand for speed, because every
 * broker decodes every such range in the cluster.
 */
export const COMMITTED_RANGE: typeof COMMITTED_FIELDS = {
  ...COMMITTED_FIELDS,
  read: (r) => ({
    topicId: r.uuid(),
    partition: r.varint(),
    leaderEpoch: r.varint(),
    baseOffset: r.varint(),
    endOffset: r.varint(),
    maxTimestampMs: r.i64(),
    sizeBytes: r.varint(),
    hasCheckpoint: r.boolean(),
  }),
};
export type CommittedRangeRecord = ValueOf<typeof COMMITTED_RANGE>;

/**
 * The encoding of a metadata change after merging or log compaction. It says that a partition's records in [baseOffset, endOffset) are now
 * stored in one new object. If the two offsets are equal, the new object holds only the partition's checkpoint of producer state.
 */
export const REPLACEMENT = struct({
  topicId: UUID,
  partition: VARINT,
  baseOffset: VARINT,
  endOffset: VARINT,
  maxTimestampMs: I64,
  sizeBytes: VARINT,
  /** If true, the partition's newest checkpoint of producer state also moves to the object that merging or log compaction has written. */
  hasCheckpoint: FLAG,
});
export type ReplacementRecord = ValueOf<typeof REPLACEMENT>;

/** Describes a broker's process, so that other brokers can connect to it and can recover its WAL after a failure. */
const MEMBER_INFO = struct({
  /** The newest cluster format that the broker's release can read. */
  formatLevel: VARINT,
  /** The Linux boot id of the broker's machine, a random id that the kernel generates at each boot. It is empty if it is unknown. */
  machineId: STRING,
  /** The location of the broker's WAL, which is `file:/absolute/path`, `block:/dev/...` or `memory:`. */
  walPlace: STRING,
  processId: VARINT,
  /**
   * The start time of the broker's process, in clock ticks after boot, and its PID namespace. Together they distinguish the process from
   * others with the same PID. The text is empty if they are unknown.
   */
  processStart: STRING,
  /** The host and port at which the process listens for other brokers. Port 0 means that it has no such listener. */
  peerHost: STRING,
  peerPort: VARINT,
  /** The SHA-256 of the process's TLS certificate, in hexadecimal. It is empty if the process has no certificate. */
  fingerprint: STRING,
});
export type MemberInfo = ValueOf<typeof MEMBER_INFO>;

/**
 * Encodes the details of a broker's process, such as its address, with the broker epoch under which that process registered. If the broker
 * has restarted since, its current epoch is higher and the details are outdated.
 */
export const MEMBER = struct({ nodeId: VARINT, brokerEpoch: VARINT, member: MEMBER_INFO });

/** Encodes settings as a list of names and values. The list is sorted by name, so that equal settings have equal bytes. */
export const CONFIGS: Layout<ReadonlyMap<string, string>> = {
  minBytes: 1,
  write(w, configs) {
    w.varint(configs.size);
    for (const name of [...configs.keys()].sort()) {
      w.string(name);
      w.string(configs.get(name)!);
    }
  },
  read: (r) => new Map(readList(r, 2, () => [r.string(), r.string()] as const)),
};
