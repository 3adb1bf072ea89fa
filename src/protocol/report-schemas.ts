/**
 * The Zod schemas for those parts of the brokers' reports that the HTTP API returns unchanged. The TypeScript types are derived from them,
 * so a new field appears in the OpenAPI document too. A new field must be optional, because a broker that is not upgraded yet does not send
 * it.
 *
 * Outside `console/`, import from this file only with `import type`. Brokers and commands then start without loading Zod.
 */
import { z } from "@hono/zod-openapi";

export const Count = z.number().int();

/** Offsets, lag and other 64-bit integers are decimal text, because JavaScript and many JSON parsers round large numbers. */
export const Int64 = z
  .string()
  .regex(/^-?\d{1,19}$/)
  .refine((text) => !/^-?\d+$/.test(text) || BigInt.asIntN(64, BigInt(text)) === BigInt(text), "does not fit into 64 bits")
  .openapi("Int64", { description: "A 64-bit integer as decimal text.", example: "9007199254740993" });

export const Time = z.number().describe("Milliseconds since 1970.");

/** One event in the cluster's history, such as a broker's start or failure. `metadata/maps/event-maps.ts` lists the kinds of events. */
export const ClusterEvent = z
  .object({
    id: z.string().describe("The event's id, which is the same at every broker."),
    atMs: z.number(),
    kind: z.string().openapi({ description: "A stable name for the kind of event. Later releases may add kinds.", example: "taken-over" }),
    severity: z.enum(["error", "warning", "info"]),
    broker: Count.nullable(),
    message: z.string(),
    details: z.record(z.string(), z.unknown()).describe("The details of the event. Their fields depend on the kind."),
  })
  .openapi("ClusterEvent");
export type ClusterEvent = Readonly<z.infer<typeof ClusterEvent>>;

/** The last failure of a broker. */
export const BrokerFailure = z
  .object({
    broker: Count,
    rack: z.string().nullable(),
    atMs: z.number(),
    isRecent: z.boolean().describe("Whether the failure was within the last day."),
    status: z.enum(["lost", "replaced", "back"]),
    replacedBy: Count.nullable(),
    count: Count.describe("The number of failures that followed each other within a day."),
    // The failover that followed the failure. It is null if there was none, or if it has not ended.
    takeover: z.object({ by: Count.nullable(), partitions: Count, tookMs: z.number() }).nullable(),
    message: z.string(),
  })
  .openapi("BrokerFailure");
export type BrokerFailure = Readonly<z.infer<typeof BrokerFailure>>;

export const Takeover = z.object({
  phase: z.enum(["suspected", "evacuating"]),
  // The node id of the broker that runs the failover. It is null if a starting broker or a command runs it.
  by: Count.nullable(),
  // The number of the current attempt to recover the failed broker's WAL. It is 0 if none has begun.
  attempt: Count,
});
export type Takeover = Readonly<z.infer<typeof Takeover>>;

export const ClientError = z
  .object({
    api: z.string().nullable().describe("The request, such as Produce. Null: the connection failed outside a request."),
    error: z.string().describe("Kafka's name of the error, or TLS_HANDSHAKE_FAILED, CONNECTION_CLOSED or THROTTLED."),
    topic: z.string().nullable(),
    group: z.string().nullable(),
    transactionalId: z.string().nullable(),
    reason: z.string().describe("The reason of a recent one. Settings and commands stand between backticks."),
    remedy: z.string().nullable(),
    isRoutine: z.boolean().describe("The error belongs to normal work, and clients handle it."),
    isProblem: z.boolean().describe("The error is not routine, and has occurred in the last hour."),
    count: Count,
    firstMs: Time,
    lastMs: Time,
  })
  .openapi("ClientError", { description: "Errors with the same request, error and resource. Names that you may not describe are null." });
export type ClientError = Readonly<z.infer<typeof ClientError>>;

/** A topic that an application has written or read through a broker in the last hour. */
export const ClientTopic = z
  .object({
    name: z.string(),
    producedBytes: z.number().nullable().describe("Bytes in a second. Null: the application has not written to the topic."),
    fetchedBytes: z.number().nullable().describe("Bytes in a second. Null: the application has not read the topic."),
    lastMs: Time,
  })
  .openapi("ClientTopic", { description: "A topic that an application has written or read in the last hour." });
export type ClientTopic = Readonly<z.infer<typeof ClientTopic>>;

/** A member of a group. `host` has no port, and lacks the leading slash that Kafka gives it. */
export const EventMember = z.object({ memberId: z.string(), clientId: z.string(), host: z.string() });
export type EventMember = Readonly<z.infer<typeof EventMember>>;

export const Rewind = z.object({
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
export type Rewind = Readonly<z.infer<typeof Rewind>>;

const Limit = z.number().int().min(1).nullable();

export const TENANT_LIMITS = {
  partitions: Limit,
  produceBytesPerSecond: Limit,
  fetchBytesPerSecond: Limit,
  requestPercentage: Limit,
  connections: Limit,
};
export const ABOUT_TENANT_LIMITS = { description: "The tenant's limits. Null: no limit. All but the partitions apply to each broker." };

export const TenantFields = z.object({
  name: z.string(),
  admins: z.array(z.string()).readonly().describe("The principals of the administrators. They may do everything inside the tenant."),
  groups: z
    .array(z.string())
    .readonly()
    .describe("Groups of single sign-on to which its administrators may grant roles. A star ends a prefix."),
  clients: z.array(z.string()).readonly().describe("OAuth clients whose service accounts are members. A star ends a prefix."),
  isClosed: z.boolean().describe("Whether the tenant is closed. Its members then cannot authenticate. Its data stays."),
  limits: z.object(TENANT_LIMITS).openapi(ABOUT_TENANT_LIMITS),
  topics: Count,
  partitions: Count,
  users: Count.describe("The number of the tenant's users that have a password."),
});
export type TenantFields = Readonly<z.infer<typeof TenantFields>>;
