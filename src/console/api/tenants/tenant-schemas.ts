/** Tenants in the API. */
import { z } from "@hono/zod-openapi";
import { TENANT_NAME } from "../../../metadata/maps/tenants.ts";
import { Count, pageOf } from "../api-router.ts";
import { Principal } from "../permissions/permission-schemas.ts";
import { MissingBroker, TopicStats } from "../stats/stats-schemas.ts";

const TenantName = z.string().regex(TENANT_NAME, "a tenant's name has 1 to 32 lower-case letters and digits").openapi({ example: "shop" });
const Admins = z.array(Principal).max(100);
const Limit = z.number().int().min(1).nullable();

const LIMITS = {
  partitions: Limit,
  produceBytesPerSecond: Limit,
  fetchBytesPerSecond: Limit,
  requestPercentage: Limit,
};
const ABOUT_LIMITS = { description: "Null: no limit. The rates and the request time hold for each broker." };

export const Tenant = z
  .object({
    name: TenantName,
    admins: z.array(z.string()).describe("Principals. They may do everything inside the tenant."),
    isClosed: z.boolean().describe("Its members cannot log in. Its data stays."),
    limits: z.object(LIMITS).openapi(ABOUT_LIMITS),
    topics: Count,
    partitions: Count,
    users: Count.describe("Those with a password."),
  })
  .openapi("Tenant");
export type Tenant = z.infer<typeof Tenant>;

export const TenantRow = Tenant.extend({
  ...TopicStats.shape,
  dollarsPerMonth: z.number().nullable().describe("As `weir cluster cost --by tenant` has it. Null if a broker does not answer."),
}).openapi("TenantRow", { description: "The rates and the size are those of the topics that the user may describe." });
export type TenantRow = z.infer<typeof TenantRow>;

export const TenantList = pageOf(TenantRow)
  .extend({
    mayChange: z.boolean().describe("The user may create and change tenants."),
    missing: z.array(MissingBroker),
  })
  .openapi("TenantList");
export type TenantList = z.infer<typeof TenantList>;

export const TenantPath = z.object({ tenant: TenantName });

const SomeLimits = z.strictObject(LIMITS).partial().openapi(ABOUT_LIMITS);

export const NewTenant = z
  .strictObject({
    name: TenantName,
    admins: Admins.default([]),
    limits: SomeLimits.default({}),
    adopt: z.boolean().default(false).describe("Topics and groups that have the prefix already become the tenant's."),
  })
  .openapi("NewTenant");

export const TenantChange = z
  .strictObject({ addAdmins: Admins.default([]), removeAdmins: Admins.default([]), limits: SomeLimits.default({}) })
  .openapi("TenantChange");
