/**
 * Adds and removes a tenant's prefix: its Kafka clients use short names, and everything behind the codecs uses the full, stored names.
 * Renaming is only convenience. Isolation comes from `security/tenants/tenant-boundary.ts`.
 */
import { EMPTY, ownField } from "../own-tags.ts";

/** In ApiVersions. The connection uses stored names from then on, also if it is a member's. */
export const STORED_NAMES = ownField(10_181, EMPTY);

/** The empty name stays empty. It often means that there is no name, as beside a topic id. */
export function addPrefix(prefix: string, shortName: string): string {
  return shortName === "" ? "" : prefix + shortName;
}

/** A name outside the tenant becomes empty. Otherwise the client would take it for a name of its own. */
export function removePrefix(prefix: string, storedName: string): string {
  return storedName.startsWith(prefix) ? storedName.slice(prefix.length) : "";
}
