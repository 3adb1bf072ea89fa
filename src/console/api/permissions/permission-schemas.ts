/**
 * The HTTP API's schemas for users, roles, ACLs and quotas. Their names may contain any character, so requests carry them in the body or
 * the query, never in the path.
 */
import { z } from "@hono/zod-openapi";
import { Count, INT32_MAX, PageQuery } from "../api-router.ts";

const NAME_LENGTH_MAX = 2000;
const Name = z.string().min(1).max(NAME_LENGTH_MAX);
const UserName = Name.openapi({ example: "billing" });
export const Principal = Name.regex(/^[^:]+:[\s\S]/, "a principal is TYPE:NAME, as in User:alice").openapi({ example: "User:billing" });
const Password = z
  .string()
  .min(1)
  .max(1000)
  .openapi({ format: "password", description: "The password. Only the SCRAM keys that are derived from it are stored." });
const Mechanism = z.enum(["SCRAM-SHA-256", "SCRAM-SHA-512"]);
const RoleName = z.enum(["admin", "operator", "producer", "consumer", "viewer"]);
const Resource = z.enum(["TOPIC", "GROUP", "CLUSTER", "TRANSACTIONAL_ID", "DELEGATION_TOKEN", "USER"]);
const Pattern = z.enum(["LITERAL", "PREFIXED"]);
const Permission = z.enum(["ALLOW", "DENY"]);
const Operation = z.enum([
  "ALL",
  "READ",
  "WRITE",
  "CREATE",
  "DELETE",
  "ALTER",
  "DESCRIBE",
  "CLUSTER_ACTION",
  "DESCRIBE_CONFIGS",
  "ALTER_CONFIGS",
  "IDEMPOTENT_WRITE",
  "CREATE_TOKENS",
  "DESCRIBE_TOKENS",
  "TWO_PHASE_COMMIT",
]);
const DryRun = z.boolean().default(false).describe("Only report what would change.");

export const AccessRules = z
  .object({
    principal: z.string().describe("The principal of the user."),
    acls: z
      .enum(["off", "log-only", "enforced"])
      .describe("Whether ACLs are enforced, as set by `authorizer.class.name` and `authorizer.log.only`."),
    isAllowedWithoutAcl: z.boolean().describe("Whether a resource without any ACL is open to everybody."),
    hasLogins: z.boolean().describe("Whether a Kafka listener of this broker requires SASL authentication."),
    mayChangeRights: z.boolean().describe("Whether the user may change users, roles and ACLs, at least those of a tenant."),
    mayChangeQuotas: z.boolean(),
    roles: z.array(z.object({ name: RoleName, summary: z.string(), takes: z.array(Resource), needs: z.array(Resource) })),
  })
  .openapi("AccessRules");
export type AccessRules = z.infer<typeof AccessRules>;

export const User = z
  .object({ name: z.string(), credentials: z.array(z.object({ mechanism: Mechanism, iterations: Count })) })
  .openapi("User");
export type User = z.infer<typeof User>;

export const UserRow = User.extend({
  roles: z.array(RoleName),
  isSuperUser: z.boolean().optional().describe("Whether the user is a super user. It needs DESCRIBE_CONFIGS on the cluster."),
}).openapi("UserRow");
export type UserRow = z.infer<typeof UserRow>;

export const NewUser = z
  .strictObject({
    name: UserName,
    password: Password,
    mechanisms: z.array(Mechanism).min(1).max(2).default(["SCRAM-SHA-256", "SCRAM-SHA-512"]),
  })
  .openapi("NewUser");
export const NewPassword = z.strictObject({ name: UserName, password: Password }).openapi("NewPassword");
export const UserRemoval = z.strictObject({ name: UserName }).openapi("UserRemoval");

export const AclRow = z
  .object({
    resource: Resource,
    name: z.string(),
    pattern: Pattern,
    principal: z.string(),
    host: z.string(),
    operation: Operation,
    permission: Permission,
  })
  .openapi("Acl");
export type AclRow = z.infer<typeof AclRow>;

export const AclEdit = z
  .strictObject({
    resource: Resource,
    name: Name.openapi({
      description: "The name of the resource. `*` stands for all. The cluster's name is `kafka-cluster`.",
      example: "orders",
    }),
    pattern: Pattern.default("LITERAL"),
    principal: Principal,
    host: Name.default("*").describe("The client's host: `*`, an IP address or a network such as 10.0.0.0/8."),
    operation: Operation,
    permission: Permission.default("ALLOW"),
    dryRun: DryRun,
  })
  .openapi("AclEdit");

export const NewAcl = z
  .strictObject({
    ...AclEdit.shape,
    asTyped: z.boolean().default(false).describe("Adds the ACL although its host, or a name in a DENY, looks mistyped."),
  })
  .openapi("NewAcl");

export const AclQuery = PageQuery.extend({
  resource: Resource.optional(),
  name: Name.optional().describe("Lists only the ACLs that apply to the resource of this name, including prefixed and wildcard ACLs."),
  principal: Name.optional(),
  operation: Operation.optional(),
  permission: Permission.optional(),
});

export const AclChange = z
  .object({
    acls: z.array(AclRow).describe("The ACLs that are added or removed."),
    ownLoss: z
      .enum(["none", "some", "control"])
      .describe("What the user loses: nothing, some permission, or the permission to change ACLs, and so to undo this."),
    warnings: z.array(z.string()).describe("Always empty."),
  })
  .openapi("AclChange");
export type AclChange = z.infer<typeof AclChange>;

const Names = z.array(z.string()).describe("Resource names. A prefix ends with `*`.");
export const RoleRow = z
  .object({
    principal: z.string(),
    role: z.union([RoleName, z.null()]).describe("The role. Null stands for ACLs that belong to no role."),
    topics: Names,
    groups: Names,
    transactionalIds: Names,
  })
  .openapi("RoleRow");
export type RoleRow = z.infer<typeof RoleRow>;

export const RoleEdit = z
  .strictObject({
    role: RoleName,
    principal: Principal,
    scope: z
      .array(z.strictObject({ resource: z.enum(["TOPIC", "GROUP", "TRANSACTIONAL_ID"]), name: Name, pattern: Pattern.default("LITERAL") }))
      .max(100)
      .default([])
      .describe("The role's resources. If empty, the role is granted for the whole cluster, or revoked wherever the principal has it."),
    dryRun: DryRun,
  })
  .openapi("RoleEdit");
export type RoleEdit = z.infer<typeof RoleEdit>;

function entityOf(name: z.ZodString) {
  const part = name.nullable().optional();
  const description = "A user, a client id, both, or an IP address. null is the default for all that have no quota of their own.";
  return z.strictObject({ user: part, clientId: part, ip: part }).openapi({ description, minProperties: 1, example: { user: "billing" } });
}

const wholeUpTo = (max: number) => z.number().int().min(1).max(max).optional();
const Rate = z.number().positive().max(Number.MAX_SAFE_INTEGER).optional();
const NewValues = z.strictObject({
  producer_byte_rate: wholeUpTo(Number.MAX_SAFE_INTEGER),
  consumer_byte_rate: wholeUpTo(Number.MAX_SAFE_INTEGER),
  request_percentage: Rate,
  controller_mutation_rate: Rate,
  connection_creation_rate: wholeUpTo(INT32_MAX).describe(
    "New connections per second. It is the only quota for an IP address, and applies to nothing else.",
  ),
});
export type QuotaName = keyof z.infer<typeof NewValues>;

export const Quota = z
  .object({
    entity: entityOf(z.string()),
    values: z.record(z.string(), z.number()).describe("The quota values, by Kafka's names. They are doubles, as in Kafka's protocol."),
  })
  .openapi("Quota");
export type Quota = z.infer<typeof Quota>;

export const NewQuota = z
  .strictObject({
    entity: entityOf(Name),
    values: NewValues,
    keepOthers: z.boolean().default(false).describe("Keeps the quotas that are not named."),
  })
  .openapi("NewQuota");
export const QuotaRemoval = z.strictObject({ entity: entityOf(Name) }).openapi("QuotaRemoval");
