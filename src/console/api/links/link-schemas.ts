/** The request and response schemas of the HTTP routes for cluster links. */
import { z } from "@hono/zod-openapi";
import { TOPIC_PATTERN } from "../../../config/topics/topic-names.ts";
import { Count, Flag, Int64, Int64OrNull, Order, PageQuery, pageOf } from "../api-router.ts";

const LinkName = z
  .string()
  .regex(/^[A-Za-z0-9][\w.-]{0,63}$/, "a link's name has up to 64 letters, digits, '.', '_' and '-', and begins with a letter or digit")
  .openapi({ example: "old" });
const Patterns = z
  .array(z.string().regex(TOPIC_PATTERN, "a pattern is a topic's name, in which * stands for any characters and ? for one"))
  .max(1000);
const AclMode = z.enum(["once", "follow", "none"]);
const TopicState = z.enum(["waiting", "copying", "following", "promoting", "stopped", "conflict", "promoted", "failed-over"]);

export const LinkPath = z.object({ link: LinkName });

export const LinkProblem = z
  .object({
    code: z.string(),
    message: z.string(),
    remedy: z.string().nullable().describe("How to fix the problem. The text may name options of `weir link`."),
    topic: z.string().nullable(),
  })
  .openapi("LinkProblem");
export type LinkProblem = z.infer<typeof LinkProblem>;

export const LinkNote = z
  .object({
    ...LinkProblem.shape,
    severity: z.enum(["problem", "warning"]).describe("The severity. A problem stops the link or a topic, and a warning does not."),
  })
  .openapi("LinkNote");
export type LinkNote = z.infer<typeof LinkNote>;

/** The progress of copying, for a link or one of its topics. Null means that a value is not known. */
const Progress = z.object({
  copiedShare: z.number().nullable().describe("The share of the source's offsets that is copied, from 0 to 1."),
  lagRecords: Int64OrNull,
  lagSeconds: z.number().nullable().describe("The loss window. Nothing that the source acknowledged earlier can be lost."),
  bytesLeft: z.number().nullable(),
  bytesPerSecond: z.number(),
  secondsLeft: z.number().nullable(),
});
export type Progress = z.infer<typeof Progress>;

export const LinkRow = z
  .object({
    name: z.string(),
    from: z.string().nullable().describe("The source's bootstrap servers. Null: the file NAME.properties in `link.dir` has the address."),
    state: z
      .enum(["problem", "waiting", "copying", "following", "switched"])
      .describe("The link's state. `waiting`: it has no topic yet. `switched`: all topics are promoted or failed over."),
    topics: Count,
    problems: Count,
    warnings: Count,
    ...Progress.shape,
  })
  .openapi("LinkRow");
export type LinkRow = z.infer<typeof LinkRow>;

const mayChange = z.boolean().describe("Whether the ACLs allow the user to create, switch and delete links.");

export const LinkList = pageOf(LinkRow).extend({ mayChange }).openapi("LinkList");
export type LinkList = z.infer<typeof LinkList>;

const Names = z.object({ first: z.array(z.string()).describe("The first 10 names."), total: Count });

export const LinkDetail = z
  .object({
    ...LinkRow.shape,
    sourceClusterId: z.string(),
    topicPatterns: z.array(z.string()),
    excludePatterns: z.array(z.string()),
    forwards: z.boolean(),
    acls: AclMode,
    tenant: z.string().nullable().describe("The tenant whose prefix the source's names get. Null: the link keeps them."),
    topicStates: z.array(z.object({ state: TopicState, count: Count })),
    groups: Count,
    notes: z.array(LinkNote.extend({ count: Count })).describe("The first problem or warning of each code, and how many have that code."),
    sourceUse: z.object({
      writtenTopics: Names.describe("Copies that a producer has written at the source itself in the last minute."),
      groups: Names.describe("Groups with members at the source."),
      switchedTopics: Names.describe("Topics that were used at the source after their switch."),
      isComplete: z.boolean().describe("Whether the lists are complete. They may not be while the link has a problem."),
    }),
    mayChange,
  })
  .openapi("LinkDetail");
export type LinkDetail = z.infer<typeof LinkDetail>;

const linkPageOf = <Item extends z.ZodType>(item: Item) => pageOf(item).extend({ link: LinkDetail });

export const LinkedTopicQuery = PageQuery.extend({
  state: TopicState.optional(),
  sort: z.enum(["name", "state", "copiedShare", "lagRecords", "lagSeconds", "secondsLeft", "directWriteAgeSeconds"]).default("name"),
  order: Order,
});
export type LinkedTopicQuery = z.infer<typeof LinkedTopicQuery>;

export const LinkedTopicRow = z
  .object({
    topic: z.string(),
    partitions: Count,
    state: TopicState,
    problem: z.union([LinkProblem, z.null()]),
    ...Progress.shape,
    directWriteAgeSeconds: z
      .number()
      .nullable()
      .describe("The time since a producer last wrote directly to the source. Null: no write was seen."),
  })
  .openapi("LinkedTopicRow");
export type LinkedTopicRow = z.infer<typeof LinkedTopicRow>;

export const LinkedTopicList = linkPageOf(LinkedTopicRow).openapi("LinkedTopicList");
export type LinkedTopicList = z.infer<typeof LinkedTopicList>;

export const LinkedGroupQuery = PageQuery.extend({ sort: z.enum(["name", "state", "membersAtSource"]).default("name"), order: Order });
export type LinkedGroupQuery = z.infer<typeof LinkedGroupQuery>;

export const LinkedGroupRow = z
  .object({
    group: z.string(),
    state: z.enum(["copying", "moved"]),
    membersAtSource: Count.nullable().describe("The number of members at the source. Null: the source does not respond."),
    topics: Names,
  })
  .openapi("LinkedGroupRow");
export type LinkedGroupRow = z.infer<typeof LinkedGroupRow>;

export const LinkedGroupList = linkPageOf(LinkedGroupRow).openapi("LinkedGroupList");
export type LinkedGroupList = z.infer<typeof LinkedGroupList>;

export const LinkNoteList = linkPageOf(LinkNote).openapi("LinkNoteList");
export type LinkNoteList = z.infer<typeof LinkNoteList>;

export const NewLink = z
  .strictObject({
    name: LinkName,
    from: z
      .string()
      .min(1)
      .max(2000)
      .optional()
      .describe("The source's bootstrap servers, as HOST:PORT,... Default: those of NAME.properties in each broker's `link.dir`."),
    topics: Patterns.default([]).describe("Patterns of the topics to copy. If it is empty, all topics except internal ones are copied."),
    excludes: Patterns.default([]),
    forwards: z.boolean().default(false).describe("Whether writes to the copies are forwarded to the source. Otherwise they are rejected."),
    acls: AclMode.default("follow"),
    tenant: z
      .string()
      .regex(/^[a-z0-9]{1,32}$/, "a tenant's name has up to 32 lower-case letters and digits")
      .optional()
      .describe("The tenant that gets the source's topics, groups, ACLs, quotas and schemas. The patterns match the source's names."),
    dryRun: z.boolean().default(false),
  })
  .openapi("NewLink");
export type NewLink = z.input<typeof NewLink>;

export const LinkPlan = z
  .object({
    sourceClusterId: z.string(),
    topics: z.array(z.object({ topic: z.string(), partitions: Count, records: Int64, sizeBytes: z.number().nullable() })),
    groups: Count,
    acls: Count,
    quotas: Count,
    estimatedSeconds: z.number().nullable().describe("The estimated time to copy. Only a dry run measures the speed."),
    warnings: z.array(LinkProblem).describe("Warnings about what will not be copied."),
    obstacles: z.array(LinkProblem).describe("The problems that prevent the creation of the link."),
  })
  .openapi("LinkPlan");
export type LinkPlan = z.infer<typeof LinkPlan>;

const chosen = Patterns.min(1).openapi({ description: "Topic name patterns. `*` selects all topics of the link.", example: ["*"] });

export const Promotion = z
  .strictObject({
    topics: chosen,
    force: z.boolean().default(false).describe("Whether to promote topics that clients still use at the source."),
    dryRun: z.boolean().default(true),
  })
  .openapi("Promotion");

export const Failover = z
  .strictObject({
    topics: chosen,
    acceptDataLoss: z.boolean().default(false).describe("Confirms the loss of data. Without it, the response only shows the loss."),
  })
  .openapi("Failover");

export const SwitchedTopic = z
  .object({
    topic: z.string(),
    outcome: z
      .enum(["done", "unchanged", "planned", "refused"])
      .describe("The outcome. `planned`: the topic would be switched, but nothing was changed."),
    problem: z.union([LinkProblem, z.null()]),
    pauseMs: z.number().nullable().describe("How long producers waited during a promotion."),
    lossSeconds: z.number().nullable().describe("The loss window of a failover. Null: not known."),
    lostRecords: Int64OrNull.describe("The number of records that a failover loses, as far as it is known."),
  })
  .openapi("SwitchedTopic");
export type SwitchedTopic = z.infer<typeof SwitchedTopic>;

export const SwitchResult = z.object({ topics: z.array(SwitchedTopic) }).openapi("SwitchResult");
export type SwitchResult = z.infer<typeof SwitchResult>;

export const LinkDeletionQuery = z.object({
  deleteTopics: Flag.default("false").describe("Whether to delete the topics that are still copies."),
  acceptDataLoss: Flag.default("false").describe(
    "Whether to delete copies even if they cannot be undeleted, and the source may lack their records.",
  ),
});
