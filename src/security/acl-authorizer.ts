/**
 * Kafka's StandardAuthorizer: super users may do everything, for all others `acl-index.ts` decides. With `authorizer.log.only` the answer is always yes, and what it
 * would have been is in the log.
 *
 * Tenants come before all of that (`tenants/tenant-boundary.ts`). What was read and decided counts until ACLs change.
 */
import type { AuthorizerSettings } from "../config/security/authorizer-settings.ts";
import type { TableSource } from "../metadata/tables/metadata-table.ts";
import type { Tenant } from "../metadata/tables/tenants.ts";
import type { Counter, Gauge, Logger, Metrics } from "../telemetry/telemetry.ts";
import { type Acl, Permission } from "./acl.ts";
import { AclIndex } from "./acl-index.ts";
import { ACLS } from "./acl-store.ts";
import { AclResource, type Authorizer, nameOf, Operation, type StatedVerdict, type Who } from "./authorizer.ts";
import { TenantBoundary } from "./tenants/tenant-boundary.ts";
import { VerdictCache } from "./verdict-cache.ts";

/** With `authorizer.log.only`, refusals that are remembered as logged. Above it new ones are only counted, since clients choose the names. */
const MAX_LOGGED = 10_000;
/** A resource that nobody names. As in Kafka, who may use it may use some resource. */
const ANY_NAME = "hardcode";

export interface AclAuthorizerDependencies {
  readonly settings: AuthorizerSettings;
  readonly metadata: { readonly image: TableSource };
  readonly logger: Logger;
  readonly metrics: Metrics;
}

export class AclAuthorizer implements Authorizer {
  readonly isEnabled = true;
  readonly #deps: AclAuthorizerDependencies;
  readonly #boundary: TenantBoundary;
  readonly #refusals: Counter;
  readonly #hostless: Gauge;
  readonly #logged = new Set<string>();
  readonly #reported = new WeakSet<Acl>();
  readonly #index = new AclIndex();
  readonly #verdicts = new VerdictCache();
  readonly #follow = ACLS.derive((image) => {
    this.#index.follow(image);
    this.#verdicts.clear();
    this.#reportHostless();
  });

  constructor(deps: AclAuthorizerDependencies) {
    this.#deps = deps;
    this.#boundary = new TenantBoundary(deps.metadata);
    this.#refusals = deps.metrics.counter(
      "weir_authorization_refusals_total",
      "Operations that ACLs refused to clients, or would have refused without authorizer.log.only.",
    );
    this.#hostless = deps.metrics.gauge(
      "weir_acls_invalid_host",
      "Stored ACLs that apply to no client, because their host is neither an IP address nor a valid network.",
    );
    // Many ACLs take a moment: now, and not when the first client asks.
    this.#current();
  }

  isAllowed(who: Who, operation: Operation, type: AclResource, name: string, isQuiet = false, request?: string): boolean {
    const verdict = this.#boundary.judge(who, type, name);
    if (verdict === "administered" || (verdict === "undecided" && this.#decide(who, operation, type, name))) return true;
    return this.#refuse(who, operation, type, name, isQuiet, request, verdict === "outside");
  }

  isAllowedOnAny(who: Who, operation: Operation, type: AclResource, isQuiet = false): boolean {
    if (this.findTenant(who)?.isClosed === true) return this.#refuse(who, operation, type, undefined, isQuiet, undefined, true);
    if (this.listAdministered(who).length > 0) return true;
    if (this.#decide(who, operation, type, ANY_NAME) || this.#current().isAllowedOnAny(who, operation, type)) return true;
    return this.#refuse(who, operation, type, undefined, isQuiet);
  }

  findStated(who: Who, operation: Operation, type: AclResource, name: string, isLiteral = false): StatedVerdict {
    const verdict = this.#boundary.judge(who, type, name);
    if (verdict !== "undecided") return verdict === "outside" ? "denied" : "allowed";
    return this.#current().findStated(who, operation, type, name, isLiteral);
  }

  findTenant(who: Pick<Who, "principal">): Tenant | undefined {
    return this.#boundary.findTenant(who);
  }

  listAdministered(who: Who): readonly Tenant[] {
    return this.#boundary.listAdministered(who);
  }

  #decide(who: Who, operation: Operation, type: AclResource, name: string): boolean {
    const { superUsers, isAllowedWithoutAcl } = this.#deps.settings;
    const index = this.#current();
    if (superUsers.has(who.principal)) return true;
    // Few clusters have ACLs for certain hosts. Without any, all connections of a user share its verdicts.
    const asker = index.hasHosts ? who : { principal: who.principal, host: "" };
    const known = this.#verdicts.get(asker, operation, type, name);
    if (known !== undefined) return known;
    const verdict = index.judge(who, operation, type, name);
    const isAllowed = verdict === "none" ? isAllowedWithoutAcl : verdict === "allowed";
    this.#verdicts.set(asker, operation, type, name, isAllowed);
    return isAllowed;
  }

  #current(): AclIndex {
    this.#follow(this.#deps.metadata.image);
    return this.#index;
  }

  /** Logs each such ACL once. A DENY among them keeps nobody out. */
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

  /** Answers whether it is allowed all the same. `name` undefined: any resource of the type. */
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
    // What would be refused is a list of ACLs that are missing: each once. What is refused is paced by the logger, and so seen again later.
    if (isLogOnly && !this.#isNews(JSON.stringify([who.principal, operation, type, name]))) return true;
    const fields = {
      principal: who.principal,
      host: who.host,
      api: request,
      operation: nameOf(Operation, operation),
      resourceType: nameOf(AclResource, type),
      resourceName: name,
    };
    const what = `${fields.operation} on ${fields.resourceType} ${name === undefined ? "(any)" : JSON.stringify(name)}`;
    const message = `${JSON.stringify(who.principal)} ${isLogOnly ? "would be refused" : "was refused"} ${what}`;
    logger.info(isLogOnly ? "acl.would-refuse" : "acl.refused", message, fields);
    return isLogOnly;
  }

  #isNews(refusal: string): boolean {
    if (this.#logged.has(refusal) || this.#logged.size >= MAX_LOGGED) return false;
    this.#logged.add(refusal);
    return true;
  }
}
