/** The subcommands of `weir tenant`, which create, list, change and delete tenants. Each function rejects with a Trouble if it fails. */

import { renderBytes } from "../../../base/text/render-bytes.ts";
import { toPrincipal } from "../../../base/text/typed-name.ts";
import { invalidValue, mistake } from "../../../base/trouble.ts";
import { parseAmount } from "../../../base/units.ts";
import { listFirstTenantWarnings } from "../../../client/admin/tenants/first-tenant.ts";
import { askTenants, planTenant } from "../../../client/admin/tenants/tenants.ts";
import { findInheritedSettings } from "../../../client/registry/topic-subjects.ts";
import { tryReadUserName } from "../../../config/topics/tenant-names.ts";
import { toTenantPrefix } from "../../../metadata/maps/tenants.ts";
import { CONFLICTS_CODE, joinPlans } from "../../../protocol/tenants/adoption.ts";
import type { TenantCreation, TenantRequest, TenantSettings } from "../../../protocol/tenants/tenant-call.ts";
import { renderJson, renderLines, renderTable } from "../../output.ts";
import type { BrokerSession } from "../broker-session.ts";
import { parseCount } from "../subcommand-options.ts";
import { renderAdoption, renderFinding } from "./render-adoption.ts";

export interface TenantFlags {
  readonly admin: readonly string[];
  readonly removeAdmin?: readonly string[];
  readonly partitions?: string;
  readonly produceRate?: string;
  readonly fetchRate?: string;
  readonly requestPercentage?: string;
  readonly connections?: string;
  readonly group?: readonly string[];
  readonly removeGroup?: readonly string[];
  readonly client?: readonly string[];
  readonly removeClient?: readonly string[];
  readonly adopt?: boolean;
  readonly acceptConflicts?: boolean;
  readonly dryRun?: boolean;
}

export async function createTenant(session: BrokerSession, name: string, flags: TenantFlags): Promise<void> {
  const { adopt: adopts = false, acceptConflicts, dryRun } = flags;
  if (acceptConflicts && !adopts) throw mistake("usage", "--accept-conflicts needs --adopt", "add --adopt, or leave it out");
  const creation: TenantCreation = {
    verb: "create",
    name,
    settings: toSettings(flags),
    adopts,
    ...(acceptConflicts && { acceptsConflicts: true }),
  };
  if (!dryRun) {
    await requestTenants(session, creation);
    for (const warning of await listFirstTenantWarnings(session.client, name)) session.warn(renderFinding(warning));
    return;
  }
  const plan = joinPlans([await planTenant(session.client, creation), { warnings: await listFirstTenantWarnings(session.client, name) }]);
  await session.print(session.output === "json" ? renderJson(plan) : renderAdoption(plan));
  if (plan.conflicts.length > 0 && !acceptConflicts)
    throw mistake(CONFLICTS_CODE, "the creation would be refused", "resolve the conflicts, or add --accept-conflicts");
}

export function setTenant(session: BrokerSession, name: string, flags: TenantFlags): Promise<void> {
  return requestTenants(session, { verb: "set", name, settings: toSettings(flags) });
}

export async function deleteTenant({ client, output, print }: BrokerSession, name: string, releases: boolean): Promise<void> {
  await askTenants(client, { verb: "delete", name, releases });
  const fate = releases ? "its name is free" : "its name stays reserved, so its certificates and tokens are still rejected";
  await print(output === "json" ? renderJson({ name, isNameReserved: !releases }) : renderLines([`deleted tenant ${name}; ${fate}`]));
}

export async function requestTenants({ client, output, print, warn }: BrokerSession, question: TenantRequest): Promise<void> {
  const tenants = await askTenants(client, question, ({ conflicts, warnings }) => {
    for (const finding of [...warnings, ...conflicts]) warn(renderFinding(finding));
  });
  if ("settings" in question) for (const note of explainAdmins(question.name, question.settings)) warn(note);
  if (question.verb === "create") for (const note of await findInheritedSettings(client, question.name)) warn(note);
  const rate = (bytes: number | null) => (bytes === null ? null : `${renderBytes(bytes)}/s`);
  const hasMore = tenants.some(({ limits, groups, clients }) => limits.connections !== null || groups.length + clients.length > 0);
  const rows = tenants.map(({ name, isClosed, topics, partitions, users, admins, groups, clients, limits }) => [
    ...[name, isClosed ? "closed" : "open", topics, partitions, limits.partitions, users],
    ...[rate(limits.produceBytesPerSecond), rate(limits.fetchBytesPerSecond), admins.join(",")],
    ...(hasMore ? [limits.connections, groups.join(","), clients.join(",")] : []),
  ]);
  const header = ["tenant", "state", "topics", "partitions", "limit", "users", "produce rate", "fetch rate", "admins"];
  if (hasMore) header.push("connections", "groups", "clients");
  await print(output === "json" ? renderJson(question.verb === "list" ? tenants : tenants[0]) : renderTable(header, rows));
}

/**
 * Returns a warning for each new administrator whose user name lacks the tenant's prefix, such as `alice` instead of `shop.alice`. That is
 * allowed, but such a user is no member of the tenant, and the prefix may just have been forgotten.
 */
function explainAdmins(tenant: string, { addAdmins = [] }: TenantSettings): readonly string[] {
  const users = addAdmins.flatMap((admin) => tryReadUserName(admin) ?? []).filter((user) => !user.startsWith(toTenantPrefix(tenant)));
  return users.map(
    (user) =>
      `${user} administers ${tenant}, but is no member: its Kafka clients see stored names, and no limit of the tenant applies to them. ` +
      `For a member, run: weir tenant set ${tenant} --remove-admin ${user} --admin ${toTenantPrefix(tenant)}${user}`,
  );
}

function toSettings({
  admin,
  removeAdmin = [],
  partitions,
  produceRate,
  fetchRate,
  requestPercentage,
  ...flags
}: TenantFlags): TenantSettings {
  const toGroups = (words: readonly string[] = []) => words.map((word) => word.replace(/^Group:/, ""));
  const limit = (text: string | undefined, parse: (text: string) => number) =>
    text === undefined ? undefined : text === "none" ? null : parse(text);
  const limits = {
    partitions: limit(partitions, parseCount("--partitions")),
    produceBytesPerSecond: limit(produceRate, parseRate("--produce-rate")),
    fetchBytesPerSecond: limit(fetchRate, parseRate("--fetch-rate")),
    requestPercentage: limit(requestPercentage, parseCount("--request-percentage")),
    connections: limit(flags.connections, parseCount("--connections")),
  };
  const given = Object.fromEntries(Object.entries(limits).filter(([, value]) => value !== undefined));
  return {
    addAdmins: admin.map(toPrincipal),
    removeAdmins: removeAdmin.map(toPrincipal),
    addGroups: toGroups(flags.group),
    removeGroups: toGroups(flags.removeGroup),
    addClients: flags.client ?? [],
    removeClients: flags.removeClient ?? [],
    limits: given,
  };
}

function parseRate(option: string): (text: string) => number {
  return (text) => {
    const amount = parseAmount(text.replace(/\/s$/, ""), "bytes");
    if ("problem" in amount) throw invalidValue(option, text, amount.problem);
    if (amount.value < 1n) throw invalidValue(option, text, "use at least 1 byte a second, or none");
    return Number(amount.value);
  };
}
