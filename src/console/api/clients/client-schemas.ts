/** The request and response schemas of the HTTP routes for client applications and findings (detected problems that cause no error). */
import { z } from "@hono/zod-openapi";
import { Attention, NamedApplication, NamedApplications } from "../../../client/admin/result-schemas.ts";
import { ClientError, ClientTopic, Time } from "../../../protocol/report-schemas.ts";
import { Count, Flag, PageQuery, pageOf, TopicName } from "../api-router.ts";
import { GROUP_ID_CHARACTERS_MAX } from "../groups/group-schemas.ts";
import { MissingBroker } from "../stats/stats-schemas.ts";

const Texts = z.array(z.string()).readonly();

export const ClientQuery = PageQuery.extend({
  search: z.string().max(1000).optional().describe("A part of the client id, user, library or address. The search ignores case."),
  topic: TopicName.optional().describe(
    "Only the applications that use this topic or got an error for it, with their figures at the brokers where they did.",
  ),
  application: z.string().max(64).optional().describe("Only the application with this `id`."),
  problems: Flag.default("false").describe("Only the applications with a finding, or with an error that is a problem."),
  tools: Flag.default("false").describe("Also Weir's own command line and console. They are always listed if they write or cannot log in."),
});
export type ClientQuery = z.infer<typeof ClientQuery>;

export const FindingQuery = PageQuery.omit({ search: true }).extend({
  group: z.string().max(GROUP_ID_CHARACTERS_MAX).optional().describe("Only the findings about this group."),
  topic: TopicName.optional().describe("Only the findings about this topic."),
});

export const Finding = z
  .object({
    ...Attention.shape,
    applications: NamedApplications.describe("The applications that cause it, as far as the user may see them."),
  })
  .openapi("Finding", { description: "Trouble that causes no error. `message` says what was seen, and `remedy` what that usually means." });
export type Finding = z.infer<typeof Finding>;

export const FindingList = pageOf(Finding)
  .extend({ unchecked: Texts.describe("Sentences that say what was not checked, for example because a broker did not respond.") })
  .openapi("FindingList");
export type FindingList = z.infer<typeof FindingList>;

export const Silence = z
  .strictObject({
    code: z.string().max(100).openapi({ description: "The code of the finding.", example: "group-stuck" }),
    scope: z.enum(["group", "application"]),
    name: z
      .string()
      .max(GROUP_ID_CHARACTERS_MAX)
      .describe("The group's id, or the application's client id. A client id applies to all users."),
  })
  .openapi("Silence");
export type Silence = z.infer<typeof Silence>;

export const SilenceList = z.object({ items: z.array(Silence) }).openapi("SilenceList");
export type SilenceList = z.infer<typeof SilenceList>;

export const Series = z.array(z.number().nullable());
export const StepTimes = z
  .array(Time)
  .describe("A time for each 30 s of the last hour, oldest first. Each series has a value for each. Null: not known.");

export const ClientTrend = z
  .object({
    timesMs: StepTimes,
    errors: Series.describe("The number of errors that are problems, without throttling."),
    connections: Series.describe("The most open connections."),
    newProducers: Series,
    producedBytes: Series.describe("Bytes in a second."),
    fetchedBytes: Series.describe("Bytes in a second."),
    requests: Series.describe("Requests in a second."),
    throttledShare: Series,
  })
  .openapi("ClientTrend");
export type ClientTrend = z.infer<typeof ClientTrend>;

export const ClientApplication = z
  .object({
    id: z.string().describe("It follows from the user and the client id, and is the same at every broker."),
    principal: z.string().nullable().describe("Null: not authenticated. After a wrong password, it is the user that was tried."),
    clientId: z.string().nullable().describe("Null: no request has named one. Such clients are listed by address."),
    software: Texts.describe("Libraries with their versions."),
    addresses: Texts,
    listeners: Texts,
    zones: Texts,
    connections: Count.describe("The connections that are open now."),
    firstMs: Time,
    lastMs: Time,
    rates: z
      .object({ producedBytes: z.number(), fetchedBytes: z.number(), requests: z.number() })
      .describe("Amounts in a second, as means over the last minute."),
    throttledShare: z.number().describe("The greatest share of the last minute for which a broker has throttled it, from 0 to 1."),
    topics: z.array(ClientTopic).readonly(),
    errors: z.array(ClientError).readonly().describe("The latest first."),
    hints: z
      .array(z.object({ name: z.string(), text: z.string() }))
      .readonly()
      .describe("Client settings that cost the application or the cluster much."),
    groups: Texts.describe("The groups that it has joined or committed for in the last hour."),
    transactionalIds: Texts.describe("The transactional ids that it has used in the last hour."),
    givenAddresses: Texts.optional().describe(
      "The first few brokers that it was given, as host:port. Only if it has done nothing but ask for metadata.",
    ),
    newProducers: Count.nullable().describe(
      "The idempotent and transactional producers that it has started in the last hour. Null: not known.",
    ),
    createdTopics: Texts.describe("The last topics that were created automatically in the last hour, because it asked for them."),
    trend: z.union([ClientTrend, z.null()]).describe("Null without the parameter `application`."),
    findings: z.array(Finding).readonly(),
  })
  .openapi("ClientApplication", { description: "All connections of one user with one client id. Clients choose most of these texts." });
export type ClientApplication = z.infer<typeof ClientApplication>;

export const ClientList = pageOf(ClientApplication)
  .extend({
    findings: FindingList.describe("The first 20 findings for the applications of all pages, and those whose application is not known."),
    errors: pageOf(z.object({ application: z.object({ ...NamedApplication.shape, addresses: Texts }), error: ClientError })).describe(
      "The latest problem of each application of all pages. It has the 10 latest.",
    ),
    missing: z.array(MissingBroker),
    omittedCount: Count.describe("Applications that did not fit into the brokers' responses, summed over the brokers."),
    forgottenCount: Count.describe("Applications that brokers have forgotten in the last hour, because they had too many."),
  })
  .openapi("ClientList");
export type ClientList = z.infer<typeof ClientList>;
