/** The cluster as a whole, and its brokers. */

import { z } from "@hono/zod-openapi";
import { Count } from "../api-router.ts";
import { Latency, MissingBroker, NamedTopicStats, Rates, TopicStats } from "../stats/stats-schemas.ts";

/** A reference to a named schema cannot be null. */
const orNull = <Schema extends z.ZodType>(schema: Schema) => z.union([schema, z.null()]);

export const Attention = z
  .object({
    severity: z.enum(["error", "warning", "info"]),
    code: z.string().openapi({ description: "Stable.", example: "broker-silent" }),
    message: z.string(),
    remedy: z.string().nullable(),
    broker: Count.nullable(),
    atMs: z.number().optional().describe("When it happened, if it is about the past."),
    group: z.string().optional(),
    topic: z.string().optional(),
    partition: Count.optional(),
    transactionalId: z.string().optional(),
  })
  .openapi("Attention");
export type Attention = z.infer<typeof Attention>;

export const ClusterEvent = z
  .object({
    id: z.string().describe("The same at every broker."),
    atMs: z.number(),
    kind: z.string().openapi({ description: "Stable. Later releases may add kinds.", example: "taken-over" }),
    severity: z.enum(["error", "warning", "info"]),
    broker: Count.nullable(),
    message: z.string(),
    details: z.record(z.string(), z.unknown()).describe("The fields depend on the kind."),
  })
  .openapi("ClusterEvent");
export type ClusterEvent = z.infer<typeof ClusterEvent>;

export const ClusterEventList = z
  .object({ items: z.array(ClusterEvent).describe("The newest first."), total: Count })
  .openapi("ClusterEventList");
export type ClusterEventList = z.infer<typeof ClusterEventList>;

const BrokerFailure = z
  .object({
    broker: Count,
    rack: z.string().nullable(),
    atMs: z.number(),
    isRecent: z.boolean().describe("It was within the last day."),
    status: z.enum(["lost", "replaced", "back"]),
    replacedBy: Count.nullable(),
    count: Count.describe("The failures that have followed each other within a day."),
    takeover: z.object({ by: Count.nullable(), partitions: Count, tookMs: z.number() }).nullable(),
    message: z.string(),
  })
  .openapi("BrokerFailure");

const WalUse = z.object({ usedBytes: z.number(), capacityBytes: z.number() });

export const ClusterOverview = z
  .object({
    atMs: z.number(),
    clusterId: z.string(),
    version: z.string(),
    commit: z.string().describe("The commit from which the answering broker was built."),
    health: z.object({
      status: z.enum(["healthy", "degraded", "unhealthy", "unknown"]).describe("Unknown without DESCRIBE on the cluster."),
      headline: z.string().describe("A summary for people. It tells a problem of brokers from one of an application."),
      reasons: z.array(z.string()),
    }),
    attention: z.array(Attention).describe("The most severe first."),
    events: orNull(ClusterEventList).describe("The newest few."),
    totals: orNull(TopicStats).describe("Of the topics that the user may describe, without internal topics."),
    latency: Latency.nullable(),
    counts: z.object({
      topics: Count.nullable(),
      partitions: Count.nullable(),
      offlinePartitions: Count.nullable(),
      brokers: Count.nullable(),
      servingBrokers: Count.nullable(),
      connections: Count.nullable(),
    }),
    wal: WalUse.nullable().describe("The fullest."),
    busiestTopics: z.array(NamedTopicStats),
    missing: z.array(MissingBroker),
  })
  .openapi("ClusterOverview", { description: "What the user may not describe is null." });
export type ClusterOverview = z.infer<typeof ClusterOverview>;

export const WalSide = z
  .object({
    kind: z.enum(["device", "bucket", "peer"]),
    place: z.string().nullable().describe("Of a device or a bucket."),
    holder: Count.nullable().describe("The broker that stores a peer side."),
    holderZone: z.string().nullable(),
  })
  .openapi("WalSide");
export type WalSide = z.infer<typeof WalSide>;

export const Broker = z
  .object({
    id: Count,
    zone: z.string().nullable(),
    state: z.string().describe("serving, draining, silent, stopped or left. See also hasFailed."),
    hasFailed: z.boolean().describe("It did not stop by itself. The state is stopped during its takeover, and then left."),
    failure: orNull(BrokerFailure).describe("Its last one. After the broker is back, for a day."),
    isController: z.boolean(),
    addresses: z.array(z.object({ listener: z.string(), address: z.string(), protocol: z.string() })),
    version: z.string().nullable(),
    commit: z.string().nullable().describe("The commit from which it was built. Versions before 0.2.0 report none."),
    sinceMs: z.number().nullable(),
    partitions: Count.describe("Also of internal topics."),
    marks: z.array(z.string()).describe("leaving, operator (kept empty), slow, notice, unwritable, unreadable, unproven or unreachable."),
    problems: z.array(z.string()).describe("Why /readyz fails."),
    warnings: z.array(z.string()),
    rates: orNull(Rates),
    latency: Latency.nullable(),
    connections: Count.nullable(),
    load: z
      .object({ workBytes: z.number(), capacityBytes: z.number(), use: z.number(), isSaturated: z.boolean() })
      .nullable()
      .describe("As the balancer sees it. Work and capacity are a second, and a use of 1 is the capacity."),
    wal: z.object({
      id: z.string(),
      use: WalUse.nullable(),
      sides: z.array(WalSide),
      survives: z.string().nullable().describe("The loss of: nothing, process, machine, zone or all-machines."),
      caveat: z.string().nullable(),
      degraded: z.string().nullable(),
    }),
    takeover: z.object({ phase: z.enum(["suspected", "evacuating"]), by: Count.nullable(), attempt: Count }).nullable(),
    waitingPartitions: Count.describe("Nobody serves them, and their newest records are in a WAL of this broker."),
  })
  .openapi("Broker", { description: "What a broker must report itself is null if it does not." });
export type Broker = z.infer<typeof Broker>;

export const PartitionMove = z
  .object({
    state: z.enum(["running", "waiting", "planned", "done"]),
    from: Count,
    to: Count.nullable().describe("Null: the controller chooses a broker for each partition."),
    why: z.string(),
    count: Count,
    partitions: z.array(z.object({ topic: z.string(), partition: Count })).describe("The first five."),
    atMs: z.number().nullable().describe("When it ended."),
    pauseMs: z.number().nullable().describe("How long producers waited."),
  })
  .openapi("PartitionMove");
export type PartitionMove = z.infer<typeof PartitionMove>;

export const BrokerList = z
  .object({
    atMs: z.number(),
    brokers: z.array(Broker),
    removed: z.array(Broker).describe("Lost brokers that have left `brokers` after their takeover, and are still missed."),
    failures: z.array(Attention).describe("Of the last day, also of brokers that are no longer listed."),
    mayAlter: z.boolean().describe("The user may drain and forget brokers."),
    balance: z
      .object({
        mode: z
          .enum(["load", "joins", "off", "single", "unknown"])
          .describe("joins: only for brokers that join. single: cluster.brokers=one. unknown: the planner does not answer."),
        planner: Count.nullable(),
        clusterUse: z.number().nullable(),
        brokersWanted: Count.nullable(),
        holds: z.array(z.object({ rule: z.string(), message: z.string() })).describe("The rules that hold moves back."),
      })
      .openapi("Balance"),
    moves: z.array(PartitionMove).describe("A broker remembers its last 20 batches while it runs."),
    missing: z.array(MissingBroker),
  })
  .openapi("BrokerList");
export type BrokerList = z.infer<typeof BrokerList>;

export const DrainStart = z
  .object({
    moving: Count.describe("Partitions whose moves have begun."),
    hidden: Count.describe("Partitions that were not moved, because ACLs hide their topics from the user."),
  })
  .openapi("DrainStart");
export type DrainStart = z.infer<typeof DrainStart>;
