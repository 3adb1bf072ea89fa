/** The request and response schemas of the HTTP routes for groups. */
import { z } from "@hono/zod-openapi";
import { Count, Int64, Int64OrNull, Offset, Order, PageQuery, Partition, pageOf, TopicName } from "../api-router.ts";

/** With three bytes for each, the id and a suffix still fit into a string of Kafka's protocol. */
const GROUP_ID_CHARACTERS_MAX = 10_000;
const PARTITIONS_MAX = 100_000;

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
  sort: z.enum(["name", "type", "state", "members", "lag", "lagMs", "committedAtMs"]).default("name"),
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
    lag: Lag,
    lagMs: LagMs,
    committedAtMs: CommittedAtMs,
    deleted: Deleted,
    stuck: z
      .object({ topic: z.string(), partition: Count, offset: Int64, forMs: z.number() })
      .nullable()
      .describe("The record at which the group has been stuck longest, if that is five minutes or more."),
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
    epoch: Count.nullable(),
    protocol: GroupType,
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

const STARTS = [
  z.strictObject({ kind: z.literal("earliest") }),
  z.strictObject({ kind: z.literal("latest") }),
  z.strictObject({ kind: z.literal("time"), timeMs: z.number().int().min(0).max(8.64e15) }),
  z.strictObject({ kind: z.literal("offset"), offset: Offset }),
] as const;
const Partitions = z.array(Partition).min(1).max(PARTITIONS_MAX).optional();
const Topics = z
  .array(z.strictObject({ name: TopicName, partitions: Partitions }))
  .min(1)
  .max(1000);
const OwnTopics = Topics.optional().describe(
  "The topics to change. Default: the group's topics, which for a streams group are its input topics.",
);
const NewGroupId = z
  .string()
  .min(1)
  .max(GROUP_ID_CHARACTERS_MAX)
  .refine((text) => text.isWellFormed(), "it has a lone surrogate")
  .openapi({ example: "audit" });
const NewType = z.enum(["consumer", "share"]).optional();
const dryRun = z.boolean().default(true);

export const GroupReset = z
  .strictObject({
    to: z.discriminatedUnion("kind", [...STARTS, z.strictObject({ kind: z.literal("shift"), by: Int64 })]),
    topics: OwnTopics,
    dryRun,
  })
  .openapi("GroupReset");
export type GroupReset = z.infer<typeof GroupReset>;

export const GroupCreation = z
  .strictObject({
    group: NewGroupId,
    type: NewType.describe("The group type. Default: consumer. It is a classic group until a member with another protocol joins."),
    to: z.discriminatedUnion("kind", STARTS),
    topics: Topics,
    dryRun,
  })
  .openapi("GroupCreation");
export type GroupCreation = z.infer<typeof GroupCreation>;

export const GroupCopy = z
  .strictObject({
    target: NewGroupId.describe("The group that receives the offsets. It is created if it is missing."),
    type: NewType.describe("The type of a new target. Default: that of the source."),
    topics: OwnTopics,
    overwrite: z.boolean().default(false).describe("Whether other offsets of the target are replaced."),
    dryRun,
  })
  .openapi("GroupCopy");
export type GroupCopy = z.infer<typeof GroupCopy>;

export const OffsetDeletion = z
  .strictObject({
    topic: TopicName,
    partitions: Partitions.describe(
      "The partitions whose offsets are deleted. Default: all. A share group deletes only the offsets of whole topics.",
    ),
    expected: z
      .array(z.strictObject({ partition: Partition, offset: z.union([Offset, z.null()]) }))
      .max(PARTITIONS_MAX)
      .optional()
      .describe("The offsets that a dry run has shown. If the group has others, the status is 409."),
    dryRun,
  })
  .openapi("OffsetDeletion");
export type OffsetDeletion = z.infer<typeof OffsetDeletion>;

export const GroupResetPlan = z
  .object({
    dryRun: z.boolean(),
    type: GroupType,
    partitions: z.array(
      z.object({
        topic: z.string(),
        partition: Count,
        from: Int64OrNull,
        to: Int64OrNull.describe("The new offset. It is null only in a deletion."),
        metadata: z.string().optional().describe("The metadata of a copied offset."),
      }),
    ),
    outOfRange: Count.describe("The number of partitions that lack the requested offset, and get their start or end."),
    warnings: z.array(z.string()),
  })
  .openapi("GroupResetPlan");
export type GroupResetPlan = z.infer<typeof GroupResetPlan>;

export const GroupOffsets = z
  .strictObject({
    type: NewType.describe("The type that the group must have, or gets if it is missing."),
    offsets: z
      .array(
        z.strictObject({
          topic: TopicName,
          partition: Partition,
          offset: Offset,
          metadata: z.string().max(GROUP_ID_CHARACTERS_MAX).optional(),
          expected: z
            .union([Offset, z.null()])
            .optional()
            .describe("The offset that a dry run has shown, or null for none. If it has changed, the status is 409."),
        }),
      )
      .min(1)
      .max(PARTITIONS_MAX),
  })
  .openapi("GroupOffsets");
export type GroupOffsets = z.infer<typeof GroupOffsets>;

const LetterEnds = z.array(z.strictObject({ partition: Partition, offset: Offset })).max(PARTITIONS_MAX);

export const DeadLetters = z
  .object({
    topic: z.string().nullable().describe("The dead-letter topic. Null: the group has no dead-letter topic."),
    progressGroup: z.string().describe("The group whose committed offsets record how far the dead letters were sent back."),
    waiting: Int64.describe("The number of records that were not sent back. Dead letters of other groups in the same topic count too."),
    allowed: z
      .object({ read: z.boolean(), sendBack: z.boolean() })
      .describe("What the ACLs allow this user. Sending back also needs READ and WRITE on each source topic."),
  })
  .openapi("DeadLetters");
export type DeadLetters = z.infer<typeof DeadLetters>;

export const LetterReturn = z
  .discriminatedUnion("dryRun", [
    z.strictObject({ dryRun: z.literal(true) }),
    z.strictObject({ dryRun: z.literal(false), until: LetterEnds }),
  ])
  .openapi("LetterReturn");
export type LetterReturn = z.infer<typeof LetterReturn>;

export const LetterStep = z
  .object({
    dryRun: z.boolean(),
    until: LetterEnds.describe(
      "The end offsets of the dead letters. Pass those of the dry run to each step. Later dead letters are not sent.",
    ),
    sent: z
      .array(z.object({ topic: z.string(), letters: Count }))
      .describe("The dead letters that were sent, by topic. A dry run reports what the first step would send."),
    withoutHeaders: Count.describe("The number of records that were sent without headers, because the original cannot be read."),
    skipped: z.object({
      foreign: Count.describe("The number of dead letters that are not from this group and its topics."),
      gone: Count.describe("The number of dead letters whose topic is deleted, or that have no payload and whose original cannot be read."),
      repeated: Count.describe("The number of duplicate dead letters for the same record."),
    }),
    remaining: Int64.describe("The records below `until` that are left for further steps."),
  })
  .openapi("LetterStep");
export type LetterStep = z.infer<typeof LetterStep>;
