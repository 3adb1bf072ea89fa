/**
 * Decides which users and ACLs one request may see and change. A client with the permission on the cluster may manage all of them. Any
 * other client is limited to the tenants that it administers (`security/tenants/tenant-acls.ts`). An ACL that shares a topic with another
 * tenant belongs to the topic's tenant. The reading tenant's administrator accepts the share by adding the same ACL. The share of a topic
 * outside all tenants belongs to no tenant, so only operators manage it.
 *
 * A tenant's administrators cannot fill the cluster's metadata, because the length of names and the number of a tenant's ACLs and users are
 * limited. Each broker checks that number by itself, so concurrent requests to several brokers can together exceed it.
 */

import { toTenantPrefix } from "../../metadata/maps/tenants.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { type Acl, type AclFilter, matchesAcl, Permission } from "../../security/acl.ts";
import { ACLS, type AclState, OFFERED, readAcls } from "../../security/acl-store.ts";
import type { TenantView } from "../../security/authorizer.ts";
import { Operation } from "../../security/authorizer.ts";
import { isGroup } from "../../security/sasl/token-groups.ts";
import { findAclTenant, findGroupTenant, findPrincipalTenant } from "../../security/tenants/assigned-names.ts";
import { findSharing, isFromAcceptedOwner, tryReadSharing } from "../../security/tenants/shared-topics.ts";
import {
  MAX_TENANT_ENTRIES,
  matchesTenantAcl,
  narrowToTenant,
  tryReadUserTenant,
  widenFromTenant,
} from "../../security/tenants/tenant-acls.ts";
import type { ApiError } from "../answers.ts";
import type { RequestContext } from "../handler.ts";
import { isAllowedOnCluster, type Right } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import type { AccessScope } from "../tenant-guard.ts";
import { findIdleGrant } from "./idle-grants.ts";

type Services = Pick<ApiServices, "authorizer" | "credentials" | "metadata">;

const MAX_NAME_LENGTH = 512;

/**
 * Tracks the ACLs and users that are being added right now, so that they count towards their tenant's limit before they are stored. The key
 * is the broker's `Services` object. The value has one list for each request, with the tenant's name once for every ACL or user that it
 * adds.
 */
const UNDER_WAY = new WeakMap<Services, Set<readonly string[]>>();

export class TenantAccessScope implements AccessScope {
  readonly #services: Services;
  readonly #context: RequestContext;
  readonly #right: Right;
  /** The names of the tenants that the client may manage. It is undefined if the client may manage the whole cluster. */
  readonly #tenants: ReadonlySet<string | undefined> | undefined;
  readonly #administered: readonly TenantView[];

  constructor(services: Services, context: RequestContext, { all: [right] }: { readonly all: readonly [Right] }) {
    this.#services = services;
    this.#context = context;
    this.#right = right;
    const isWhole = isAllowedOnCluster(services, context, right, true);
    this.#administered = isWhole ? [] : services.authorizer.listAdministered(context.connection);
    this.#tenants = isWhole ? undefined : new Set(this.#administered.map(({ name }) => name));
  }

  get isWholeCluster(): boolean {
    return this.#tenants === undefined;
  }

  hasUser(user: string): boolean {
    return this.#tenants?.has(tryReadUserTenant(user)) ?? true;
  }

  matches(filter: AclFilter, acl: Acl): boolean {
    if (this.#tenants === undefined) return matchesAcl(filter, acl);
    const tenant = this.#findManager(acl);
    if (tenant === undefined || !this.#tenants.has(tenant)) return false;
    const { namePrefix } = this.#context.connection;
    return namePrefix ? matchesAcl(filter, widenFromTenant(acl, namePrefix)) : matchesTenantAcl(filter, acl, tenant);
  }

  /**
   * Converts an ACL from a tenant's administrator to its stored form. The resource `*` becomes the prefix of the tenant that the ACL's
   * principal belongs to.
   */
  toStored(acl: Acl): Acl {
    const tenant = findPrincipalTenant(this.#administered, acl.principal);
    return tenant !== undefined && this.#tenants?.has(tenant) === true ? narrowToTenant(acl, tenant) : acl;
  }

  findUserRefusal(user: string): ApiError | undefined {
    return this.hasUser(user) ? this.#findTooLong(user) : this.#refuse("manages only users whose stored names begin with");
  }

  findAclRefusal(acl: Acl): ApiError | undefined {
    return this.#findScopeRefusal(acl) ?? findIdleGrant(this.#services.metadata.image, acl, this.isWholeCluster);
  }

  #findScopeRefusal(acl: Acl): ApiError | undefined {
    if (this.#tenants?.has(this.#findManager(acl)) ?? true) return this.#findTooLong(acl.resourceName, acl.principal);
    if (this.#mayAccept(acl)) return undefined;
    if (isGroup(acl.principal) && !this.#tenants?.has(findPrincipalTenant(this.#administered, acl.principal))) {
      const command = `weir tenant set ${this.#administered[0]?.name} --group ${JSON.stringify(acl.principal)}`;
      return this.#refuse(`names only the tenant's groups. An operator adds one with \`${command}\`. Other groups must begin with`);
    }
    if (acl.permission === Permission.DENY && findGroupTenant(this.#administered, acl.principal) !== undefined)
      return this.#refuse("can only allow such a group. Ask an operator for a DENY, or deny users and groups that begin with");
    const { owner, reader } = tryReadSharing(acl) ?? {};
    if (this.#tenants?.has(owner))
      return this.#refuse(`shares topics only with tenants, and there is no tenant ${reader}. Its own users begin with`);
    if (this.#tenants?.has(reader))
      return this.#refuse(
        "cannot take a topic of others. Ask its owner or an operator to share it, and accept that with the same ACL. Its own topics begin with",
      );
    return this.#refuse("cannot name the cluster or all users. The stored names of resource and principal must both begin with");
  }

  /**
   * Returns the ACLs to store, each with whether it is in force or only offered. The caller must have validated them. An ACL that shares a
   * topic with another tenant is normally only offered, until that tenant accepts it. An operator acts for both tenants, so an operator's
   * ACL is in force at once. Adding an accepted ACL again leaves it accepted.
   */
  planAdditions(acls: readonly Acl[]): (readonly [Acl, AclState])[] {
    const { image } = this.#services.metadata;
    return acls.flatMap((acl): (readonly [Acl, AclState])[] => {
      const sharing =
        acl.permission === Permission.ALLOW && findAclTenant(this.#administered, acl) === undefined ? tryReadSharing(acl) : undefined;
      if (sharing === undefined || this.#tenants === undefined) return [[acl, true]];
      if (!this.#tenants.has(sharing.owner)) return this.#mayAccept(acl) ? [[acl, true]] : [];
      if (this.#tenants.has(sharing.reader)) return [[acl, true]];
      // Normally the reader must accept a topic that another tenant offers. A READ offer takes effect at once if this principal has already
      // accepted an offer from the same tenant. Otherwise a consumer could see the topic in its metadata without being allowed to read it,
      // and would fail.
      const isExpected = acl.operation === Operation.READ && isFromAcceptedOwner(image, acl);
      return [[acl, ACLS.get(image, acl) ?? (isExpected ? true : OFFERED)]];
    });
  }

  /**
   * Checks that the new ACLs and users fit within their tenant's limit, and calls `add`. It passes undefined if they fit, and otherwise the
   * error to return. While `add` runs, other requests count these ACLs and users against the limit too.
   */
  async withRoom<Result>(
    { acls = [], users = [] }: { readonly acls?: readonly Acl[]; readonly users?: readonly string[] },
    add: (full: ApiError | undefined) => Promise<Result>,
  ): Promise<Result> {
    if (this.#tenants === undefined) return add(undefined);
    const { credentials, metadata } = this.#services;
    await metadata.readOn();
    const { image } = metadata;
    const newAcls = new Map(acls.filter((acl) => ACLS.get(image, acl) === undefined).map((acl) => [JSON.stringify(acl), acl]));
    const wanted = listTenantsOf(
      this.#administered,
      [...newAcls.values()],
      [...new Set(users)].filter((user) => !credentials.has(user)),
    );
    if (wanted.length === 0) return add(undefined);
    const underWay = UNDER_WAY.getOrInsertComputed(this.#services, () => new Set());
    const all = Map.groupBy(
      [listTenantsOf(this.#administered, [...readAcls(image)], credentials.users()), wanted, ...underWay].flat(),
      String,
    );
    const full = wanted.find((tenant) => (all.get(tenant)?.length ?? 0) > MAX_TENANT_ENTRIES);
    if (full !== undefined) {
      const message = `The tenant ${full} can have at most ${MAX_TENANT_ENTRIES} ACLs and users together. Delete some, or use prefixed ACLs.`;
      return add({ code: ErrorCodes.POLICY_VIOLATION, message });
    }
    underWay.add(wanted);
    return add(undefined).finally(() => underWay.delete(wanted));
  }

  #mayAccept(acl: Acl): boolean {
    const { image } = this.#services.metadata;
    const reader = acl.permission === Permission.ALLOW ? findSharing(image, acl)?.reader : undefined;
    return reader !== undefined && this.#tenants?.has(reader) === true && ACLS.get(image, acl) !== undefined;
  }

  #findManager(acl: Acl): string | undefined {
    return findAclTenant(this.#administered, acl) ?? findSharing(this.#services.metadata.image, acl)?.owner;
  }

  #findTooLong(...names: readonly string[]): ApiError | undefined {
    if (this.#tenants === undefined || names.every(({ length }) => length <= MAX_NAME_LENGTH)) return undefined;
    return { code: ErrorCodes.POLICY_VIOLATION, message: `In a tenant, a name can have at most ${MAX_NAME_LENGTH} characters.` };
  }

  #refuse(rule: string): ApiError {
    // This check is known to fail. It is made so that the authorizer logs and counts the denial.
    isAllowedOnCluster(this.#services, this.#context, this.#right);
    const prefixes = [...(this.#tenants ?? [])].map((tenant = "") => `'${toTenantPrefix(tenant)}'`).join(" or ");
    return { code: this.#right.refusal, message: `A tenant's administrator ${rule} ${prefixes}.`, cause: { kind: "tenant-rule" } };
  }
}

/**
 * Returns one tenant name for each ACL and each user that belongs to a tenant. Duplicates are kept, so that the caller can count entries by
 * tenant.
 */
function listTenantsOf(tenants: readonly TenantView[], acls: readonly Acl[], users: readonly string[]): string[] {
  return [...acls.map((acl) => findAclTenant(tenants, acl) ?? tryReadSharing(acl)?.owner), ...users.map(tryReadUserTenant)].filter(
    (tenant) => tenant !== undefined,
  );
}
