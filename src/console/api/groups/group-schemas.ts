/** The request and response schemas of the HTTP routes that describe groups. */
import { z } from "@hono/zod-openapi";
import { NamedApplication, NamedApplications } from "../../../client/admin/result-schemas.ts";
import { EventMember } from "../../../protocol/report-schemas.ts";
import { Count, Int64, Int64OrNull, Order, PageQuery, pageOf, TopicName } from "../api-router.ts";

/**
 * The maximum length of a consumer group id. Even at three UTF-8 bytes a character, the id and a suffix such as ".dead-letters" fit into a
 * string of Kafka's protocol (32,767 bytes).
 */
export const GROUP_ID_CHARACTERS_MAX = 10_000;

const isComplete = z.boolean().describe("Whether all brokers responded. If not, some data is missing.");
const Lag = Int64OrNull.describe(
  "The lag in records, summed over the topics that the user may describe. Null: not known, or there are no offsets.",
);
const LagMs = z
  .number()
  .nullable()
  .describe("How long the oldest unread record has waited. Transaction markers and aborted records do not count. Null: not known.");
const CommittedAtMs = z.number().nullable().describe("The time of the last commit. Null in a share group.");
const Deleted = Int64.describe(
  "The number of offsets that were deleted before the group committed them. They count until an hour after the group has moved on.",
);
const Members = Count.nullable().describe("The number of members. Null: the user may not see the members, or they cannot be read.");
export const ErrorCount = Count.nullable().describe(
  "The errors of the last hour that are problems. Null: none is known, but a broker did not report all, or the user may not see all applications.",
);

const ALLOWED = { description: "What the ACLs allow this user. A change of offsets also needs READ on each topic." };

export const GroupType = z.enum(["classic", "consumer", "share", "streams"]).openapi("GroupType");

export const GroupPath = z.object({
  group: z.string().min(1).max(GROUP_ID_CHARACTERS_MAX).openapi({
    description:
      "The group's id, percent-encoded. One leading ~ is dropped. Add it to an id that is empty, has only dots, or begins with ~.",
    example: "billing",
  }),
});

export const GroupQuery = PageQuery.extend({
  type: GroupType.optional(),
  state: z.string().max(100).optional().describe("Lists only the groups in this state, such as Stable or Empty. Case is ignored."),
  topic: TopicName.optional().describe("Lists only the groups that have offsets or assignments in this topic."),
  sort: z
    .enum(["name", "status", "type", "state", "members", "lag", "lagMs", "committedAtMs"])
    .default("name")
    .describe("status: groups with errors or warnings, then running groups, and then the others by their last commit."),
  order: Order,
});
export type GroupQuery = z.infer<typeof GroupQuery>;

export const GroupRow = z
  .object({
    group: z.string(),
    type: GroupType,
    state: z.string(),
    coordinator: Count,
    members: Members,
    topics: z.array(z.string()).describe("The group's first five topics, in order of name."),
    topicCount: Count,
    lag: Lag,
    lagMs: LagMs,
    committedAtMs: CommittedAtMs,
    errorCount: ErrorCount,
  })
  .openapi("GroupRow");
export type GroupRow = z.infer<typeof GroupRow>;

export const GroupList = pageOf(GroupRow)
  .extend({ isComplete, allowed: z.object({ create: z.boolean() }).openapi(ALLOWED) })
  .openapi("GroupList");
export type GroupList = z.infer<typeof GroupList>;

export const LagSample = z.object({ atMs: z.number(), lag: Int64 }).openapi("LagSample");

export const TransactionQuery = PageQuery.omit({ search: true }).extend({ topic: TopicName.optional() });

export const OpenTransaction = z
  .object({
    topic: z.string(),
    partition: Count,
    firstOffset: Int64,
    waiting: Int64.describe("The number of offsets from `firstOffset` to the end of the partition."),
    state: z
      .enum(["ongoing", "ending", "hanging", "copied", "unknown"])
      .describe(
        "The state. hanging: no coordinator knows it. copied: it is open at the source of a link. unknown: a coordinator did not respond.",
      ),
    transactionalId: z.string().nullable().describe("The transactional id. It needs DESCRIBE on that id."),
    producerId: Int64OrNull.describe("The producer id. It needs DESCRIBE on the transactional id, or READ on the topic."),
    ageMs: z.number(),
    timesOutInMs: z.number().nullable().describe("The time until the transaction times out. Null: never, or not known."),
    applications: NamedApplications.describe("The applications that have used the transactional id in the last hour."),
    remedy: z.string(),
    command: z.string().nullable().describe("The command that aborts the transaction."),
  })
  .openapi("OpenTransaction");
export type OpenTransaction = z.infer<typeof OpenTransaction>;

export const OpenTransactionList = pageOf(OpenTransaction).extend({ isComplete }).openapi("OpenTransactionList");
export type OpenTransactionList = z.infer<typeof OpenTransactionList>;

export const GroupDetail = z
  .object({
    group: z.string(),
    type: GroupType,
    state: z.string(),
    coordinator: Count,
    assignor: z.string(),
    epoch: Count.nullable(),
    members: Members,
    idleMembers: z.string().nullable().describe("A sentence, if members have no partitions because there are too few partitions."),
    applications: NamedApplications.describe("The applications that have joined the group or committed for it in the last hour."),
    lag: Lag,
    lagMs: LagMs,
    committedAtMs: CommittedAtMs,
    deleted: Deleted,
    stuck: z
      .object({ topic: z.string(), partition: Count, offset: Int64, forMs: z.number() })
      .nullable()
      .describe(
        "The record that has waited longest for members, if that is five minutes or more. The findings say whether that is unusual.",
      ),
    transaction: z.union([OpenTransaction, z.null()]).describe("The open transaction that blocks the most records for this group."),
    heldPartitions: Count.describe("The number of partitions in which an open transaction blocks the group."),
    topics: z.array(z.object({ name: z.string(), partitions: Count, lag: Lag })),
    trend: z.array(LagSample).describe("The coordinator's samples of the last hour, rounded by up to 0.05 %, and the present lag."),
    isComplete,
    allowed: z.object({ reset: z.boolean(), copy: z.boolean(), delete: z.boolean() }).openapi(ALLOWED),
  })
  .openapi("GroupDetail");
export type GroupDetail = z.infer<typeof GroupDetail>;

export const PartitionQuery = PageQuery.extend({ sort: z.enum(["partition", "lag", "lagMs"]).default("partition"), order: Order });
export type PartitionQuery = z.infer<typeof PartitionQuery>;

export const GroupPartition = z
  .object({
    topic: z.string(),
    partition: Count,
    offset: Int64OrNull.describe("The committed offset, or the start offset of a share group."),
    end: Int64OrNull,
    lag: Int64OrNull,
    lagMs: LagMs,
    committedAtMs: CommittedAtMs,
    next: Int64OrNull.describe("The offset of the oldest unread record."),
    deleted: Deleted,
    transaction: z
      .union([OpenTransaction, z.null()])
      .describe("The open transaction that blocks a read_committed consumer at this offset."),
    members: Count.describe("The number of members to which the partition is assigned."),
    owner: z
      .object({ member: z.string(), client: z.string(), host: z.string() })
      .nullable()
      .describe("The member to which the partition is assigned. Null in a share group."),
    oldestAgeSeconds: z
      .number()
      .nullable()
      .describe("The age of the oldest unfinished record of a share group. It needs READ on the topic."),
  })
  .openapi("GroupPartition");
export type GroupPartition = z.infer<typeof GroupPartition>;

export const GroupPartitionList = pageOf(GroupPartition).extend({ isComplete }).openapi("GroupPartitionList");
export type GroupPartitionList = z.infer<typeof GroupPartitionList>;

const Assignment = z.array(z.object({ name: z.string(), partitions: z.array(Count) }));

export const GroupMember = z
  .object({
    member: z.string(),
    instance: z.string().nullable(),
    client: z.string(),
    host: z.string(),
    application: z.union([NamedApplication, z.null()]).describe("Null: it is not known, or the user may not see it."),
    epoch: Count.nullable(),
    protocol: GroupType,
    subscribed: z.array(z.string()).readonly().nullable().describe("The topics that it has subscribed to by name. Null: not known."),
    pattern: z.string().nullable().describe("The regular expression that it has subscribed to."),
    assigned: Assignment.describe("The assigned partitions, by topic."),
    target: Assignment.nullable().describe("The member's target assignment after the rebalance. Null in classic groups and share groups."),
    tasks: z
      .object({ process: z.string(), active: Assignment, standby: Assignment })
      .nullable()
      .describe("The member's tasks in a streams group, by subtopology."),
  })
  .openapi("GroupMember");
export type GroupMember = z.infer<typeof GroupMember>;

export const GroupMemberList = pageOf(GroupMember).openapi("GroupMemberList");
export type GroupMemberList = z.infer<typeof GroupMemberList>;

export const GroupEvent = z
  .object({
    atMs: z.number(),
    kind: z.string().describe("rebalance, offsets-expired or began-at-end. Later releases may add kinds."),
    message: z.string().describe("What happened, and why. Clients choose some of its words."),
    durationMs: z.number().nullable().optional().describe("The duration of a rebalance. Null: it has not ended."),
    cause: z.string().optional().openapi({ description: "A stable name for the cause of a rebalance.", example: "poll-timeout" }),
    member: EventMember.nullable().optional().describe("The member that caused a rebalance."),
    reason: z.string().nullable().optional().describe("The reason for a rebalance, in the client's words."),
    removed: z
      .array(z.object({ member: EventMember, cause: z.string(), reason: z.string().nullable() }))
      .readonly()
      .optional()
      .describe("A few other members that timed out during a rebalance."),
    memberCount: Count.optional().describe("The number of members after a rebalance."),
    topics: z.array(z.string()).readonly().optional().describe("Some of the topics whose offsets have expired."),
    partitions: Count.optional().describe("The number of partitions whose offsets have expired."),
    retentionMs: z.number().optional().describe("For how long the expired offsets were kept."),
    topic: z.string().optional().describe("The topic at whose end the group began."),
    records: z.number().optional().describe("The number of records that the group did not read, because it began at the end."),
  })
  .openapi("GroupEvent");
export type GroupEvent = z.infer<typeof GroupEvent>;

export const GroupEventList = z
  .object({
    items: z.array(GroupEvent).describe("The latest first."),
    sinceMs: z.number().nullable().describe("The coordinator may have missed or dropped earlier events. Null: it reports no history."),
  })
  .openapi("GroupEventList");
export type GroupEventList = z.infer<typeof GroupEventList>;
