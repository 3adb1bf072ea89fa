/**
 * The zod schemas of those results of `client/admin/` that the HTTP API returns unchanged. The rules in the header of
 * `protocol/report-schemas.ts` apply to these schemas too.
 */
import { z } from "@hono/zod-openapi";
import { Count } from "../../protocol/report-schemas.ts";

export const NamedApplication = z
  .object({
    id: z.string().describe("The value for `application` in GET /clients."),
    principal: z.string().nullable(),
    clientId: z.string().nullable(),
  })
  .openapi("NamedApplication");
export type NamedApplication = Readonly<z.infer<typeof NamedApplication>>;

export const NamedApplications = z.array(NamedApplication).readonly();

/**
 * One item in the list of what needs an operator's attention. The severity "error" makes the cluster unhealthy, and "warning" makes it
 * degraded. An item about a client application does neither.
 */
export const Attention = z
  .object({
    severity: z.enum(["error", "warning", "info"]),
    code: z.string().openapi({ description: "A stable code for the kind of item.", example: "broker-silent" }),
    message: z.string(),
    remedy: z.string().nullable(),
    broker: Count.nullable(),
    atMs: z.number().optional().describe("The time of the event, if the item is about the past."),
    group: z.string().optional(),
    topic: z.string().optional(),
    partition: Count.optional(),
    transactionalId: z.string().optional(),
    applications: NamedApplications.optional().describe("The applications that cause a finding, as far as the user may see them."),
  })
  .openapi("Attention");
export type Attention = Readonly<z.infer<typeof Attention>>;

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
export type GroupSubscription = Readonly<z.infer<typeof GroupSubscription>>;
