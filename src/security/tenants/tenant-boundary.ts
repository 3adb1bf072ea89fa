/**
 * Isolates tenants from each other. This check comes before super users, ACLs and `authorizer.log.only`. A tenant's user has no permission
 * on resources outside its tenant, or on the cluster resource. The only exception is reading a topic that is shared with it
 * (`shared-topics.ts`). A tenant's administrator has all permissions inside its tenant.
 *
 * Without tenants, a check costs one comparison.
 */

import { tryReadTenantName, tryReadUserName } from "../../config/topics/tenant-names.ts";
import { listTenants, TENANTS, type Tenant } from "../../metadata/maps/tenants.ts";
import { asksForOtherTenants } from "../../protocol/tenants/named-tenants.ts";
import type { BoundaryPort, BoundaryVerdict } from "../acl-authorizer.ts";
import { AclResource, getTenantName, Operation, type User, type Who } from "../authorizer.ts";
import { isSharedWith, mayUseShared, type ShareSource } from "./shared-topics.ts";

const NONE: readonly Tenant[] = [];

export class TenantBoundary implements BoundaryPort {
  readonly #metadata: { readonly image: ShareSource };
  readonly #read = TENANTS.derive((image) => {
    const tenants = listTenants(image);
    const byAdmin = new Map<string, Tenant[]>();
    for (const tenant of tenants) for (const admin of tenant.admins) byAdmin.getOrInsert(admin, []).push(tenant);
    return { byName: new Map(tenants.map((tenant) => [tenant.name, tenant])), byAdmin };
  });

  constructor(metadata: { readonly image: ShareSource }) {
    this.#metadata = metadata;
  }

  /** Returns the tenant that the user `who` belongs to, even if that tenant is closed. */
  findTenant(who: User): Tenant | undefined {
    const name = getTenantName(who);
    return name === "" ? undefined : this.#read(this.#metadata.image).byName.get(name);
  }

  /**
   * Returns the tenants that the user administers, directly or through one of its user groups. A user that belongs to a tenant can
   * administer only that one. A closed tenant has no administrators.
   */
  listAdministered(who: Who): readonly Tenant[] {
    const { byAdmin } = this.#read(this.#metadata.image);
    if (byAdmin.size === 0) return NONE;
    const own = this.findTenant(who);
    const named = new Set([who.principal, ...(who.groups ?? [])].flatMap((principal) => byAdmin.get(principal) ?? []));
    return [...named].filter((tenant) => !tenant.isClosed && (own === undefined || own === tenant));
  }

  judge(who: Who, type: AclResource, name: string): BoundaryVerdict {
    const { byName } = this.#read(this.#metadata.image);
    if (byName.size === 0) return "undecided";
    const own = this.findTenant(who);
    const owner = byName.get(tryReadTenantName(toOwnedName(type, name)) ?? "");
    if (own !== undefined && (own !== owner || own.isClosed)) return "outside";
    const isAdmin = (admin: string): boolean => admin === who.principal || who.groups?.includes(admin) === true;
    return owner?.isClosed === false && owner.admins.some(isAdmin) ? "administered" : "undecided";
  }

  /**
   * Returns whether a resource outside the user's tenant is a topic that is shared with the user. A tenant's administrator may describe
   * every topic that is shared with any of the tenant's users, so that it can see the lag of their consumer groups.
   */
  isShared(who: Who, operation: Operation, type: AclResource, name: string): boolean {
    if (type !== AclResource.TOPIC) return false;
    const { image } = this.#metadata;
    if (mayUseShared(image, who, operation, name)) return true;
    return operation === Operation.DESCRIBE && isSharedWith(image, getTenantName(who), name) && this.listAdministered(who).length > 0;
  }

  isShareAccepted(who: Who, topic: string): boolean {
    return mayUseShared(this.#metadata.image, who, Operation.DESCRIBE, topic, "accepted");
  }

  /** If the pattern explicitly asks for other tenants' topics, by containing `__tenant`, an offered share is enough. */
  mayMatchShare(who: Who, pattern: string, topic: string): boolean {
    if (this.isShareAccepted(who, topic)) return true;
    return asksForOtherTenants(pattern) && mayUseShared(this.#metadata.image, who, Operation.READ, topic);
  }
}

/** Returns the name whose prefix says which tenant owns the resource, or "" if no tenant can own it. */
function toOwnedName(type: AclResource, name: string): string {
  if (type === AclResource.USER) return tryReadUserName(name) ?? "";
  return type === AclResource.TOPIC || type === AclResource.GROUP || type === AclResource.TRANSACTIONAL_ID ? name : "";
}
