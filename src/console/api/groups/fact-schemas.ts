/** The schema of what the brokers have seen of a group in the last hour. */
import { z } from "@hono/zod-openapi";
import { Count, Int64 } from "../api-router.ts";
import { ClientError, Series, StepTimes } from "../clients/client-schemas.ts";
import { NamedApplication } from "../cluster/cluster-schemas.ts";
import { ErrorCount, EventMember } from "./group-schemas.ts";

const recentOf = <Event extends z.ZodType>(event: Event) =>
  z.object({ count: Count, latest: z.array(event).readonly().describe("The last five, the latest first.") }).nullable();

export const GroupSubscription = z
  .object({
    topic: z.string(),
    subscribers: Count.describe("The number of members that subscribe to the topic."),
    client: z.string().nullable().describe("The client id of one of them."),
    partitions: Count.nullable().describe("0: the topic does not exist. Null: not known."),
    assigned: Count.describe("The partitions that are assigned to a member that subscribes to the topic."),
    misassigned: Count.describe("The partitions that are assigned only to members that do not subscribe to the topic."),
    problem: z.string().nullable().describe("A sentence, if the group is stable and no subscriber has some of the partitions."),
  })
  .openapi("GroupSubscription");
export type GroupSubscription = z.infer<typeof GroupSubscription>;

const Rewind = z.object({
  atMs: z.number(),
  topic: z.string(),
  partition: Count.describe("The first of the `partitions` that the commit has set back."),
  from: Int64,
  to: Int64,
  partitions: Count,
  by: z.enum(["member", "transaction", "other"]).describe("other: a client that is no member, such as a tool that resets offsets."),
  member: EventMember.nullable(),
  message: z.string(),
});

export const GroupFacts = z
  .object({
    errorCount: ErrorCount,
    errors: z.array(z.object({ application: NamedApplication, error: ClientError })).describe("The 10 latest kinds of errors."),
    connections: Count.nullable().describe("The open connections of the group's applications. Null: not known."),
    subscriptions: z
      .array(GroupSubscription)
      .nullable()
      .describe("Topics with a problem come first. Null: a streams group, a classic group that rebalances, or hidden members."),
    createdTopics: z.array(z.string()).describe("The group's topics that were created automatically for one of its applications."),
    rewinds: recentOf(Rewind).describe("The commits that went backwards. Null: not known."),
    replacements: recentOf(z.object({ atMs: z.number(), instance: z.string() })).describe(
      "The members that were replaced by a process with the same group.instance.id. Null: not known.",
    ),
    trend: z.object({ timesMs: StepTimes, members: Series, connections: Series, errors: Series, rewinds: Series, replacements: Series }),
  })
  .openapi("GroupFacts");
export type GroupFacts = z.infer<typeof GroupFacts>;
