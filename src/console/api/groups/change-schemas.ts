/** The request and response schemas of the HTTP routes that change a group's offsets, or send its dead letters back. */
import { z } from "@hono/zod-openapi";
import { Count, Int64, Int64OrNull, Offset, Partition, TopicName } from "../api-router.ts";
import { GROUP_ID_CHARACTERS_MAX, GroupType } from "./group-schemas.ts";

const PARTITIONS_MAX = 100_000;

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
