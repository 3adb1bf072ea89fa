/** Decides which of the identity provider's groups fit into the session cookie of single sign-on. */
import type { MapSource } from "../../metadata/maps/metadata-map.ts";
import { listTenants } from "../../metadata/maps/tenants.ts";
import { readAcls } from "../../security/acl-store.ts";
import { GROUP_PREFIX, type TokenGroups } from "../../security/sasl/token-groups.ts";

/**
 * The maximum size of the user's name and groups as JSON, in bytes. The session cookie that holds them is a third larger.
 * Browsers drop a cookie of more than 4 KiB, and nginx by default rejects a response with more than 4 KiB of headers. About 50 group ids of
 * Microsoft Entra ID fit.
 */
const ROOM_BYTES = 2000;

/**
 * Returns as many of the user's groups, from the identity provider, as fit into the session cookie. If not all fit, priority goes to the
 * groups that occur in an ACL, among a tenant's administrators, or in `configured`.
 */
export function fitGroups(user: string, groups: TokenGroups, image: MapSource, configured: readonly string[]): TokenGroups {
  const measure = (text: string): number => Buffer.byteLength(JSON.stringify(text)) + 1;
  const measureGroup = (group: string): number => measure(group) - GROUP_PREFIX.length;
  let leftBytes = ROOM_BYTES - measure(user);
  if (groups.known.reduce((sum, group) => sum + measureGroup(group), 0) <= leftBytes) return groups;
  const ofAcls = Array.from(readAcls(image), ({ principal }) => principal);
  const named = new Set([...configured, ...listTenants(image).flatMap(({ admins }) => admins), ...ofAcls]);
  const known: string[] = [];
  for (const group of groups.known.toSorted((left, right) => Number(named.has(right)) - Number(named.has(left)))) {
    leftBytes -= measureGroup(group);
    if (leftBytes >= 0) known.push(group);
  }
  return { known, gap: groups.gap ?? "cookie-full" };
}
