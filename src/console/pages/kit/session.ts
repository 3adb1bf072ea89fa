/**
 * The user's session, which frame/frame.tsx loads, and helpers for members of a tenant. The console shows names as the broker stores them,
 * so those of a tenant have its prefix, as in "shop.orders".
 */
import { signal } from "@preact/signals";
import { trimName } from "../../../base/text/typed-name.ts";
import type { Session } from "../../api/session/session-schemas.ts";

/** The user's session, or undefined until it is loaded. Views that read it are rendered again when it arrives. */
export const session = signal<Session | undefined>(undefined);

/** Returns whether the ACLs allow the user this action. It is false until the session is loaded. */
export const isAllowed = (action: keyof Session["allowed"]): boolean => session.value?.allowed[action] === true;

/** Returns the name of the tenant that the logged-in user is a member of, or undefined if there is none. */
export const getTenant = (): string | undefined => session.value?.tenant ?? undefined;

/** Returns whether the user is a member of a tenant. Members see nothing of the cluster itself, such as its brokers. */
export const isMember = (): boolean => getTenant() !== undefined;

/** Trims a typed name, and adds the tenant's prefix if it lacks it. A member may leave the prefix out, as its Kafka clients do. */
export function toStoredName(typed: string): string {
  const [tenant, name] = [getTenant(), trimName(typed)];
  return tenant === undefined || name === "" || name.startsWith(`${tenant}.`) ? name : `${tenant}.${name}`;
}

/**
 * Returns the hint below a name field, which explains the tenant's prefix that the name gets or needs. Returns undefined for a user who is
 * neither a member nor an administrator of a tenant.
 */
export function explainPrefix(typed: string): string | undefined {
  const { tenant = null, administers = [] } = session.value ?? {};
  if (tenant !== null && trimName(typed) !== "") return `Stored as ${toStoredName(typed)}`;
  if (tenant !== null) return `The prefix "${tenant}." is added.`;
  return administers.length === 0 ? undefined : `Names in your tenant begin with ${administers.map((name) => `"${name}."`).join(" or ")}`;
}
