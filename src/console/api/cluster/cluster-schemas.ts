/** The cluster as a whole, and its brokers. */
import { z } from "@hono/zod-openapi";
import { Latency, MissingBroker, NamedTopicStats, Rates, TopicStats } from "../stats/stats-schemas.ts";

const count = z.number().int();
const nodeId = z.number().int();
/** A reference to a named schema cannot be null. */
const orNull = <Schema extends z.ZodType>(schema: Schema) => z.union([schema, z.null()]);

export const Attention = z
  .object({
    severity: z.enum(["error", "warning", "info"]),
    code: z.string().openapi({ description: "Stable.", example: "broker-silent" }),
    message: z.string(),
    remedy: z.string().nullable(),
    broker: nodeId.nullable(),
    atMs: z.number().optional().openapi({ description: "When it happened, if it is about the past." }),
    group: z.string().optional(),
    topic: z.string().optional(),
    partition: count.optional(),
    transactionalId: z.string().optional(),
  })
  .openapi("Attention");
export type Attention = z.infer<typeof Attention>;

export const ClusterEvent = z
  .object({
    id: z.string().openapi({ description: "The same at every broker." }),
    atMs: z.number(),
    kind: z.string().openapi({ description: "Stable. Later releases may add kinds.", example: "taken-over" }),
    severity: z.enum(["error", "warning", "info"]),
    broker: nodeId.nullable(),
    message: z.string(),
    details: z.record(z.string(), z.unknown()).openapi({ description: "The fields depend on the kind." }),
  })
  .openapi("ClusterEvent");
export type ClusterEvent = z.infer<typeof ClusterEvent>;

export const ClusterEventList = z
  .object({ items: z.array(ClusterEvent).openapi({ description: "The newest first." }), total: count })
  .openapi("ClusterEventList");
export type ClusterEventList = z.infer<typeof ClusterEventList>;

const BrokerFailure = z
  .object({
    broker: nodeId,
    rack: z.string().nullable(),
    atMs: z.number(),
    isRecent: z.boolean().openapi({ description: "It was within the last day." }),
    status: z.enum(["lost", "replaced", "back"]),
    replacedBy: nodeId.nullable(),
    count: count.openapi({ description: "The failures that have followed each other within a day." }),
    takeover: z.object({ by: nodeId.nullable(), partitions: count, tookMs: z.number() }).nullable(),
    message: z.string(),
  })
  .openapi("BrokerFailure");

const WalUse = z.object({ usedBytes: z.number(), capacityBytes: z.number() });

export const ClusterOverview = z
  .object({
    atMs: z.number(),
    clusterId: z.string(),
    version: z.string(),
    commit: z.string().openapi({ description: "The commit from which the answering broker was built." }),
    health: z.object({
      status: z.enum(["healthy", "degraded", "unhealthy", "unknown"]).openapi({ description: "Unknown without DESCRIBE on the cluster." }),
      headline: z.string().openapi({ description: "A summary for people. It tells a problem of brokers from one of an application." }),
      reasons: z.array(z.string()),
    }),
    attention: z.array(Attention).openapi({ description: "The most severe first." }),
    events: orNull(ClusterEventList).openapi({ description: "The newest few." }),
    totals: orNull(TopicStats).openapi({ description: "Of the topics that the user may describe, without internal topics." }),
    latency: Latency.nullable(),
    counts: z.object({
      topics: count.nullable(),
      partitions: count.nullable(),
      offlinePartitions: count.nullable(),
      brokers: count.nullable(),
      servingBrokers: count.nullable(),
      connections: count.nullable(),
    }),
    wal: WalUse.nullable().openapi({ description: "The fullest." }),
    busiestTopics: z.array(NamedTopicStats),
    missing: z.array(MissingBroker),
  })
  .openapi("ClusterOverview", { description: "What the user may not describe is null." });
export type ClusterOverview = z.infer<typeof ClusterOverview>;

export const WalSide = z
  .object({
    kind: z.enum(["device", "bucket", "peer"]),
    place: z.string().nullable().openapi({ description: "Of a device or a bucket." }),
    holder: nodeId.nullable().openapi({ description: "The broker that stores a peer side." }),
    holderZone: z.string().nullable(),
  })
  .openapi("WalSide");
export type WalSide = z.infer<typeof WalSide>;

export const Broker = z
  .object({
    id: nodeId,
    zone: z.string().nullable(),
    state: z.string().openapi({ description: "serving, draining, silent, stopped or left. See also hasFailed." }),
    hasFailed: z.boolean().openapi({ description: "It did not stop by itself. The state is stopped during its takeover, and then left." }),
    failure: orNull(BrokerFailure).openapi({ description: "Its last one. After the broker is back, for a day." }),
    isController: z.boolean(),
    addresses: z.array(z.object({ listener: z.string(), address: z.string(), protocol: z.string() })),
    version: z.string().nullable(),
    commit: z.string().nullable().openapi({ description: "The commit from which it was built. Versions before 0.2.0 report none." }),
    sinceMs: z.number().nullable(),
    partitions: count.openapi({ description: "Also of internal topics." }),
    marks: z
      .array(z.string())
      .openapi({ description: "leaving, operator (kept empty), slow, notice, unwritable, unreadable, unproven or unreachable." }),
    problems: z.array(z.string()).openapi({ description: "Why /readyz fails." }),
    warnings: z.array(z.string()),
    rates: orNull(Rates),
    latency: Latency.nullable(),
    connections: count.nullable(),
    load: z
      .object({ workBytes: z.number(), capacityBytes: z.number(), use: z.number(), isSaturated: z.boolean() })
      .nullable()
      .openapi({ description: "As the balancer sees it. Work and capacity are a second, and a use of 1 is the capacity." }),
    wal: z.object({
      id: z.string(),
      use: WalUse.nullable(),
      sides: z.array(WalSide),
      survives: z.string().nullable().openapi({ description: "The loss of: nothing, process, machine, zone or all-machines." }),
      caveat: z.string().nullable(),
      degraded: z.string().nullable(),
    }),
    takeover: z.object({ phase: z.enum(["suspected", "evacuating"]), by: nodeId.nullable(), attempt: count }).nullable(),
    waitingPartitions: count.openapi({ description: "Nobody serves them, and their newest records are in a WAL of this broker." }),
  })
  .openapi("Broker", { description: "What a broker must report itself is null if it does not." });
export type Broker = z.infer<typeof Broker>;

export const PartitionMove = z
  .object({
    state: z.enum(["running", "waiting", "planned", "done"]),
    from: nodeId,
    to: nodeId.nullable().openapi({ description: "Null: the controller chooses a broker for each partition." }),
    why: z.string(),
    count,
    partitions: z.array(z.object({ topic: z.string(), partition: count })).openapi({ description: "The first five." }),
    atMs: z.number().nullable().openapi({ description: "When it ended." }),
    pauseMs: z.number().nullable().openapi({ description: "How long producers waited." }),
  })
  .openapi("PartitionMove");
export type PartitionMove = z.infer<typeof PartitionMove>;

export const BrokerList = z
  .object({
    atMs: z.number(),
    brokers: z.array(Broker),
    removed: z.array(Broker).openapi({ description: "Lost brokers that have left `brokers` after their takeover, and are still missed." }),
    failures: z.array(Attention).openapi({ description: "Of the last day, also of brokers that are no longer listed." }),
    mayAlter: z.boolean().openapi({ description: "The user may drain and forget brokers." }),
    balance: z
      .object({
        mode: z.enum(["load", "joins", "off", "single", "unknown"]).openapi({
          description: "joins: only for brokers that join. single: cluster.brokers=one. unknown: the planner does not answer.",
        }),
        planner: nodeId.nullable(),
        clusterUse: z.number().nullable(),
        brokersWanted: count.nullable(),
        holds: z.array(z.object({ rule: z.string(), message: z.string() })).openapi({ description: "The rules that hold moves back." }),
      })
      .openapi("Balance"),
    moves: z.array(PartitionMove).openapi({ description: "A broker remembers its last 20 batches while it runs." }),
    missing: z.array(MissingBroker),
  })
  .openapi("BrokerList");
export type BrokerList = z.infer<typeof BrokerList>;

export const DrainStart = z
  .object({
    moving: count.openapi({ description: "Partitions whose moves have begun." }),
    hidden: count.openapi({ description: "Partitions that were not moved, because ACLs hide their topics from the user." }),
  })
  .openapi("DrainStart");
export type DrainStart = z.infer<typeof DrainStart>;
