/**
 * Finds the resources that keep a tenant from being deleted, and removes the registry settings that a later tenant of the same name would
 * inherit. Consumer groups are not in the metadata log, so the client checks them.
 */

import { listLinks } from "../../metadata/links/link-maps.ts";
import { findObstacle } from "../../metadata/maps/tenant-rules.ts";
import { type Tenant, toTenantPrefix } from "../../metadata/maps/tenants.ts";
import type { TenantAnswer } from "../../protocol/tenants/tenant-call.ts";
import { readAcls } from "../../security/acl-store.ts";
import { refuse } from "../own/tenant-checks.ts";
import type { ApiServices } from "../services.ts";
import { findFirstSubject, hasRegistry } from "./taken-names.ts";

type Services = Pick<ApiServices, "config" | "logger" | "metadata" | "registry">;

const REMEDY = "Delete its topics with --purge, its groups, subjects, users, ACLs and delegation tokens, and remove its OAuth clients.";

/** Returns a rejection that names something that the tenant still has, or undefined if the tenant is empty. */
export async function findContents(services: Services, tenant: Tenant): Promise<TenantAnswer | undefined> {
  const { image } = services.metadata;
  const { name, clients: [client] = [] } = tenant;
  const has = (what: string) => refuse("tenant-not-empty", `The tenant ${name} is not empty. It has ${what}.`, REMEDY);
  // A tenant with an OAuth client cannot be deleted. Afterwards, that client's tokens would authenticate a user who belongs to no tenant.
  if (client !== undefined) return has(`the OAuth client ${JSON.stringify(client)}`);
  // A tenant that a cluster link copies into cannot be deleted, because the link would keep creating topics and ACLs with its prefix.
  const link = listLinks(image).find((each) => each.tenant === name);
  if (link !== undefined)
    return refuse("tenant-not-empty", `The link ${link.name} copies into the tenant ${name}.`, "Delete the link first.");
  const obstacle = findObstacle(image, { ...tenant, adopts: false });
  if (obstacle !== undefined) return has(obstacle.what);
  // Remaining ACLs block the deletion, because a later tenant of this name would inherit them.
  const prefix = toTenantPrefix(name);
  const isOwn = (text: string): boolean => text.replace(/^(?:User|Group):/, "").startsWith(prefix);
  const acl = Iterator.from(readAcls(image)).find(({ resourceName, principal }) => isOwn(resourceName) || isOwn(principal));
  if (acl !== undefined) return has(`an ACL of ${JSON.stringify(acl.principal)} on ${JSON.stringify(acl.resourceName)}`);
  const first = await findFirstSubject(services, name);
  if (first === undefined) return undefined;
  if ("failure" in first) return refuse("registry-unavailable", first.failure, "Try again.");
  return has(`the subject ${JSON.stringify(first.subject)}, which must be deleted permanently`);
}

/**
 * Deletes a tenant's settings in the schema registry. A failure is only logged, and does not stop the tenant's deletion. That is because
 * the failure may last, for example if the registry is read-only while a cluster link copies it.
 */
export async function deleteRegistrySettings(services: Services, name: string): Promise<void> {
  if (!hasRegistry(services)) return;
  const { registry, logger } = services;
  const request = { method: "DELETE", target: `/contexts/.${name}?recursive=true`, body: new Uint8Array() };
  const { status, body } = await registry.ask(request, "broker");
  if (status === 200) return;
  const message = `the schema registry keeps the settings of the deleted tenant ${name}, and a later tenant of that name would inherit them`;
  logger.warn("tenant.settings-kept", message, { tenant: name, status, reason: Buffer.from(body).toString() });
}
