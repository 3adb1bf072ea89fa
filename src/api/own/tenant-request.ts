/** Serves the `weir tenant` commands. A change needs ALTER on the cluster, and succeeds when every running broker has applied it. */

import { groupInSlices } from "../../base/collections/in-slices.ts";
import { readAuthorizerSettings, STANDARD_AUTHORIZER } from "../../config/security/authorizer-settings.ts";
import type { ImageView } from "../../metadata/cluster-metadata.ts";
import { findObstacle } from "../../metadata/maps/tenant-rules.ts";
import {
  findTenantOfMember,
  findTenantOfName,
  listLiveTenants,
  TENANTS,
  type Tenant,
  toTenantPrefix,
} from "../../metadata/maps/tenants.ts";
import { ErrorCodes, errorInfo } from "../../protocol/error-codes.ts";
import type { TenantFields } from "../../protocol/report-schemas.ts";
import { CONFLICTS_CODE, describeConflicts, joinPlans } from "../../protocol/tenants/adoption.ts";
import {
  TENANT_CALL,
  type TenantAnswer,
  type TenantCreation,
  type TenantRequest,
  type TenantSettings,
} from "../../protocol/tenants/tenant-call.ts";
import { findOverlap } from "../../security/tenants/assigned-names.ts";
import type { ApiError } from "../answers.ts";
import { logAction } from "../audit.ts";
import type { RequestContext } from "../handler.ts";
import { CHANGE_TENANTS, isAllowedOnCluster, PERMISSIONS, refusalOf } from "../permissions.ts";
import { awaitPropagation } from "../propagation.ts";
import { retryConflicts } from "../retry-conflicts.ts";
import type { ApiServices } from "../services.ts";
import { planAdoption } from "../tenants/adoption/plan-adoption.ts";
import { findTakenName } from "../tenants/taken-names.ts";
import { deleteRegistrySettings, findContents } from "../tenants/tenant-contents.ts";
import type { OwnService } from "./own-service.ts";
import { startReport } from "./own-service.ts";
import { findRequestError, MAX_ADMINS, MAX_PATTERNS, refuse } from "./tenant-checks.ts";

type Services = Pick<
  ApiServices,
  "admin" | "authorizer" | "clock" | "config" | "credentials" | "links" | "logger" | "metadata" | "registry"
>;

type TenantChange = Exclude<TenantRequest, { readonly verb: "list" | "delete" }>;
type TenantDeletion = Extract<TenantRequest, { readonly verb: "delete" }>;

/**
 * The maximum number of tenants. A deleted tenant counts until its name is released, so that deleted tenants cannot fill the cluster's
 * metadata.
 */
const MAX_TENANTS = 10_000;
/**
 * The time limit for changing a tenant. It is shorter than the clients' timeout, so that a client receives the error UNCONFIRMED below,
 * which says what has happened.
 */
const CHANGE_WITHIN_MS = 10_000;
const UNCONFIRMED: ApiError = {
  code: ErrorCodes.REQUEST_TIMED_OUT,
  message: "The change is stored, but a broker has not confirmed it, and may still follow the former rules. See `weir cluster describe`.",
};
const NOT_DELETED: ApiError = {
  code: ErrorCodes.REQUEST_TIMED_OUT,
  message: "The tenant is closed, but not deleted, because a broker has not confirmed the closing. See `weir cluster describe`.",
};

export const TENANT_SERVICE: OwnService<Services, TenantRequest, TenantAnswer> = {
  call: TENANT_CALL,
  permission: "per-resource",
  isBare: true,
  async answer(services, request, context) {
    if (request.verb === "list")
      return {
        ...(await report(services, listVisible(services, context))),
        member: services.authorizer.findTenant(context.connection)?.name,
      };
    if (!isAllowedOnCluster(services, context, CHANGE_TENANTS)) return refusalOf(CHANGE_TENANTS);
    const error = findRequestError(request);
    if (error !== undefined) return error;
    const { principal } = context.connection;
    const answer = await (request.verb === "delete" ? remove(services, request, principal) : change(services, request, principal));
    if ("isDryRun" in request) return answer;
    const result = "code" in answer ? errorInfo(answer.code)!.name : answer.kind === "refused" ? answer.reason : "NONE";
    const subject = `${request.name} ${JSON.stringify(request.verb === "delete" ? { releases: request.releases } : request.settings)}`;
    logAction(services.logger, context.connection, subject, { api: `tenant ${request.verb}`, count: 1, result });
    return answer;
  },
};

const planAttempts = (tenant: string) =>
  ({ subject: "tenant", failedEvent: "tenant.change-failed", fields: { tenant }, timeoutMs: CHANGE_WITHIN_MS }) as const;
const refuseUnknown = (name: string) => refuse("tenant-unknown", `There is no tenant ${name}.`, "See `weir tenant list`.");

function change(services: Services, request: TenantChange, asker: string): Promise<TenantAnswer | ApiError> {
  const { metadata, logger } = services;
  const { name, settings } = request;
  return retryConflicts(services, planAttempts(name), async ({ deadlineMs, endMs }) => {
    const { image } = metadata;
    const before = TENANTS.get(image, name);
    const isNew = request.verb === "create";
    if (isNew && before?.isDeleted === true) {
      const remedy = `Make sure that no certificate or token names a user ${name}.*, and run \`weir tenant delete ${name} --release-name\`.`;
      return refuse("tenant-name-reserved", `The name of the deleted tenant ${name} is reserved.`, remedy);
    }
    if (isNew && before !== undefined) {
      const remedy = before.isClosed ? `Its name stays reserved. Run \`weir tenant reopen ${name}\`.` : "Change it with `weir tenant set`.";
      return refuse("tenant-exists", `The tenant ${name} exists already.`, remedy);
    }
    if (!isNew && (before === undefined || before.isDeleted === true)) return refuseUnknown(name);
    const base = before ?? { name, admins: [], limits: {}, isClosed: false, adopts: isNew && request.adopts === true };
    const tenant = applySettings(base, settings);
    const refusal =
      (isNew ? findCreationError(services, tenant, asker) : undefined) ??
      findAdminError(image, base, tenant, settings) ??
      findLoginError(image, base, tenant, settings);
    if (refusal !== undefined) return refusal;
    const taken = isNew ? await findTakenName(services, name, tenant.adopts === true) : undefined;
    if (taken !== undefined) return taken;
    const instead = isNew ? await checkAdoption(services, request, tenant) : undefined;
    if (instead !== undefined) return instead;
    const [outcome] = await metadata.alterConfigs([TENANTS.change(image, name, [[name, tenant]])], deadlineMs);
    if (outcome !== "done") return "conflict";
    const fields = { tenant: name, admins: tenant.admins.join(","), isClosed: tenant.isClosed, ...tenant.limits };
    logger.info("tenant.changed", `${JSON.stringify(asker)} ${isNew ? "created" : "changed"} the tenant ${name}`, fields);
    return (await awaitPropagation(services, endMs)) ? report(services, [tenant]) : UNCONFIRMED;
  });
}

/**
 * Checks whether a new tenant can adopt the existing topics and groups with its prefix. For a dry run it returns the plan. Otherwise it
 * returns a rejection if there are conflicts, or undefined if the tenant may be stored.
 */
async function checkAdoption(services: Services, request: TenantCreation, tenant: Tenant): Promise<TenantAnswer | undefined> {
  const { adopts, isDryRun, acceptsConflicts } = request;
  if (isDryRun) return { kind: "plan", plan: adopts ? await planAdoption(services, tenant) : joinPlans([]) };
  const conflicts = adopts && !acceptsConflicts ? (await planAdoption(services, tenant)).conflicts : [];
  if (conflicts.length === 0) return undefined;
  const { message, remedy } = describeConflicts(conflicts);
  return refuse(CONFLICTS_CODE, message, remedy);
}

/**
 * Deletes a tenant. It is first closed on all brokers, which locks out its users. Only then comes the final check that the tenant has no
 * topics or other resources, so that no user can add any after that check.
 */
function remove(services: Services, { name, releases }: TenantDeletion, asker: string): Promise<TenantAnswer | ApiError> {
  const { metadata, logger } = services;
  return retryConflicts(services, planAttempts(name), async ({ deadlineMs, endMs }) => {
    const before = TENANTS.get(metadata.image, name);
    if (before === undefined || (before.isDeleted === true && !releases)) return refuseUnknown(name);
    /** Stores or removes the tenant. Returns false if its entry has changed since `image`, for example because the tenant was reopened. */
    const store = async (image: ImageView, tenant: Tenant | undefined): Promise<boolean> =>
      (await metadata.alterConfigs([TENANTS.change(image, name, [[name, tenant]])], deadlineMs))[0] === "done";
    if (!before.isClosed) {
      const { image } = metadata;
      const contents = await findContents(services, before);
      if (contents !== undefined) return contents;
      if (!(await store(image, { ...before, isClosed: true }))) return "conflict";
    }
    const { image } = metadata;
    const closed = TENANTS.get(image, name);
    if (closed?.isClosed !== true) return "conflict";
    if (!(await awaitPropagation(services, endMs))) return NOT_DELETED;
    await metadata.readOn();
    const contents = closed.isDeleted === true ? undefined : await findContents(services, closed);
    if (contents?.kind === "refused")
      return { ...contents, remedy: `${contents.remedy} It stays closed until \`weir tenant reopen ${name}\`.` };
    await deleteRegistrySettings(services, name);
    const deleted: Tenant = { name, admins: [], limits: {}, isClosed: true, isDeleted: true };
    if (!(await store(image, releases ? undefined : deleted))) return "conflict";
    logger.info("tenant.changed", `${JSON.stringify(asker)} deleted the tenant ${name}`, { tenant: name, releases });
    return (await awaitPropagation(services, endMs)) ? report(services, []) : UNCONFIRMED;
  });
}

function findCreationError({ config, metadata: { image } }: Services, tenant: Tenant, asker: string): TenantAnswer | undefined {
  const settings = readAuthorizerSettings(config);
  if (settings === undefined) {
    const remedy = `Restart all brokers with authorizer.class.name=${STANDARD_AUTHORIZER} and super.users.`;
    return refuse("authorizer-missing", "Tenants need an authorizer, and this broker has none.", remedy);
  }
  if (TENANTS.resources(image).toArray().length >= MAX_TENANTS)
    return refuse(
      "tenants-too-many",
      `The cluster has ${MAX_TENANTS} tenants, which is the limit.`,
      "Delete one with `weir tenant delete NAME --release-name`.",
    );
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

/** Validates the tenant's user groups, OAuth clients and connection limit. */
function findLoginError(image: ImageView, before: Tenant, after: Tenant, settings: TenantSettings): TenantAnswer | undefined {
  const invalid = (message: string, remedy: string) => refuse("tenant-pattern-invalid", message, remedy);
  const others = listLiveTenants(image).filter(({ name }) => name !== after.name);
  for (const [kind, added = [], removed = []] of [
    ["groups", settings.addGroups, settings.removeGroups],
    ["clients", settings.addClients, settings.removeClients],
  ] as const) {
    const unknown = removed.find((pattern) => before[kind]?.includes(pattern) !== true);
    if (unknown !== undefined)
      return invalid(`${JSON.stringify(unknown)} is not among the ${kind} of ${after.name}.`, "See `weir tenant list`.");
    if (added.some((pattern) => removed.includes(pattern))) return invalid("A name is both added and removed.", "Choose one.");
    if ((after[kind]?.length ?? 0) > MAX_PATTERNS)
      return invalid(`A tenant has at most ${MAX_PATTERNS} ${kind}.`, "Use a prefix and a star.");
    // Two tenants must not claim the same user group or OAuth client. This is checked only when a request adds groups or clients. An
    // overlap may already exist, if two brokers stored it at the same time. It must not block other changes, such as closing the tenant.
    if (added.length === 0 && TENANTS.get(image, after.name) !== undefined) continue;
    for (const other of others) {
      const overlap = findOverlap(kind, after, other);
      if (overlap === undefined) continue;
      const message = `${JSON.stringify(overlap)} overlaps with the ${kind} of the tenant ${other.name}.`;
      return refuse("tenant-pattern-used", message, `Choose another name, or remove it from ${other.name} first.`);
    }
  }
  return undefined;
}

function applySettings({ groups: oldGroups, clients: oldClients, ...tenant }: Tenant, settings: TenantSettings): Tenant {
  const { limits, isClosed = tenant.isClosed } = settings;
  const edit = (old: readonly string[] = [], added: readonly string[] = [], removed: readonly string[] = []): string[] =>
    [...new Set([...old, ...added])].filter((each) => !removed.includes(each));
  const admins = edit(tenant.admins, settings.addAdmins, settings.removeAdmins);
  const groups = edit(oldGroups, settings.addGroups, settings.removeGroups);
  const clients = edit(oldClients, settings.addClients, settings.removeClients);
  const set = Object.entries({ ...tenant.limits, ...limits }).filter(([, value]) => value !== null);
  return {
    ...tenant,
    admins,
    limits: Object.fromEntries(set),
    isClosed,
    ...(groups.length > 0 && { groups }),
    ...(clients.length > 0 && { clients }),
  };
}

function listVisible(services: Services, context: RequestContext): readonly Tenant[] {
  const { authorizer, metadata } = services;
  if (isAllowedOnCluster(services, context, PERMISSIONS[60].reports, true)) return listLiveTenants(metadata.image);
  const own = authorizer.findTenant(context.connection);
  const visible = own === undefined ? authorizer.listAdministered(context.connection) : [own];
  return visible.flatMap(({ name }) => TENANTS.get(metadata.image, name) ?? []);
}

async function report(
  { metadata: { image }, credentials, clock }: Services,
  tenants: readonly Tenant[],
): Promise<TenantAnswer & { readonly kind: "tenants" }> {
  const slices = startReport({ clock });
  const topics = await groupInSlices(slices, image.topics(), ({ tenantName }) => tenantName);
  const users = await groupInSlices(slices, credentials.users(), (name) => findTenantOfName(image, name)?.name);
  const toReport = ({ name, admins, groups = [], clients = [], isClosed, limits }: Tenant): TenantFields => ({
    name,
    admins,
    groups,
    clients,
    isClosed,
    limits: {
      partitions: limits.partitions ?? null,
      produceBytesPerSecond: limits.produceBytesPerSecond ?? null,
      fetchBytesPerSecond: limits.fetchBytesPerSecond ?? null,
      requestPercentage: limits.requestPercentage ?? null,
      connections: limits.connections ?? null,
    },
    topics: topics.get(name)?.length ?? 0,
    partitions: (topics.get(name) ?? []).reduce((sum, { partitionCount }) => sum + partitionCount, 0),
    users: users.get(name)?.length ?? 0,
  });
  return { kind: "tenants", tenants: tenants.map(toReport) };
}
