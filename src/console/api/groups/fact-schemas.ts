/**
 * The response schema for a consumer group's activity in the last hour: its errors, subscriptions, offset commits that went backwards, and
 * replaced members.
 */
import { z } from "@hono/zod-openapi";
import { GroupSubscription, NamedApplication } from "../../../client/admin/result-schemas.ts";
import { ClientError, Rewind } from "../../../protocol/report-schemas.ts";
import { Count } from "../api-router.ts";
import { Series, StepTimes } from "../clients/client-schemas.ts";
import { ErrorCount } from "./group-schemas.ts";

const recentOf = <Event extends z.ZodType>(event: Event) =>
  z.object({ count: Count, latest: z.array(event).readonly().describe("The last five, the latest first.") }).nullable();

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
