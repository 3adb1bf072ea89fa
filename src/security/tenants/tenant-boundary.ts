/**
 * Isolates tenants, before super users, ACLs and `authorizer.log.only` apply. A tenant's user has no permission outside it or on the
 * cluster, and its administrator has all permissions inside. The only way out is to read a shared topic (`shared-topics.ts`).
 * Without tenants, a check costs one comparison.
 */

import { tryReadTenantName } from "../../config/topics/tenant-names.ts";
import { listTenants, TENANTS, type Tenant, tryReadUserName } from "../../metadata/maps/tenants.ts";
import { AclResource, getTenantName, Operation, type User, type Who } from "../authorizer.ts";
import { isSharedWith, mayUseShared, type SharingSource } from "./shared-topics.ts";

/** "undecided": the ACLs decide. */
export type BoundaryVerdict = "outside" | "administered" | "undecided";

const NONE: readonly Tenant[] = [];

export class TenantBoundary {
  readonly #metadata: { readonly image: SharingSource };
  readonly #read = TENANTS.derive((image) => {
    const tenants = listTenants(image);
    const byAdmin = new Map<string, Tenant[]>();
    for (const tenant of tenants) for (const admin of tenant.admins) byAdmin.getOrInsert(admin, []).push(tenant);
    return { byName: new Map(tenants.map((tenant) => [tenant.name, tenant])), byAdmin };
  });

  constructor(metadata: { readonly image: SharingSource }) {
    this.#metadata = metadata;
  }

  /** The tenant whose member `who` is. It may be closed. */
  findTenant(who: User): Tenant | undefined {
    const name = getTenantName(who);
    return name === "" ? undefined : this.#read(this.#metadata.image).byName.get(name);
  }

  /** A member administers no other tenant than its own, whichever groups it is in. A closed tenant has no administrators. */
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
}

/** Returns the name whose prefix says which tenant owns the resource, or "" if no tenant can own it. */
function toOwnedName(type: AclResource, name: string): string {
  if (type === AclResource.USER) return tryReadUserName(name) ?? "";
  return type === AclResource.TOPIC || type === AclResource.GROUP || type === AclResource.TRANSACTIONAL_ID ? name : "";
}
