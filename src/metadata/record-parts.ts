/** Parts that several records and entities of the metadata have in common, and their one binary form (`layout.ts`). */
import { FLAG, I64, type Layout, optional, readList, STRING, struct, U32, UUID, VARINT, type ValueOf } from "./layout.ts";

/** `cluster-metadata.ts` explains these two. */
export const HIDDEN = struct({ cause: STRING, hiddenAtMs: I64, slot: VARINT, sizeBytes: VARINT, oldestMs: optional(I64) });
export const RETENTION = struct({ policy: STRING, ms: STRING, bytes: STRING });

export const LISTENER = struct({ name: STRING, host: STRING, port: VARINT, securityProtocol: STRING });
export type Listener = ValueOf<typeof LISTENER>;

/** `count` consecutive partitions owned by one broker, their tails in its WAL. */
export const PLACEMENT = struct({ nodeId: VARINT, walId: STRING, count: VARINT });
export type Placement = ValueOf<typeof PLACEMENT>;

/** `WalPosition` of storage, as stored. */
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

/** Read by hand, because every broker reads every range of the cluster. */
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
 * The ranges that make up exactly [baseOffset, endOffset) of a partition become one range of the new object. An empty one moves the checkpoint alone.
 */
export const REPLACEMENT = struct({
  topicId: UUID,
  partition: VARINT,
  baseOffset: VARINT,
  endOffset: VARINT,
  maxTimestampMs: I64,
  sizeBytes: VARINT,
  /** The new object holds the partition's newest checkpoint as well. */
  hasCheckpoint: FLAG,
});
export type ReplacementRecord = ValueOf<typeof REPLACEMENT>;

/** What the others need to know of a broker's process, to reach it and to take over its WAL. */
const MEMBER_INFO = struct({
  /** The newest cluster format that it reads. */
  formatLevel: VARINT,
  /** The boot id of its machine; empty: unknown. */
  machineId: STRING,
  /** `file:/absolute/path`, `block:/dev/...` or `memory:`. */
  walPlace: STRING,
  processId: VARINT,
  /** When the process started, in ticks after boot, and its process id namespace: tells it from others with its process id. Empty: unknown. */
  processStart: STRING,
  /** Where it listens to other brokers; port 0: nowhere. */
  peerHost: STRING,
  peerPort: VARINT,
  /** SHA-256 of its certificate, hexadecimal; empty: none. */
  fingerprint: STRING,
});
export type MemberInfo = ValueOf<typeof MEMBER_INFO>;

/** Describes the broker's registration `brokerEpoch`, which may have been replaced since (see `ClusterImage.getMember`). */
export const MEMBER = struct({ nodeId: VARINT, brokerEpoch: VARINT, member: MEMBER_INFO });

/** A list of names and values. It is sorted by name, so that equal configurations have equal bytes. */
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
