/** `weir tenant`. Each function rejects with a Trouble. */
import { renderBytes } from "../../../base/text/render-bytes.ts";
import { invalidValue } from "../../../base/trouble.ts";
import { parseAmount } from "../../../base/units.ts";
import { askTenants } from "../../../client/admin/tenants.ts";
import { toTenantPrefix, tryReadUserName } from "../../../metadata/maps/tenants.ts";
import type { TenantRequest, TenantSettings } from "../../../protocol/tenants/tenant-call.ts";
import { toPrincipal } from "../../../security/acl.ts";
import { renderJson, renderTable } from "../../output.ts";
import type { BrokerSession } from "../broker-session.ts";
import { parseCount } from "../subcommand-options.ts";

export interface TenantFlags {
  readonly admin: readonly string[];
  readonly removeAdmin?: readonly string[];
  readonly partitions?: string;
  readonly produceRate?: string;
  readonly fetchRate?: string;
  readonly requestPercentage?: string;
  readonly adopt?: boolean;
}

export function createTenant(session: BrokerSession, name: string, flags: TenantFlags): Promise<void> {
  return requestTenants(session, { verb: "create", name, settings: toSettings(flags), adopts: flags.adopt === true });
}

export function setTenant(session: BrokerSession, name: string, flags: TenantFlags): Promise<void> {
  return requestTenants(session, { verb: "set", name, settings: toSettings(flags) });
}

export async function requestTenants({ client, output, print, warn }: BrokerSession, question: TenantRequest): Promise<void> {
  const tenants = await askTenants(client, question);
  if (question.verb !== "list") for (const note of explainAdmins(question.name, question.settings)) warn(note);
  const rate = (bytes: number | null) => (bytes === null ? null : `${renderBytes(bytes)}/s`);
  const rows = tenants.map(({ name, isClosed, topics, partitions, users, admins, limits }) => [
    ...[name, isClosed ? "closed" : "open", topics, partitions, limits.partitions, users],
    ...[rate(limits.produceBytesPerSecond), rate(limits.fetchBytesPerSecond), admins.join(",")],
  ]);
  const header = ["tenant", "state", "topics", "partitions", "limit", "users", "produce rate", "fetch rate", "admins"];
  await print(output === "json" ? renderJson(question.verb === "list" ? tenants : tenants[0]) : renderTable(header, rows));
}

/** An ordinary user may be an administrator, but the prefix is easily forgotten. */
function explainAdmins(tenant: string, { addAdmins = [] }: TenantSettings): readonly string[] {
  const users = addAdmins.flatMap((admin) => tryReadUserName(admin) ?? []).filter((user) => !user.startsWith(toTenantPrefix(tenant)));
  return users.map(
    (user) =>
      `${user} administers ${tenant}, but is no member: its Kafka clients see stored names, and no limit of the tenant applies to them. ` +
      `For a member, run: weir tenant set ${tenant} --remove-admin ${user} --admin ${toTenantPrefix(tenant)}${user}`,
  );
}

function toSettings({ admin, removeAdmin = [], partitions, produceRate, fetchRate, requestPercentage }: TenantFlags): TenantSettings {
  const limit = (text: string | undefined, parse: (text: string) => number) =>
    text === undefined ? undefined : text === "none" ? null : parse(text);
  const limits = {
    partitions: limit(partitions, parseCount("--partitions")),
    produceBytesPerSecond: limit(produceRate, parseRate("--produce-rate")),
    fetchBytesPerSecond: limit(fetchRate, parseRate("--fetch-rate")),
    requestPercentage: limit(requestPercentage, parseCount("--request-percentage")),
  };
  const given = Object.fromEntries(Object.entries(limits).filter(([, value]) => value !== undefined));
  return { addAdmins: admin.map(toPrincipal), removeAdmins: removeAdmin.map(toPrincipal), limits: given };
}

function parseRate(option: string): (text: string) => number {
  return (text) => {
    const amount = parseAmount(text.replace(/\/s$/, ""), "bytes");
    if ("problem" in amount) throw invalidValue(option, text, amount.problem);
    if (amount.value < 1n) throw invalidValue(option, text, "use at least 1 byte a second, or none");
    return Number(amount.value);
  };
}
