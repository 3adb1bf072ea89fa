/**
 * Translates between the stored names of tenants' registry subjects and the names that one caller sees.
 *
 * The subjects of the tenant `shop` are stored in the context `.shop`. A topic `shop.T` that is older than the tenant may have the subjects
 * `shop.T-key` and `shop.T-value` in the default context. Those belong to the tenant too.
 *
 * So the topic `shop.orders` has the subject `:.shop:orders-value`, or `shop.orders-value` if only that exists. Callers name it as follows:
 * - The tenant's users (its members): `orders-value`.
 * - Members of another tenant with which the topic is shared: `__tenant.shop.orders-value`, like the topic.
 * - Users without a tenant: `shop.orders-value`.
 *
 * The subject `orders-value` of a shared topic outside all tenants is `__tenant.orders-value` for its readers.
 *
 * These names are only a convenience. `registry-permissions.ts` authorizes by the stored name.
 */

import { tryReadSubjectTopic } from "../config/topics/record-parts.ts";
import { findTenant, findTenantOfMember, findTenantOfName, TENANTS, toTenantPrefix } from "../metadata/maps/tenants.ts";
import { toShortName, toStoredName } from "../protocol/name-prefix.ts";
import { asksForOtherTenants, tryReadSubjectTenant } from "../protocol/tenants/named-tenants.ts";
import { DEFAULT_CONTEXT, getContext, qualify, splitSubject } from "../schema/subject-names.ts";
import { Operation } from "../security/authorizer.ts";
import { isSharedWith, listOwners, mayUseShared, OUTSIDE, type ShareSource } from "../security/tenants/shared-topics.ts";
import type { Caller } from "./cluster/registry-call.ts";
import type { RegistryState, Version } from "./state/registry-state.ts";
import { getMode } from "./state/settings.ts";

/** Subjects are authorized with topic ACLs. Returns the topic resource name under which a subject's ACLs are looked up. */
const toResource = (name: string): string => tryReadSubjectTopic(name) ?? `subject:${name}`;

export const isNamedAfterTopic = (subject: string): boolean => tryReadSubjectTopic(splitSubject(subject).name) !== undefined;

export const toTenantContext = (tenant: string): string => `.${tenant}`;

/** Returns the subject's name with its context spelled out, such as `:.:orders-value`, so that it means the same from every context. */
function toExplicit(subject: string): string {
  const { context, name } = splitSubject(subject);
  return `:${context}:${name}`;
}

export class TenantSubjects {
  /** The name of the tenant that the caller belongs to, if any. */
  readonly member: string | undefined;
  /** The caller's default context: that of its tenant, or else the registry's default context. */
  readonly home: string;
  /** If the caller belongs to a tenant, the owners that share topics with it. Those are other tenants, and OUTSIDE. */
  readonly owners: readonly string[];
  readonly #caller: Caller;
  readonly #image: ShareSource;
  readonly #hasStoredNames: boolean;

  /**
   * `hasStoredNames` is true for requests of the `weir` command and the console. A user of the tenant `shop` may then name its subject
   * `orders-value` with the tenant's prefix too, as `shop.orders-value`.
   */
  constructor(image: ShareSource, caller: Caller, hasStoredNames = false) {
    this.#image = image;
    this.member = caller === "broker" ? undefined : findTenantOfMember(image, caller.principal)?.name;
    this.home = this.member === undefined ? DEFAULT_CONTEXT : toTenantContext(this.member);
    this.owners = caller === "broker" ? [] : listOwners(image, caller);
    this.#caller = caller;
    this.#hasStoredNames = hasStoredNames;
  }

  findTenant(subject: string): string | undefined {
    return this.findTenantOfVersion({ subject, tenantName: tryReadSubjectTenant(qualify(subject, DEFAULT_CONTEXT)) });
  }

  findTenantOfVersion({ subject, tenantName }: Pick<Version, "subject" | "tenantName">): string | undefined {
    if (findTenant(this.#image, tenantName) === undefined) return undefined;
    return getContext(subject) !== DEFAULT_CONTEXT || isNamedAfterTopic(subject) ? tenantName : undefined;
  }

  listTenants(): string[] {
    return [...TENANTS.resources(this.#image)].sort();
  }

  findTenantOfTopic(topic: string): string | undefined {
    return findTenantOfName(this.#image, topic)?.name;
  }

  /** Whether the caller is a member of a tenant, and the subject or context is outside that tenant. */
  isOutside(subject: string): boolean {
    return this.member !== undefined && this.findTenant(subject) !== this.member;
  }

  /**
   * Whether the subject belongs to an owner that shares topics with the caller. The caller may still lack the permission for this subject.
   */
  isOfOwner(subject: string): boolean {
    return this.owners.length > 0 && this.owners.includes(this.findTenant(subject) ?? OUTSIDE);
  }

  /** Whether another tenant shares the subject's topic with the caller, and that offer has been accepted. */
  isAccepted(subject: string): boolean {
    const caller = this.#caller;
    return caller !== "broker" && mayUseShared(this.#image, caller, Operation.DESCRIBE, this.toResourceName(subject), "accepted");
  }

  /**
   * Returns whether the subject appears when the caller lists the subjects that begin with `prefix`. A tenant's user sees its own tenant's
   * subjects. It also sees the subjects of topics that another tenant shares with it, once that offer is accepted. Before that, they appear
   * only if the prefix asks for other tenants, or if the request is from the `weir` command or the console.
   */
  isListed(subject: string, prefix: string): boolean {
    if (!this.isOutside(subject)) return true;
    return this.isOfOwner(subject) && (asksForOtherTenants(prefix) || this.#hasStoredNames || this.isAccepted(subject));
  }

  isInTenantContext(subject: string): boolean {
    return getContext(subject) !== DEFAULT_CONTEXT && this.findTenant(subject) !== undefined;
  }

  toResourceName(subject: string): string {
    if (!this.isInTenantContext(subject)) return toResource(subject);
    const { context, name } = splitSubject(subject);
    return toTenantPrefix(context.slice(1)) + toResource(name);
  }

  /**
   * Translates a subject name from a request into its stored name. The subject of a tenant's topic can be stored as `:.shop:orders-value`
   * or as `shop.orders-value`, and `state` tells which exists. Without `state` either is returned, which is enough for a permission check.
   */
  read(written: string, state?: RegistryState, context = this.home): string {
    if (written.startsWith(":.") || context !== this.home) return qualify(written, context);
    const named = this.#tryReadSpelledOut(written) ?? (this.#isStoredName(written) ? written : qualify(written, context));
    const twin = this.#findTwin(named);
    if (twin === undefined || state === undefined) return named;
    const [inContext, adopted] = named.startsWith(":.") ? [named, twin] : [twin, named];
    const exists = (subject: string): boolean =>
      state.getVersions(subject).length > 0 || (state.getSetting("CONFIG", subject) ?? state.getSetting("MODE", subject)) !== undefined;
    // The subject may exist twice: in the tenant's context (`inContext`), and in the default context if it predates the tenant (`adopted`).
    // Pick the one that the caller sees under this name when it lists subjects. A tenant's user sees `inContext`, and other callers see
    // `adopted`.
    if (this.member === undefined) return exists(adopted) || getMode(state, adopted) === "IMPORT" ? adopted : inContext;
    return exists(inContext) || !exists(adopted) ? inContext : adopted;
  }

  /**
   * Returns the stored name of a subject that is named (`written`) in a setting of `topic`. The broker uses it for its own registry
   * requests. Returns undefined if the subject and the topic belong to different tenants.
   */
  readForTopic(topic: string, written: string, state?: RegistryState): string | undefined {
    const tenant = this.findTenantOfTopic(topic);
    const isShort = tenant !== undefined && !written.startsWith(":.") && this.findTenant(written) !== tenant;
    const named = isShort ? qualify(written, toTenantContext(tenant)) : written;
    const subject = this.read((isShort ? this.#findTwin(named) : undefined) ?? named, state);
    return this.findTenant(subject) === tenant ? subject : undefined;
  }

  /** Returns the name under which the caller sees the stored `subject`. `read` turns that name back into `subject`. */
  show(subject: string, state: RegistryState): string {
    if (this.member === undefined) return subject;
    const short = splitSubject(subject.startsWith(":.") ? subject : (this.#findTwin(subject) ?? subject)).name;
    const owner = this.findTenant(subject);
    const stored = owner === undefined ? short : toTenantPrefix(owner) + short;
    const name = this.isOfOwner(subject) ? toShortName(toTenantPrefix(this.member), stored) : short;
    return this.read(name, state) === subject ? name : toExplicit(subject);
  }

  /**
   * Returns the name to store in the subject `from` for a reference or an alias to another subject. `written` is the caller's name for that
   * other subject. The stored name must be relative to the context of `from` instead.
   */
  readReference(from: string, written: string, state: RegistryState): string {
    const target = this.read(written, state);
    return getContext(target) === getContext(from) ? splitSubject(target).name : toExplicit(target);
  }

  /**
   * The subject `from` stores a reference or alias to another subject, under the name `stored`. Returns the name under which the caller
   * sees that other subject.
   */
  showReference(from: string, stored: string, state: RegistryState): string {
    const target = qualify(stored, getContext(from));
    return this.member === undefined || this.isOutside(target) ? toExplicit(target) : this.show(target, state);
  }

  /**
   * Returns whether a member's `weir` command or console means a stored name. A name without a tenant's prefix normally means the member's
   * own subject. But these programs call a shared topic outside all tenants `orders`, so `orders-value` is then that topic's subject.
   */
  #isStoredName(written: string): boolean {
    if (!this.#hasStoredNames || this.member === undefined) return false;
    const tenant = this.findTenant(written);
    if (tenant !== undefined) return tenant === this.member || this.owners.includes(tenant);
    const topic = tryReadSubjectTopic(written);
    return topic !== undefined && isSharedWith(this.#image, this.member, topic);
  }

  /**
   * Translates a subject name in which a tenant's user spells out a stored name. `__tenant.shop.orders-value` becomes
   * `:.shop:orders-value`, and `__tenant.orders-value` becomes `orders-value`. Returns undefined for any other name.
   */
  #tryReadSpelledOut(written: string): string | undefined {
    const prefix = this.member === undefined ? "" : toTenantPrefix(this.member);
    const stored = toStoredName(prefix, written);
    if (stored.length >= written.length) return undefined;
    const tenant = this.findTenantOfTopic(stored);
    if (tenant === undefined) return qualify(stored, DEFAULT_CONTEXT);
    return qualify("", toTenantContext(tenant)) + stored.slice(toTenantPrefix(tenant).length);
  }

  /**
   * Converts between the two possible stored names of a subject of a tenant's topic: `:.shop:orders-value` and `shop.orders-value`. Returns
   * undefined for any other subject.
   */
  #findTwin(subject: string): string | undefined {
    const tenant = this.findTenant(subject);
    if (tenant === undefined) return undefined;
    const [{ context, name }, prefix] = [splitSubject(subject), toTenantPrefix(tenant)];
    const short = context === DEFAULT_CONTEXT ? name.slice(prefix.length) : name;
    if (tryReadSubjectTopic(short) === undefined || tryReadSubjectTopic(prefix + short) === undefined) return undefined;
    return context === DEFAULT_CONTEXT ? qualify(short, toTenantContext(tenant)) : prefix + short;
  }
}
