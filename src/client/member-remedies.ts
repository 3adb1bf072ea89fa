/**
 * Adapts the advice in error messages for a user who is a member of a tenant. Such a user cannot follow advice like changing a broker
 * setting. The CLI and the console both use it.
 */
import type { TenantFields } from "../protocol/report-schemas.ts";
import { KafkaTrouble } from "./client-troubles.ts";
import { ANY_ACL, askFor, type WantedAccess } from "./plain-errors.ts";

const TRY_AGAIN = "try again; if it lasts, tell an operator of the cluster";
/**
 * Maps an error code to the advice for a member of a tenant. The usual advice for these errors needs access to a broker's settings, its log
 * or the cluster's health, which only operators have.
 */
const FOR_OPERATORS: Readonly<Record<string, string>> = {
  "topic-deletion-disabled": "ask an operator of the cluster to set delete.topic.enable=true",
  "delegation-token-auth-disabled": "ask an operator of the cluster to set delegation.token.secret.key",
  "request-timed-out": `a change can still take effect, so look before you ${TRY_AGAIN}`,
  "leader-not-available": TRY_AGAIN,
  "not-leader-or-follower": TRY_AGAIN,
  "coordinator-not-available": TRY_AGAIN,
  "not-coordinator": TRY_AGAIN,
  "not-controller": TRY_AGAIN,
  "internal-error": "tell an operator of the cluster, who finds the reason in the log event request.failed",
};

export const dependsOnMembership = (code: string): boolean => code.endsWith("-authorization-failed") || Object.hasOwn(FOR_OPERATORS, code);

/**
 * Returns the advice about `error` for a user who belongs to `tenant`. `code` and `remedy` are the error code and the advice that a user
 * without a tenant would get.
 */
export function findMemberRemedy(
  tenant: Pick<TenantFields, "name" | "admins">,
  { code, remedy }: { readonly code: string; readonly remedy: string | undefined },
  error: unknown,
): string | undefined {
  if (!code.endsWith("-authorization-failed")) return Object.hasOwn(FOR_OPERATORS, code) ? FOR_OPERATORS[code] : remedy;
  const prefix = `${tenant.name}.`;
  const admins = tenant.admins.slice(0, 3).map((admin) => admin.replace(/^User:/, ""));
  const admin = admins.length === 0 ? "an operator of the cluster" : `an administrator of the tenant ${tenant.name} (${admins.join(", ")})`;
  const missing = error instanceof KafkaTrouble ? error.missing : [];
  const [, , outside] = missing.find(([, , name]) => name !== undefined && !name.startsWith(prefix)) ?? [];
  if (outside !== undefined) {
    const ask = "For a name of others, ask its owner or an operator of the cluster";
    return `the names of your tenant begin with "${prefix}" here, as in ${prefix}${outside}. ${ask}`;
  }
  const wanted = findWantedAccess(error);
  if (remedy !== undefined && wanted === undefined) return remedy;
  if (code === "cluster-authorization-failed" && wanted?.area !== "topic") {
    if (wanted?.area === "tenant-rule") return "choose such names, or ask an operator of the cluster";
    if (wanted?.area === "users-and-acls") return `ask ${admin}. Only operators manage the users and ACLs outside the tenant`;
    if (wanted?.area === "costs") return "`weir cluster cost --by tenant` shows those of your tenant";
    return "ask an operator of the cluster to do it, because no ACL gives a member of a tenant a permission on the cluster";
  }
  const ask = askFor(wanted?.grant ?? ANY_ACL, admin);
  return missing.length > 0 ? ask : `check that the name begins with "${prefix}", and then ${ask}`;
}

/** Finds the permissions that a denied request needed. It follows `cause`, because another Trouble may wrap the denial. */
function findWantedAccess(error: unknown): WantedAccess | undefined {
  if (error instanceof KafkaTrouble) return error.wanted;
  return error instanceof Error ? findWantedAccess(error.cause) : undefined;
}
