/** The commands of `weir tenant`. A change needs ALTER on the cluster. */
import { allows, describeFormatNeed } from "../../metadata/cluster-format.ts";
import { findTenantOfName, listTenants, TENANT_NAME, TENANTS, type Tenant } from "../../metadata/tables/tenants.ts";
import {
  TENANT_CALL,
  type TenantAnswer,
  type TenantQuestion,
  type TenantReport,
  type TenantSettings,
} from "../../protocol/tenants/tenant-call.ts";
import type { RequestContext } from "../handler.ts";
import { awaitPropagation } from "../propagation.ts";
import { retryConflicts } from "../retry-conflicts.ts";
import { CHANGE_TENANTS, isAllowedOnCluster, RIGHTS, refusalOf } from "../rights.ts";
import type { ApiServices } from "../services.ts";
import type { OwnService } from "./own-service.ts";

export const TENANT_SERVICE: OwnService<TenantQuestion, TenantAnswer> = {
  call: TENANT_CALL,
  permission: "per-resource",
  isBare: true,
  answer(services, question, context) {
    if (question.verb === "list") return report(services, listVisible(services, context));
    if (!isAllowedOnCluster(services, context, CHANGE_TENANTS)) return refusalOf(CHANGE_TENANTS);
    const { metadata } = services;
    const { verb, name, settings } = question;
    if (!allows(metadata.image, "tenants")) return refuse("cluster-format-old", describeFormatNeed("tenants", "A tenant"), "");
    if (!TENANT_NAME.test(name))
      return refuse("tenant-name-invalid", "The name is not valid.", "Use up to 32 lower-case letters and digits.");
    return retryConflicts(services, { subject: "tenant", failedEvent: "acl.change-failed" }, async ({ deadlineMs, endMs }) => {
      const before = TENANTS.get(metadata.image, name);
      if (verb === "create" && before !== undefined) return refuse("tenant-exists", `The tenant ${name} exists already.`, "");
      if (verb === "set" && before === undefined) return refuse("tenant-unknown", `There is no tenant ${name}.`, "");
      const tenant = applySettings(before ?? { name, admins: [], limits: {}, isClosed: false }, settings);
      const [outcome] = await metadata.alterConfigs([TENANTS.change(metadata.image, name, [[name, tenant]])], deadlineMs);
      if (outcome === "conflict") return outcome;
      await awaitPropagation(services, endMs);
      return report(services, [tenant]);
    });
  },
};

function refuse(reason: string, message: string, remedy: string): TenantAnswer {
  return { kind: "refused", reason, message, remedy };
}

function applySettings(tenant: Tenant, { addAdmins = [], removeAdmins = [], limits, isClosed = tenant.isClosed }: TenantSettings): Tenant {
  const admins = [...new Set([...tenant.admins, ...addAdmins])].filter((admin) => !removeAdmins.includes(admin));
  const set = Object.entries({ ...tenant.limits, ...limits }).filter(([, value]) => value !== null);
  return { ...tenant, admins, limits: Object.fromEntries(set), isClosed };
}

function listVisible(services: ApiServices, context: RequestContext): readonly Tenant[] {
  const { authorizer, metadata } = services;
  if (isAllowedOnCluster(services, context, RIGHTS[60].reports, true)) return listTenants(metadata.image);
  const own = authorizer.findTenant(context.connection);
  return own === undefined ? authorizer.listAdministered(context.connection) : [own];
}

function report({ metadata: { image }, credentials }: ApiServices, tenants: readonly Tenant[]): TenantAnswer {
  const topics = Map.groupBy(image.topics(), ({ name }) => findTenantOfName(image, name)?.name);
  const users = Map.groupBy(credentials.users(), (name) => findTenantOfName(image, name)?.name);
  const toReport = ({ name, admins, isClosed, limits }: Tenant): TenantReport => ({
    name,
    admins,
    isClosed,
    limits: {
      partitions: limits.partitions ?? null,
      produceBytesPerSecond: limits.produceBytesPerSecond ?? null,
      fetchBytesPerSecond: limits.fetchBytesPerSecond ?? null,
      requestPercentage: limits.requestPercentage ?? null,
    },
    topics: topics.get(name)?.length ?? 0,
    partitions: (topics.get(name) ?? []).reduce((sum, { partitionCount }) => sum + partitionCount, 0),
    users: users.get(name)?.length ?? 0,
  });
  return { kind: "tenants", tenants: tenants.map(toReport) };
}
