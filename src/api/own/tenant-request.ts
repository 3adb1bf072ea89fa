/** Serves the `weir tenant` commands. A change needs ALTER on the cluster, and succeeds when every running broker has applied it. */
import { readAuthorizerSettings, STANDARD_AUTHORIZER } from "../../config/security/authorizer-settings.ts";
import { allows, describeFormatNeed } from "../../metadata/cluster-format.ts";
import type { ImageView } from "../../metadata/cluster-metadata.ts";
import { findObstacle } from "../../metadata/maps/tenant-rules.ts";
import { findTenantOfMember, findTenantOfName, listTenants, TENANTS, type Tenant, toTenantPrefix } from "../../metadata/maps/tenants.ts";
import { ErrorCodes, errorInfo } from "../../protocol/error-codes.ts";
import {
  TENANT_CALL,
  type TenantAnswer,
  type TenantReport,
  type TenantRequest,
  type TenantSettings,
} from "../../protocol/tenants/tenant-call.ts";
import type { ApiError } from "../answers.ts";
import { logAction } from "../audit.ts";
import type { RequestContext } from "../handler.ts";
import { CHANGE_TENANTS, isAllowedOnCluster, PERMISSIONS, refusalOf } from "../permissions.ts";
import { awaitPropagation } from "../propagation.ts";
import { retryConflicts } from "../retry-conflicts.ts";
import type { ApiServices } from "../services.ts";
import { findTakenName } from "../tenants/taken-names.ts";
import type { OwnService } from "./own-service.ts";
import { findRequestError, MAX_ADMINS, refuse } from "./tenant-checks.ts";

type TenantChange = Exclude<TenantRequest, { readonly verb: "list" }>;

/** Tenants are never removed, so they could fill the image. */
const MAX_TENANTS = 10_000;
/** Shorter than the patience of clients, so that they receive UNCONFIRMED. */
const CHANGE_WITHIN_MS = 10_000;
const UNCONFIRMED: ApiError = {
  code: ErrorCodes.REQUEST_TIMED_OUT,
  message: "The change is stored, but a broker has not confirmed it, and may still follow the former rules. See `weir cluster describe`.",
};

export const TENANT_SERVICE: OwnService<TenantRequest, TenantAnswer> = {
  call: TENANT_CALL,
  permission: "per-resource",
  isBare: true,
  async answer(services, request, context) {
    if (request.verb === "list") return report(services, listVisible(services, context));
    if (!isAllowedOnCluster(services, context, CHANGE_TENANTS)) return refusalOf(CHANGE_TENANTS);
    const error = findRequestError(request);
    if (error !== undefined) return error;
    const answer = await change(services, request, context.connection.principal);
    const result = "code" in answer ? errorInfo(answer.code)!.name : answer.kind === "refused" ? answer.reason : "NONE";
    const subject = `${request.name} ${JSON.stringify(request.settings)}`;
    logAction(services.logger, context.connection, subject, { api: `tenant ${request.verb}`, count: 1, result });
    return answer;
  },
};

function change(services: ApiServices, request: TenantChange, asker: string): Promise<TenantAnswer | ApiError> {
  const { metadata, logger } = services;
  const { name, settings } = request;
  const attempts = {
    subject: "tenant",
    failedEvent: "tenant.change-failed",
    fields: { tenant: name },
    timeoutMs: CHANGE_WITHIN_MS,
  } as const;
  return retryConflicts(services, attempts, async ({ deadlineMs, endMs }) => {
    const { image } = metadata;
    const before = TENANTS.get(image, name);
    const isNew = request.verb === "create";
    if (isNew && before !== undefined) {
      const remedy = before.isClosed ? `Its name stays reserved. Run \`weir tenant reopen ${name}\`.` : "Change it with `weir tenant set`.";
      return refuse("tenant-exists", `The tenant ${name} exists already.`, remedy);
    }
    if (!isNew && before === undefined) return refuse("tenant-unknown", `There is no tenant ${name}.`, "See `weir tenant list`.");
    const base = before ?? { name, admins: [], limits: {}, isClosed: false, adopts: isNew && request.adopts === true };
    const tenant = applySettings(base, settings);
    const refusal = (isNew ? findCreationError(services, tenant, asker) : undefined) ?? findAdminError(image, base, tenant, settings);
    if (refusal !== undefined) return refusal;
    const taken = isNew ? await findTakenName(services, name, tenant.adopts === true) : undefined;
    if (taken !== undefined) return taken;
    const [outcome] = await metadata.alterConfigs([TENANTS.change(image, name, [[name, tenant]])], deadlineMs);
    if (outcome !== "done") return "conflict";
    const fields = { tenant: name, admins: tenant.admins.join(","), isClosed: tenant.isClosed, ...tenant.limits };
    logger.info("tenant.changed", `${JSON.stringify(asker)} ${isNew ? "created" : "changed"} the tenant ${name}`, fields);
    return (await awaitPropagation(services, endMs)) ? report(services, [tenant]) : UNCONFIRMED;
  });
}

function findCreationError({ config, metadata: { image } }: ApiServices, tenant: Tenant, asker: string): TenantAnswer | undefined {
  const settings = readAuthorizerSettings(config);
  if (settings === undefined) {
    const remedy = `Restart all brokers with authorizer.class.name=${STANDARD_AUTHORIZER} and super.users.`;
    return refuse("authorizer-missing", "Tenants need an authorizer, and this broker has none.", remedy);
  }
  if (!allows(image, "tenants")) return refuse("cluster-format-old", describeFormatNeed("tenants", "A tenant"), "");
  if (TENANTS.resources(image).toArray().length >= MAX_TENANTS)
    return refuse("tenants-too-many", `The cluster has ${MAX_TENANTS} tenants, which is the limit.`, "Reopen a closed one.");
  const prefix = toTenantPrefix(tenant.name);
  const operator = [...settings.superUsers, asker].find((principal) => principal.startsWith(`User:${prefix}`));
  const blocker =
    operator === undefined ? findObstacle(image, tenant) : { what: `the operator ${JSON.stringify(operator)}`, isAdoptable: false };
  if (blocker === undefined) return undefined;
  const message = `The prefix ${prefix} is in use by ${blocker.what}.`;
  return blocker.isAdoptable
    ? refuse("tenant-prefix-used", message, "Choose another name, or give such topics and groups to the tenant with --adopt.")
    : refuse("tenant-principal-exists", message, "That user would become a member. Choose another name, or remove it first.");
}

function findAdminError(image: ImageView, before: Tenant, after: Tenant, settings: TenantSettings): TenantAnswer | undefined {
  const invalid = (message: string, remedy: string) => refuse("tenant-admin-invalid", message, remedy);
  const unknown = settings.removeAdmins?.find((admin) => !before.admins.includes(admin));
  if (unknown !== undefined)
    return invalid(`${JSON.stringify(unknown)} is not an administrator of ${before.name}.`, "See `weir tenant list`.");
  const foreign = settings.addAdmins?.find((admin) => (findTenantOfMember(image, admin)?.name ?? after.name) !== after.name);
  if (foreign !== undefined)
    return invalid(`${JSON.stringify(foreign)} is a member of another tenant.`, `Name a user such as ${after.name}.alice, or a group.`);
  return after.admins.length > MAX_ADMINS ? invalid(`A tenant has at most ${MAX_ADMINS} administrators.`, "Name a group.") : undefined;
}

function applySettings(tenant: Tenant, { addAdmins = [], removeAdmins = [], limits, isClosed = tenant.isClosed }: TenantSettings): Tenant {
  const admins = [...new Set([...tenant.admins, ...addAdmins])].filter((admin) => !removeAdmins.includes(admin));
  const set = Object.entries({ ...tenant.limits, ...limits }).filter(([, value]) => value !== null);
  return { ...tenant, admins, limits: Object.fromEntries(set), isClosed };
}

function listVisible(services: ApiServices, context: RequestContext): readonly Tenant[] {
  const { authorizer, metadata } = services;
  if (isAllowedOnCluster(services, context, PERMISSIONS[60].reports, true)) return listTenants(metadata.image);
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
