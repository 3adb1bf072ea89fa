/**
 * The messages between the command line and a broker for `weir cluster balance`. This file also has the message with which `weir cluster
 * drain --keep-empty` cordons a broker, and `undrain` uncordons it.
 */
import { json, ownCall, ownField } from "./own-tags.ts";

export interface NamedPartition {
  readonly topic: string;
  readonly partition: number;
}

/**
 * The load of one broker. `work` is its load and `capacity` the most that it can carry, both in bytes a second. `use` is its utilization
 * over 10 s, and `longUse` over 60 s. All four are null if the broker does not report its load.
 */
export interface BrokerBalance {
  readonly id: number;
  readonly rack: string | null;
  readonly partitions: number;
  readonly work: number | null;
  readonly capacity: number | null;
  readonly use: number | null;
  readonly longUse: number | null;
  readonly marks: readonly string[];
  readonly isSaturated: boolean;
}

export interface PlannedMove<Partition> {
  readonly from: number;
  readonly to: number;
  readonly reason: string;
  readonly why: string;
  readonly partitions: readonly Partition[];
}

/** A rule of the balancer that currently prevents a partition move. */
export interface Hold<Partition> {
  readonly rule: string;
  readonly message: string;
  readonly broker?: number | undefined;
  readonly partition?: Partition | undefined;
}

/**
 * The state of partition balancing. `Partition` is a type parameter because brokers name partitions to each other by topic id, and to
 * clients by topic name.
 */
export interface BalanceReport<Partition = NamedPartition> {
  readonly planner: number;
  readonly mode: "load" | "off";
  readonly meanUse: number;
  readonly patienceMs: number;
  /** The cluster's utilization and the number of brokers that it needs, for autoscalers. They are null if load reports are missing. */
  readonly clusterUse: number | null;
  readonly brokersWanted: number | null;
  readonly brokers: readonly BrokerBalance[];
  /** Present only if an explanation was requested. `nextRound` lists the moves that would happen if no time-based rule delayed them. */
  readonly nextRound?: readonly PlannedMove<Partition>[] | undefined;
  readonly holds?: readonly Hold<Partition>[] | undefined;
}

export interface BalanceRequest {
  readonly isExplained: boolean;
}

export interface MarkOrder {
  readonly nodeId: number;
  readonly isKeptEmpty: boolean;
}

export const BALANCE_CALL = ownCall<BalanceRequest, BalanceReport>(
  10_103,
  { encode: ({ isExplained }) => Uint8Array.of(Number(isExplained)), decode: (data) => ({ isExplained: data[0] === 1 }) },
  json(),
);

/**
 * A tagged field of AlterPartitionReassignments that cordons or uncordons a broker. A cordoned broker gets no partitions. The field has the
 * node id in 4 bytes, and then one byte that is 1 to cordon and 0 to uncordon. A server that has applied it repeats the field in its
 * response.
 */
export const MARK_ORDER = ownField<MarkOrder>(10_104, {
  encode({ nodeId, isKeptEmpty }) {
    const data = Buffer.alloc(5);
    data.writeInt32BE(nodeId);
    data[4] = Number(isKeptEmpty);
    return data;
  },
  decode: (data) => (data.length === 5 ? { nodeId: Buffer.from(data).readInt32BE(), isKeptEmpty: data[4] === 1 } : undefined),
});
