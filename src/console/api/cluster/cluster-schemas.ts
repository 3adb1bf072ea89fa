/** The HTTP API's response schemas for the cluster and its brokers. */

import { z } from "@hono/zod-openapi";
import { Attention } from "../../../client/admin/result-schemas.ts";
import { BrokerFailure, ClusterEvent, Takeover } from "../../../protocol/report-schemas.ts";
import { Count } from "../api-router.ts";
import { Latency, MissingBroker, NamedTopicStats, Rates, TopicStats } from "../stats/stats-schemas.ts";

/** Makes a named schema nullable through a union, because an OpenAPI reference to a named schema cannot be nullable itself. */
const orNull = <Schema extends z.ZodType>(schema: Schema) => z.union([schema, z.null()]);

export const ClusterEventList = z
  .object({ items: z.array(ClusterEvent).describe("The events, newest first."), total: Count })
  .openapi("ClusterEventList");
export type ClusterEventList = z.infer<typeof ClusterEventList>;

const WalUse = z.object({ usedBytes: z.number(), capacityBytes: z.number() });

export const ClusterOverview = z
  .object({
    atMs: z.number(),
    clusterId: z.string(),
    version: z.string(),
    commit: z.string().describe("The commit from which the responding broker was built."),
    health: z.object({
      status: z
        .enum(["healthy", "degraded", "unhealthy", "unknown"])
        .describe("The cluster's health. It is `unknown` without DESCRIBE on the cluster."),
      headline: z.string().describe("A summary for people. It distinguishes a problem of the brokers from a problem of an application."),
      reasons: z.array(z.string()),
    }),
    attention: z.array(Attention).describe("The items that need attention, most severe first."),
    events: orNull(ClusterEventList).describe("The most recent cluster events."),
    totals: orNull(TopicStats).describe("The totals of the topics that the user may describe, without internal topics."),
    latency: Latency.nullable(),
    counts: z.object({
      topics: Count.nullable(),
      partitions: Count.nullable(),
      offlinePartitions: Count.nullable(),
      brokers: Count.nullable(),
      servingBrokers: Count.nullable(),
      connections: Count.nullable(),
    }),
    wal: WalUse.nullable().describe("The usage of the fullest WAL."),
    busiestTopics: z.array(NamedTopicStats),
    missing: z.array(MissingBroker),
  })
  .openapi("ClusterOverview", { description: "An overview of the cluster. Fields that the user may not describe are null." });
export type ClusterOverview = z.infer<typeof ClusterOverview>;

export const WalSide = z
  .object({
    kind: z.enum(["device", "bucket", "peer"]),
    place: z.string().nullable().describe("The path of the device, or the URL of the bucket."),
    holder: Count.nullable().describe("The broker that stores this WAL replica, if the kind is `peer`."),
    holderZone: z.string().nullable(),
  })
  .openapi("WalSide");
export type WalSide = z.infer<typeof WalSide>;

export const Broker = z
  .object({
    id: Count,
    zone: z.string().nullable(),
    machine: z.string().nullable().describe("The host of the broker's machine. It is the same for all brokers of that machine."),
    machineId: z.string().nullable().describe("Tells machines with the same host apart. It changes when the machine reboots."),
    state: z.string().describe("The broker's state: serving, draining, silent, stopped or left. See also `hasFailed`."),
    hasFailed: z
      .boolean()
      .describe("Whether the broker stopped without a shutdown. Its state is `stopped` during the failover, and then `left`."),
    failure: orNull(BrokerFailure).describe("The broker's last failure. It is shown until a day after the broker's return."),
    isController: z.boolean(),
    addresses: z.array(z.object({ listener: z.string(), address: z.string(), protocol: z.string() })),
    version: z.string().nullable(),
    commit: z.string().nullable().describe("The commit from which the broker was built."),
    sinceMs: z.number().nullable(),
    partitions: Count.describe("The number of partitions that the broker leads, including those of internal topics."),
    marks: z
      .array(z.string())
      .describe(
        "Why the broker is cordoned: leaving, operator (drained), slow, notice, unwritable, unreadable, unproven, unreachable or keyless.",
      ),
    problems: z.array(z.string()).describe("The reasons why /readyz?strict fails. Each makes the cluster unhealthy."),
    isReady: z.boolean().nullable().describe("Whether /readyz succeeds. A broker can serve clients in spite of a problem."),
    warnings: z.array(z.string()),
    rates: orNull(Rates),
    latency: Latency.nullable(),
    connections: Count.nullable(),
    busyShare: z.number().nullable().describe("The share of the last 10 to 15 s in which the event loop was busy, from 0 to 1."),
    load: z
      .object({ workBytes: z.number(), capacityBytes: z.number(), use: z.number(), isSaturated: z.boolean() })
      .nullable()
      .describe(
        "The broker's load as the balancer sees it. Work (load) and capacity are in bytes per second. A use of 1 is full capacity.",
      ),
    wal: z.object({
      id: z.string(),
      use: WalUse.nullable(),
      sides: z.array(WalSide),
      survives: z.string().nullable().describe("The largest loss that the WAL survives: nothing, process, machine, zone or all-machines."),
      caveat: z.string().nullable(),
      degraded: z.string().nullable(),
      reason: z
        .string()
        .nullable()
        .describe(
          "With `auto:` in `wal`, why the remote replica is on a peer or in a zone bucket. Also why it stays on a drained or slow broker.",
        ),
    }),
    takeover: Takeover.nullable(),
    waitingPartitions: Count.describe("The number of partitions that are offline until a WAL of this broker is recovered."),
    waits: z
      .array(
        z.object({
          walId: z.string(),
          partitions: Count,
          cause: z.string().nullable().describe("Such as `second-side`, `failed` or `holder-down`. Later releases may add causes."),
          endsByItself: z.boolean().nullable().describe("False: it lasts until a broker, volume or bucket returns, or an operator acts."),
          leftMs: z.number().nullable().describe("The time until the takeover's next step, if that is known."),
          message: z.string(),
          remedy: z.string(),
        }),
      )
      .describe("For each WAL of `waitingPartitions`, why its partitions wait and how that ends."),
  })
  .openapi("Broker", { description: "A broker. The fields that it reports itself are null if it does not respond." });
export type Broker = z.infer<typeof Broker>;

export const PartitionMove = z
  .object({
    state: z.enum(["running", "waiting", "planned", "done"]),
    from: Count,
    to: Count.nullable().describe("The target broker. Null: the controller chooses a broker for each partition."),
    why: z.string(),
    count: Count,
    partitions: z.array(z.object({ topic: z.string(), partition: Count })).describe("The first five partitions of the move."),
    atMs: z.number().nullable().describe("The time at which the move ended."),
    pauseMs: z.number().nullable().describe("How long producers waited."),
  })
  .openapi("PartitionMove");
export type PartitionMove = z.infer<typeof PartitionMove>;

export const BrokerList = z
  .object({
    atMs: z.number(),
    brokers: z.array(Broker),
    removed: z.array(Broker).describe("Failed brokers that were removed from `brokers` after their failover, and have not been replaced."),
    failures: z.array(Attention).describe("The failures of the last day, including those of brokers that are no longer listed."),
    mayAlter: z.boolean().describe("Whether the user may drain and forget brokers."),
    balance: z
      .object({
        mode: z
          .enum(["load", "off", "single", "unknown"])
          .describe("The balancer's mode. single: cluster.brokers=one. unknown: the balancer does not respond."),
        planner: Count.nullable(),
        clusterUse: z.number().nullable(),
        brokersWanted: Count.nullable(),
        holds: z.array(z.object({ rule: z.string(), message: z.string() })).describe("The rules that currently prevent partition moves."),
      })
      .openapi("Balance"),
    moves: z.array(PartitionMove).describe("Partition moves. Each broker remembers its last 20 batches until it restarts."),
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
