/**
 * The user's session, which the frame loads, and what follows from its tenant. The console shows stored names, so a member's have a prefix.
 */
import { signal } from "@preact/signals";
import type { Session } from "../../api/session/session-schemas.ts";

/** Undefined until it is loaded. A view that reads it is rendered again then. */
export const session = signal<Session | undefined>(undefined);

/** False until the session is loaded. */
export const isAllowed = (action: keyof Session["allowed"]): boolean => session.value?.allowed[action] === true;

/** Undefined for a user who is not a member of a tenant. */
export const getTenant = (): string | undefined => session.value?.tenant ?? undefined;

/** Members see nothing of the cluster itself, such as its brokers. */
export const isMember = (): boolean => getTenant() !== undefined;

/** A member may leave out the prefix, as its Kafka clients do. */
export function toStoredName(typed: string): string {
  const tenant = getTenant();
  return tenant === undefined || typed === "" || typed.startsWith(`${tenant}.`) ? typed : `${tenant}.${typed}`;
}

/** The hint of a field whose text goes to `toStoredName`. Undefined for a user without a tenant. */
export function explainPrefix(typed: string): string | undefined {
  const { tenant = null, administers = [] } = session.value ?? {};
  if (tenant !== null && typed !== "") return `Stored as ${toStoredName(typed)}`;
  if (tenant !== null) return `The prefix "${tenant}." is added.`;
  return administers.length === 0 ? undefined : `Names in your tenant begin with ${administers.map((name) => `"${name}."`).join(" or ")}`;
}
