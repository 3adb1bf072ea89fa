/** The request and response schemas of the HTTP routes for topics. */

import { z } from "@hono/zod-openapi";
import { Count, Flag, Int64, Int64OrNull, Order, PageQuery, pageOf, TopicName, TopicPath, wholeNumber } from "../api-router.ts";
import { GapList } from "../records/gap-schema.ts";
import { MissingBroker, TopicStats } from "../stats/stats-schemas.ts";

const PARTITIONS_MAX = 1_000_000;
const SETTINGS_MAX = 100;
/** The maximum length of a setting's value. An error quotes the value, and a string of Kafka's protocol has at most 32,767 bytes. */
const VALUE_LENGTH_MAX = 8_000;
/** The last moment that a Date can hold. */
const TIME_MAX_MS = 8.64e15;

const PartitionCount = z.number().int().min(1).max(PARTITIONS_MAX);
const SettingValue = z
  .string()
  .max(VALUE_LENGTH_MAX)
  .describe("The setting's value. A duration or a size can have a unit: `3 days`, `50GB`.");
const settingsOf = <Value extends z.ZodType>(value: Value) =>
  z
    .record(z.string().max(249), value)
    .refine((settings) => Object.keys(settings).length <= SETTINGS_MAX, `at most ${SETTINGS_MAX} settings`)
    .openapi({ maxProperties: SETTINGS_MAX, example: { "retention.ms": "86400000" } });
const missing = z.array(MissingBroker).describe("The brokers whose partitions are missing from the stats.");

export const PartitionPath = TopicPath.extend({ partition: wholeNumber(0, PARTITIONS_MAX) });

export const TopicQuery = PageQuery.extend({
  sort: z.enum(["name", "partitions", "records", "storedBytes", "producedBytes", "fetchedBytes"]).default("name"),
  order: Order,
  internal: Flag.default("false").describe("Whether to include internal topics."),
});
export type TopicQuery = z.infer<typeof TopicQuery>;

export const TopicRow = z
  .object({
    name: TopicName,
    partitions: Count,
    isInternal: z.boolean(),
    ...TopicStats.shape,
    records: Int64OrNull.describe("End offsets minus start offsets, so a compacted topic may have fewer. Null: a leader has not reported."),
    cleanupPolicy: z
      .string()
      .nullable()
      .openapi({ description: "The topic's `cleanup.policy`. It is null without DESCRIBE_CONFIGS on the topic.", example: "delete" }),
  })
  .openapi("TopicRow");
export type TopicRow = z.infer<typeof TopicRow>;

export const TopicList = pageOf(TopicRow).extend({ missing }).openapi("TopicList");
export type TopicList = z.infer<typeof TopicList>;

export const TopicDetail = z
  .object({
    ...TopicRow.shape,
    id: z.string(),
    tenant: z.string().nullable().describe("The tenant to which the topic belongs."),
    copy: z
      .object({ link: z.string(), forwards: z.boolean(), isStopped: z.boolean() })
      .nullable()
      .describe("The cluster link that writes the topic. Its name is empty for a member of a tenant. Null: it is an ordinary topic."),
    allowed: z
      .object({
        read: z.boolean(),
        write: z.boolean(),
        delete: z.boolean(),
        deleteRecords: z.boolean(),
        empty: z.boolean(),
        addPartitions: z.boolean(),
        describeSettings: z.boolean(),
        changeSettings: z.boolean(),
        price: z.boolean(),
        describeLinks: z.boolean(),
      })
      .describe("What the ACLs allow the user."),
    missing,
  })
  .openapi("TopicDetail");
export type TopicDetail = z.infer<typeof TopicDetail>;

export const NewTopic = z
  .strictObject({
    name: TopicName.openapi({ example: "payments" }),
    partitions: PartitionCount.optional().openapi({ description: "The number of partitions. Default: `num.partitions`.", example: 3 }),
    settings: settingsOf(SettingValue).optional(),
  })
  .openapi("NewTopic");
export type NewTopic = z.infer<typeof NewTopic>;

const warning = z.string().nullable().describe("A warning that the change was made, but may not have the intended effect.");

export const CreatedTopic = z
  .object({
    name: TopicName,
    id: z.string(),
    partitions: Count.nullable().describe("The number of partitions. Null: the broker's default, which the user may not see."),
    warning,
  })
  .openapi("CreatedTopic");
export type CreatedTopic = z.infer<typeof CreatedTopic>;

export const PartitionQuery = PageQuery.omit({ search: true });

export const PartitionRow = z
  .object({
    partition: Count,
    owner: Count.nullable().describe("The node id of the partition's leader. Null: the partition is offline."),
    leaderEpoch: Count,
    startOffset: Int64OrNull.describe("The log start offset. Null: the leader does not respond."),
    endOffset: Int64OrNull,
    gaps: GapList,
  })
  .openapi("PartitionRow");
export type PartitionRow = z.infer<typeof PartitionRow>;

export const PartitionList = pageOf(PartitionRow).openapi("PartitionList");
export type PartitionList = z.infer<typeof PartitionList>;

export const PartitionTotal = z.strictObject({ total: PartitionCount }).openapi("PartitionTotal");

export const RecordDeletion = z
  .strictObject({
    before: z
      .string()
      .regex(/^\d{1,18}$/, "an offset is a whole number, 0 or more")
      .openapi({ description: "The first offset that stays, as decimal text.", example: "0" }),
  })
  .openapi("RecordDeletion");

export const PartitionStart = z
  .object({
    startOffset: Int64,
    deleted: Int64.nullable().describe("The number of offsets that were deleted permanently. Null: they were not counted."),
  })
  .openapi("PartitionStart");
export type PartitionStart = z.infer<typeof PartitionStart>;

export const Emptying = z
  .strictObject({
    dryRun: z.boolean().optional().describe("Only count the records."),
    acceptDataLoss: z.boolean().optional().describe("Confirms the loss of data. It is required for a topic with an Iceberg table."),
  })
  .openapi("Emptying");

export const EmptiedTopic = z
  .object({
    deleted: Int64.describe("The number of deleted offsets."),
    kept: Int64.describe("The number of offsets that are not deleted, because an open transaction precedes them."),
    tableLoss: z.string().optional().describe("A sentence about what happens to the topic's table."),
  })
  .openapi("EmptiedTopic");
export type EmptiedTopic = z.infer<typeof EmptiedTopic>;

export const SettingKind = z
  .object({
    name: z.string(),
    type: z.string().openapi({ description: "Kafka's name of the type.", example: "long" }),
    documentation: z.string().describe("The setting's documentation, as plain text."),
    hasEffect: z.boolean().describe("Whether the setting has an effect. If not, Weir only stores it."),
    note: z.string().describe("What the setting does in Weir."),
  })
  .openapi("SettingKind");
export type SettingKind = z.infer<typeof SettingKind>;

export const SettingKinds = z.object({ items: z.array(SettingKind) }).openapi("SettingKinds");
export type SettingKinds = z.infer<typeof SettingKinds>;

export const TopicSetting = SettingKind.extend({
  value: z.string().nullable(),
  source: z.string().openapi({
    description: "The source of the value: topic, dynamic broker, dynamic default, static broker or default.",
    example: "topic",
  }),
  default: z.string().nullable().describe("The value after a reset."),
}).openapi("TopicSetting");
export type TopicSetting = z.infer<typeof TopicSetting>;

export const TopicSettings = z.object({ items: z.array(TopicSetting) }).openapi("TopicSettings");
export type TopicSettings = z.infer<typeof TopicSettings>;

export const SettingChanges = z
  .strictObject({
    settings: settingsOf(SettingValue.nullable()),
    dryRun: z.boolean().optional().describe("Only check the change, and count the records that it deletes."),
    acceptDataLoss: z
      .boolean()
      .optional()
      .describe("Confirms the loss of data. It is required to shorten `weir.table.retention.ms` of a table with rows."),
  })
  .openapi("SettingChanges");

export const RecordLoss = z
  .object({
    isCounted: z.boolean().describe("Whether the records were counted. If not, the numbers are 0, although records may be deleted."),
    deleted: Int64.describe("The approximate number of records that are beyond the new retention."),
    compacted: Int64.describe(
      "The number of other records to which log compaction begins to apply. It keeps only the newest record of each key.",
    ),
    total: Int64,
  })
  .openapi("RecordLoss");
export type RecordLoss = z.infer<typeof RecordLoss>;

export const ChangedSettings = z
  .object({
    warning,
    loss: RecordLoss.optional(),
    tableLoss: z.string().optional().describe("A sentence about the rows that the topic's Iceberg table loses."),
  })
  .openapi("ChangedSettings");
export type ChangedSettings = z.infer<typeof ChangedSettings>;

export const TopicPrice = z
  .object({
    dollarsPerMonth: z.number().describe("The monthly cost of the topic's objects, and of its share of the requests at the current rate."),
    service: z.string().optional().describe("The object store whose prices are the default, such as S3."),
    objectBytes: z.number(),
    measuredSeconds: z.number().describe("The uptime of the broker that started last."),
  })
  .openapi("TopicPrice");
export type TopicPrice = z.infer<typeof TopicPrice>;

const WithoutSchemas = z.boolean().optional().describe("Allows a name in another tenant, although the schemas of the records stay behind.");

export const NewFork = z
  .strictObject({
    name: TopicName.openapi({ example: "orders-copy" }),
    atMs: z
      .number()
      .int()
      .min(0)
      .max(TIME_MAX_MS)
      .optional()
      .describe("The time of the fork. Each partition ends before its first batch with a record of this time or later. Default: now."),
    settings: settingsOf(SettingValue).optional(),
    withoutSchemas: WithoutSchemas,
  })
  .openapi("NewFork");
export type NewFork = z.infer<typeof NewFork>;

export const CreatedFork = z
  .object({
    name: TopicName,
    forkedAt: z
      .array(Int64)
      .nullable()
      .describe("The offset at which each partition was forked. Null: the user may not describe the fork's settings."),
    warning,
  })
  .openapi("CreatedFork");
export type CreatedFork = z.infer<typeof CreatedFork>;

export const PurgeQuery = z.object({
  acceptDataLoss: Flag.default("false").describe(
    "Confirms the loss of data. It is required if an Iceberg table has rows that cannot be rebuilt, and the deletion cannot be undone.",
  ),
});

export const DeletionQuery = PurgeQuery.extend({
  purge: Flag.default("false").describe("Deletes the topic permanently. If no live topic has this name, it purges the deleted one."),
});

export const DeletedTopicPath = TopicPath.extend({
  id: z
    .string()
    .regex(/^[\w-]{22}$/, "an id has 22 of the characters a-z, A-Z, 0-9, '_' and '-'")
    .openapi({ example: "b3JkZXJzLWV4YW1wbGUtMQ" }),
});

export const DeletedTopicRow = z
  .object({
    name: TopicName,
    id: z.string(),
    cause: z.string().openapi({
      description: "The cause: `deletion`, or `retention` for the records from before retention was shortened.",
      example: "deletion",
    }),
    partitions: Count,
    sizeBytes: z.number().describe("The size before Weir's compression."),
    deletedAtMs: z.number(),
    expiresAtMs: z.number(),
    holdsTableRows: z
      .boolean()
      .optional()
      .describe("Whether the topic's Iceberg table may have rows that cannot be rebuilt. Both then stay until the table is dropped."),
    allowed: z
      .object({ undelete: z.boolean(), purge: z.boolean() })
      .describe("What the ACLs allow this user. An undeletion also needs CREATE for the topic's name."),
  })
  .openapi("DeletedTopicRow");
export type DeletedTopicRow = z.infer<typeof DeletedTopicRow>;

export const DeletedTopicList = pageOf(DeletedTopicRow)
  .extend({
    undeleteMs: z.number().describe("How long a topic that is deleted now can be undeleted."),
    obstacle: z.string().nullable().describe("The reason why `undeleteMs` is 0."),
  })
  .openapi("DeletedTopicList");
export type DeletedTopicList = z.infer<typeof DeletedTopicList>;

export const Undeletion = z
  .strictObject({
    name: TopicName.optional().describe("The name of the restored topic. Default: its former name."),
    replace: z.boolean().optional().describe("Deletes a live topic of that name, even if it was not created automatically."),
    settings: settingsOf(SettingValue).optional(),
    withoutSchemas: WithoutSchemas,
  })
  .openapi("Undeletion");
export type Undeletion = z.infer<typeof Undeletion>;
