/** The request and response schemas of the HTTP routes for tenants. */
import { z } from "@hono/zod-openapi";
import { TENANT_NAME } from "../../../metadata/maps/tenants.ts";
import { ABOUT_TENANT_LIMITS, TENANT_LIMITS, TenantFields } from "../../../protocol/report-schemas.ts";
import { pageOf } from "../api-router.ts";
import { Principal } from "../permissions/permission-schemas.ts";
import { MissingBroker, TopicStats } from "../stats/stats-schemas.ts";

const TenantName = z.string().regex(TENANT_NAME, "a tenant's name has 1 to 32 lower-case letters and digits").openapi({ example: "shop" });
const Admins = z.array(Principal).max(100);
const Patterns = z.array(z.string().min(1).max(201)).max(100).default([]);

export const Tenant = TenantFields.extend({ name: TenantName }).openapi("Tenant");
export type Tenant = z.infer<typeof Tenant>;

export const TenantRow = Tenant.extend({
  ...TopicStats.shape,
  dollarsPerMonth: z
    .number()
    .nullable()
    .describe("The monthly cost, as in `weir cluster cost --by tenant`. Null: a broker does not respond."),
}).openapi("TenantRow", {
  description: "A tenant with its usage. The rates and the size count only the topics that the user may describe.",
});
export type TenantRow = z.infer<typeof TenantRow>;

export const TenantList = pageOf(TenantRow)
  .extend({
    mayChange: z.boolean().describe("Whether the user may create and change tenants."),
    missing: z.array(MissingBroker),
  })
  .openapi("TenantList");
export type TenantList = z.infer<typeof TenantList>;

export const TenantPath = z.object({ tenant: TenantName });

export const DeletionQuery = z.object({
  releaseName: z
    .enum(["true", "false"])
    .default("false")
    .describe(
      "Whether the name becomes free, also that of a deleted tenant. Its certificates and tokens are then those of ordinary users.",
    ),
});

const SomeLimits = z.strictObject(TENANT_LIMITS).partial().openapi(ABOUT_TENANT_LIMITS);

export const NewTenant = z
  .strictObject({
    name: TenantName,
    admins: Admins.default([]),
    groups: Patterns,
    clients: Patterns,
    limits: SomeLimits.default({}),
    adopt: z.boolean().default(false).describe("Whether existing topics and groups with the prefix become the tenant's."),
    acceptConflicts: z.boolean().default(false).describe("Whether to adopt although that changes the meaning of a stored name or pattern."),
    dryRun: z.boolean().default(false).describe("Only report what would be adopted, and each conflict."),
  })
  .openapi("NewTenant");

const Findings = z.array(z.object({ code: z.string(), message: z.string(), remedy: z.string() }));

export const CreatedTenant = Tenant.extend({
  warnings: Findings.describe("What the creation has changed for the whole cluster, such as the cost of its first tenant."),
}).openapi("CreatedTenant");
export type CreatedTenant = z.infer<typeof CreatedTenant>;

export const AdoptionPlan = z
  .object({
    adopted: z.array(z.object({ kind: z.string().openapi({ example: "topic" }), name: z.string() })),
    conflicts: Findings.describe("What would stop working. The creation is refused unless it has `acceptConflicts`."),
    warnings: Findings.describe("What affects only members, later changes or the cluster's cost."),
  })
  .openapi("AdoptionPlan");
export type AdoptionPlan = z.infer<typeof AdoptionPlan>;

export const TenantChange = z
  .strictObject({
    addAdmins: Admins.default([]),
    removeAdmins: Admins.default([]),
    addGroups: Patterns,
    removeGroups: Patterns,
    addClients: Patterns,
    removeClients: Patterns,
    limits: SomeLimits.default({}),
  })
  .openapi("TenantChange");
