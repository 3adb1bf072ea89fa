/**
 * The equivalent of Kafka's StandardAuthorizer. Super users may do everything, and `acl-index.ts` decides for all others. With
 * `authorizer.log.only` everything is allowed, and denials are only logged.
 *
 * Tenant isolation is checked before all of that (`tenants/tenant-boundary.ts`). The index and the decisions are cached until the ACLs
 * change.
 */
import type { AuthorizerSettings } from "../config/security/authorizer-settings.ts";
import { MAX_TOPIC_NAME_LENGTH, tryReadResyncedName } from "../config/topics/topic-names.ts";
import type { ImageView } from "../metadata/cluster-metadata.ts";
import type { MapSource } from "../metadata/maps/metadata-map.ts";
import { SOURCE_NAMES } from "../metadata/maps/topic-history.ts";
import type { Counter, Gauge, Logger, Metrics } from "../telemetry/telemetry.ts";
import { type Acl, Permission } from "./acl.ts";
import { AclIndex } from "./acl-index.ts";
import { ACLS } from "./acl-store.ts";
import { AclResource, type Authorizer, nameOf, Operation, type StatedVerdict, type TenantView, type User, type Who } from "./authorizer.ts";
import { UNKNOWN_GROUPS } from "./sasl/token-groups.ts";
import { VerdictCache } from "./verdict-cache.ts";

/**
 * With `authorizer.log.only`, each distinct denial is logged once, and remembered for that purpose. At most this many are remembered,
 * because clients choose the resource names. Further denials are only counted in the metric.
 */
const MAX_LOGGED = 10_000;
/**
 * A placeholder resource name. To find out whether a principal may use any resource of a type, the authorizer first checks this name, as
 * Kafka does. That check covers wildcard ACLs, super users and the default for resources without ACLs.
 */
const ANY_NAME = "hardcode";
/** The maximum number of the user's groups that the log line of a denied request names. */
const MAX_LOGGED_GROUPS = 20;

/**
 * The user groups (`Group:` principals) of an authenticated user that matter for authorization: those that some ACL names. `hasSuperUser`
 * says whether any of its groups is in `super.users`.
 */
interface NamedGroups {
  readonly groups: readonly string[];
  /**
   * The part of the decision cache's key that stands for these groups. Two sessions of one user share cached decisions only if it is the
   * same.
   */
  readonly key: string;
  readonly hasSuperUser: boolean;
}

/**
 * The result of the tenant check for a user and a resource. "outside" means that the resource is not in the user's tenant, or that this
 * tenant is closed. "administered" means that the user administers the resource's tenant, and may do everything. With "undecided", the ACLs
 * decide.
 */
export type BoundaryVerdict = "outside" | "administered" | "undecided";

/** The isolation of tenants. `tenants/tenant-boundary.ts` implements it. */
export interface BoundaryPort extends Pick<Authorizer, "findTenant" | "listAdministered" | "isShareAccepted" | "mayMatchShare"> {
  judge(who: Who, type: AclResource, name: string): BoundaryVerdict;
  /** Returns whether a resource outside the user's tenant is a topic that is shared with the user. */
  isShared(who: Who, operation: Operation, type: AclResource, name: string): boolean;
}

export interface AclAuthorizerDependencies {
  readonly boundary: BoundaryPort;
  readonly settings: AuthorizerSettings;
  readonly metadata: { readonly image: MapSource & Pick<ImageView, "getTopic"> };
  readonly logger: Logger;
  readonly metrics: Metrics;
}

export class AclAuthorizer implements Authorizer {
  readonly isEnabled = true;
  readonly #deps: AclAuthorizerDependencies;
  readonly #boundary: BoundaryPort;
  readonly #refusals: Counter;
  readonly #hostless: Gauge;
  readonly #logged = new Set<string>();
  readonly #reported = new WeakSet<Acl>();
  readonly #index = new AclIndex();
  readonly #verdicts = new VerdictCache();
  /**
   * Caches, for each authenticated session, which of its user groups (`Group:` principals) matter for authorization. The key is
   * `Who.groups`, which is the same array for all requests of a session.
   */
  #namedGroups = new WeakMap<readonly string[], NamedGroups>();
  readonly #follow = ACLS.derive((image) => {
    this.#index.follow(image);
    this.#verdicts.clear();
    this.#namedGroups = new WeakMap();
    this.#reportHostless();
  });

  constructor(deps: AclAuthorizerDependencies) {
    this.#deps = deps;
    this.#boundary = deps.boundary;
    this.#refusals = deps.metrics.counter(
      "weir_authorization_refusals_total",
      "Operations that ACLs denied to clients, or would have denied without authorizer.log.only.",
    );
    this.#hostless = deps.metrics.gauge(
      "weir_acls_invalid_host",
      "Stored ACLs that apply to no client, because their host is neither an IP address nor a valid network.",
    );
    // Indexing many ACLs takes a moment, so it is done now, and not at the first client's request.
    this.#current();
  }

  isAllowed(who: Who, operation: Operation, type: AclResource, name: string, isQuiet = false, request?: string): boolean {
    const verdict = this.#boundary.judge(who, type, name);
    if (this.#permits(verdict, who, operation, type, name, isQuiet) && !this.#isDeniedByOriginal(who, operation, type, name)) return true;
    return this.#refuse(who, operation, type, name, isQuiet, request, verdict === "outside");
  }

  #permits(verdict: BoundaryVerdict, who: Who, operation: Operation, type: AclResource, name: string, isQuiet: boolean): boolean {
    if (verdict === "outside") return this.#isShared(who, operation, type, name);
    return verdict === "administered" || this.#decide(who, operation, type, name, isQuiet);
  }

  /**
   * Weir makes the fork of a resync by itself, so that fork must not be more open than its original. An operation on
   * `__orders.before-resync` must also be allowed on `orders`, unless an ACL allows it for exactly that fork.
   */
  #isDeniedByOriginal(who: Who, operation: Operation, type: AclResource, name: string): boolean {
    const named = type === AclResource.TOPIC ? tryReadResyncedName(name) : undefined;
    if (named === undefined || this.#current().findStated(this.#toCounted(who), operation, type, name, true) === "allowed") return false;
    const { image } = this.#deps.metadata;
    // The longest names have only the beginning of the original's name.
    const stored = name.length < MAX_TOPIC_NAME_LENGTH ? undefined : SOURCE_NAMES.get(image, image.getTopic(name)?.topicId ?? "")?.[0];
    const original = stored ?? named;
    return !this.#permits(this.#boundary.judge(who, type, original), who, operation, type, original, true);
  }

  isAllowedOnAny(who: Who, operation: Operation, type: AclResource, isQuiet = false): boolean {
    if (this.findTenant(who)?.isClosed === true) return this.#refuse(who, operation, type, undefined, isQuiet, undefined, true);
    if (this.listAdministered(who).length > 0) return true;
    if (this.#decide(who, operation, type, ANY_NAME) || this.#current().isAllowedOnAny(this.#toCounted(who), operation, type)) return true;
    return this.#refuse(who, operation, type, undefined, isQuiet);
  }

  findStated(who: Who, operation: Operation, type: AclResource, name: string, isLiteral = false): StatedVerdict {
    const verdict = this.#boundary.judge(who, type, name);
    if (verdict !== "undecided") return verdict === "administered" || this.#isShared(who, operation, type, name) ? "allowed" : "denied";
    return this.#current().findStated(this.#toCounted(who), operation, type, name, isLiteral);
  }

  findTenant(who: User): TenantView | undefined {
    return this.#boundary.findTenant(who);
  }

  listAdministered(who: Who): readonly TenantView[] {
    return this.#boundary.listAdministered(who);
  }

  isShareAccepted(who: Who, topic: string): boolean {
    return this.#boundary.isShareAccepted(who, topic);
  }

  mayMatchShare(who: Who, pattern: string, topic: string): boolean {
    return this.#boundary.mayMatchShare(who, pattern, topic);
  }

  /**
   * Returns whether the user may do the operation because the topic is shared with the user's tenant. A matching DENY ACL
   * takes precedence. That includes a DENY that a cluster operator has made for `User:*`, or on a wider resource pattern.
   */
  #isShared(who: Who, operation: Operation, type: AclResource, name: string): boolean {
    if (!this.#boundary.isShared(who, operation, type, name)) return false;
    return this.#current().findStated(this.#toCounted(who), operation, type, name, false) !== "denied";
  }

  #decide(who: Who, operation: Operation, type: AclResource, name: string, isQuiet = false): boolean {
    const { superUsers, isAllowedWithoutAcl } = this.#deps.settings;
    const index = this.#current();
    const named = this.#findNamedGroups(who);
    if (superUsers.has(who.principal) || named?.hasSuperUser === true) return true;
    // The host is part of the cache key only if some ACL is for specific hosts, which is rare. Otherwise all connections of a user share
    // their cached decisions.
    const host = index.hasHosts ? who.host : "";
    const asker = { principal: who.principal, host: named === undefined ? host : host + named.key };
    const known = this.#verdicts.get(asker, operation, type, name);
    if (known !== undefined) return known;
    const verdict = index.judge(this.#toCounted(who), operation, type, name);
    const isAllowed = verdict === "none" ? isAllowedWithoutAcl : verdict === "allowed";
    // The decision is not cached if the check only filters a listing (`isQuiet`). A listing checks every resource name, which would evict
    // the decisions for producers and consumers. For a user with `Group:` principals, even such decisions are cached.
    if (!isQuiet || named !== undefined) this.#verdicts.set(asker, operation, type, name, isAllowed);
    return isAllowed;
  }

  /** Returns a copy of `who` that has only those user groups (`Group:` principals) that can affect a decision. */
  #toCounted(who: Who): Who {
    return who.groups === undefined ? who : { principal: who.principal, host: who.host, groups: this.#findNamedGroups(who)?.groups };
  }

  #findNamedGroups({ groups: all }: Who): NamedGroups | undefined {
    if (all === undefined) return undefined;
    const index = this.#current();
    const known = this.#namedGroups.get(all);
    if (known !== undefined) return known;
    const groups = all.filter((group) => group === UNKNOWN_GROUPS || index.groups.has(group));
    const hasSuperUser = all.some((group) => this.#deps.settings.superUsers.has(group));
    const named = { groups, key: JSON.stringify(groups), hasSuperUser };
    this.#namedGroups.set(all, named);
    return named;
  }

  #current(): AclIndex {
    this.#follow(this.#deps.metadata.image);
    return this.#index;
  }

  /** Logs a warning for each ACL whose host is invalid, once. Such an ACL has no effect, so a DENY with that host blocks nobody. */
  #reportHostless(): void {
    this.#hostless.set(this.#index.hostless.size);
    for (const acl of this.#index.hostless) {
      if (this.#reported.has(acl)) continue;
      this.#reported.add(acl);
      const message =
        `the ACL for host ${JSON.stringify(acl.host)} has no effect, because that is neither an IP address nor a valid network; ` +
        "remove it with `weir acl remove`, and add it with an address or a network such as 10.0.0.0/8";
      this.#deps.logger.warn("acl.invalid-host", message, {
        principal: acl.principal,
        host: acl.host,
        permission: nameOf(Permission, acl.permission),
        operation: nameOf(Operation, acl.operation),
        resourceType: nameOf(AclResource, acl.resourceType),
        resourceName: acl.resourceName,
      });
    }
  }

  /** Records a denial, and returns whether the operation is allowed anyway. An undefined `name` means any resource of the type. */
  #refuse(
    who: Who,
    operation: Operation,
    type: AclResource,
    name: string | undefined,
    isQuiet: boolean,
    request?: string,
    isOutside = false,
  ): boolean {
    const { settings, logger } = this.#deps;
    const isLogOnly = settings.isLogOnly && !isOutside;
    if (isQuiet) return isLogOnly;
    this.#refusals.add(1);
    if (!isLogOnly) who.activity?.noteDenial({ operation, type, name, isOutsideTenant: isOutside });
    // With `authorizer.log.only`, each distinct denial is logged only once. Enforced denials are only rate-limited by the logger, so the
    // same one can be logged again later.
    if (isLogOnly && !this.#isNews(JSON.stringify([who.principal, operation, type, name]))) return true;
    const fields = {
      principal: who.principal,
      ...(who.groups && { groups: this.#describeGroups(who.groups) }),
      host: who.host,
      api: request,
      operation: nameOf(Operation, operation),
      resourceType: nameOf(AclResource, type),
      resourceName: name,
    };
    const what = `${fields.operation} on ${fields.resourceType} ${name === undefined ? "(any)" : JSON.stringify(name)}`;
    const message = `${JSON.stringify(who.principal)} ${isLogOnly ? "would be denied" : "was denied"} ${what}`;
    logger.info(isLogOnly ? "acl.would-refuse" : "acl.refused", message, fields);
    return isLogOnly;
  }

  /** Formats a user's groups for the log line of a denial. The groups that may have affected the decision come first. */
  #describeGroups(groups: readonly string[]): string {
    const rank = (group: string): number => (group === UNKNOWN_GROUPS ? 0 : this.#index.groups.has(group) ? 1 : 2);
    const shown = groups.toSorted((left, right) => rank(left) - rank(right)).slice(0, MAX_LOGGED_GROUPS);
    return shown.join(";") + (shown.length < groups.length ? ` and ${groups.length - shown.length} more` : "");
  }

  #isNews(refusal: string): boolean {
    if (this.#logged.has(refusal) || this.#logged.size >= MAX_LOGGED) return false;
    this.#logged.add(refusal);
    return true;
  }
}
