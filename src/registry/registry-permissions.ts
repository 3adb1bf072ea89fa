/**
 * Authorizes access to the subjects of the schema registry with Kafka's topic ACLs. The subjects `T-key` and `T-value` use the ACLs of the
 * topic `T`. Any other subject uses those of the topic resource `subject:NAME`, which is not a valid name for a real topic. For a tenant's
 * subjects, both resource names have the tenant's prefix.
 *
 * Protobuf serializers register each imported file as a subject that is named after its path. So an ALLOW for WRITE on the literal resource
 * `subject:*.proto` lets its holder read every subject that ends in `.proto`, and register its first version, unless an ACL denies that on
 * the subject. A further version needs WRITE on the subject itself, because other producers' schemas may depend on it.
 */

import { toTenantPrefix } from "../metadata/maps/tenants.ts";
import { PROTO_IMPORTS } from "../security/acl.ts";
import { AclResource, type Authorizer, CLUSTER_NAME, nameOf, Operation, type Who } from "../security/authorizer.ts";
import type { ShareSource } from "../security/tenants/shared-topics.ts";
import type { Caller } from "./cluster/registry-call.ts";
import { quote, RegistryError } from "./registry-error.ts";
import { TenantSubjects } from "./tenant-subjects.ts";

/**
 * The Kafka ACL operations for each registry action. Any one of them allows the action. Kafka's READ, WRITE, DELETE and ALTER include
 * DESCRIBE.
 */
const OPERATIONS = {
  list: [Operation.DESCRIBE],
  read: [Operation.READ, Operation.WRITE],
  /** Covers a schema that the subject has already, and the first version of a new subject. */
  register: [Operation.WRITE],
  "add a version to": [Operation.WRITE],
  delete: [Operation.DELETE],
  "read the settings of": [Operation.DESCRIBE_CONFIGS, Operation.DESCRIBE],
  configure: [Operation.ALTER_CONFIGS],
} as const;
export type Action = keyof typeof OPERATIONS;

/**
 * The registry actions that an ALLOW for WRITE on the resource `subject:*.proto` permits on all `.proto` subjects. Each action has a list
 * of ACL operations. A DENY for any of them on a particular subject forbids the action on that subject.
 */
const IMPORT_OPERATIONS: Partial<Record<Action, readonly Operation[]>> = {
  list: [Operation.READ, Operation.DESCRIBE],
  read: [Operation.READ],
  register: [Operation.WRITE],
};

/** The API name in the audit log. */
const API_NAME = "SchemaRegistry";

export class RegistryPermissions {
  /** Translates between the subject names that this caller uses and the stored ones. */
  readonly names: TenantSubjects;
  readonly #authorizer: Authorizer;
  readonly #caller: Caller;

  /**
   * `hasStoredNames` is true for requests of the `weir` command and the console. A user of the tenant `shop` may then name its subject
   * `orders-value` with the tenant's prefix too, as `shop.orders-value`.
   */
  constructor(authorizer: Authorizer, image: ShareSource, caller: Caller, hasStoredNames = false) {
    this.names = new TenantSubjects(image, caller, hasStoredNames);
    this.#authorizer = authorizer;
    this.#caller = caller;
  }

  get isBroker(): boolean {
    return this.#caller === "broker";
  }

  /** Whether the caller is allowed the action. A denial is not logged. */
  may(action: Action, subject: string): boolean {
    const caller = this.#caller;
    if (this.names.isOutside(subject)) return this.#mayAsReader(action, subject);
    if (caller === "broker" || !this.#authorizer.isEnabled) return true;
    const name = this.names.toResourceName(subject);
    if (this.#mayAsImport(caller, action, subject)) return true;
    return OPERATIONS[action].some((operation) => this.#authorizer.isAllowed(caller, operation, AclResource.TOPIC, name, true));
  }

  /**
   * Throws a RegistryError unless the caller may perform the action on the subject. If `shown` is given, such as "schema 7", the error
   * names that instead of the subject, whose name the caller must not learn.
   */
  demand(action: Action, subject: string, shown?: string): void {
    const caller = this.#caller;
    if (this.#mayAsReader(action, subject)) return;
    this.demandInside(subject);
    if (caller === "broker" || !this.#authorizer.isEnabled) return;
    const operations = OPERATIONS[action];
    const name = this.names.toResourceName(subject);
    // First look for an ACL that explicitly allows one of the operations. Calling `isAllowed` without logging would not work here, because
    // with `authorizer.log.only` it always returns true. A missing ACL would then never be logged by the call below.
    const isStated = (operation: Operation): boolean =>
      this.#authorizer.findStated(caller, operation, AclResource.TOPIC, name) === "allowed";
    if (operations.some(isStated) || this.#mayAsImport(caller, action, subject)) return;
    if (this.#authorizer.isAllowed(caller, operations[0], AclResource.TOPIC, name, false, API_NAME)) return;
    const needed = operations.map((operation) => nameOf(Operation, operation)).join(" or ");
    const what = shown ?? `${action === "register" ? "a schema under " : ""}subject ${quote(subject)}`;
    const where = shown === undefined ? `topic ${quote(name)}` : "the topic of one of its subjects";
    throw new RegistryError("FORBIDDEN", `${quote(caller.principal)} may not ${action} ${what}. That needs ${needed} on ${where}.`);
  }

  /**
   * Throws a RegistryError if the caller belongs to a tenant, and the subject or context lies outside that tenant. The error does not
   * reveal whether it exists or which tenant owns it.
   */
  demandInside(subject: string): void {
    const [caller, names] = [this.#caller, this.names];
    if (caller === "broker" || !names.isOutside(subject)) return;
    // The request is rejected in any case. The authorizer is called only so that it writes the denial to the audit log.
    this.#authorizer.isAllowed(caller, Operation.DESCRIBE, AclResource.TOPIC, names.toResourceName(subject), false, API_NAME);
    const who = `${quote(caller.principal)} is a member of the tenant ${names.member}`;
    throw new RegistryError(
      "FORBIDDEN",
      `${who}, and can use only the context ${names.home}. Leave out the context. A subject outside the tenant can only be read, and only if its topic is shared.`,
    );
  }

  /** Whether `scope` is the context of a tenant that the caller administers. */
  administers(scope: string): boolean {
    const [caller, tenant] = [this.#caller, this.names.findTenant(scope)];
    return caller !== "broker" && this.#authorizer.listAdministered(caller).some(({ name }) => name === tenant);
  }

  /** Throws a RegistryError unless the caller may change the settings of the context `scope`, or of the whole registry. */
  demandContext(scope: string, what: string): void {
    this.demandInside(scope);
    if (this.administers(scope)) return;
    const { member } = this.names;
    if (member === undefined) this.demandCluster(what);
    else throw new RegistryError("FORBIDDEN", `Only an administrator of the tenant ${member} may ${what}.`);
  }

  /** Throws a RegistryError unless the caller has ALTER_CONFIGS on the cluster, which a change that affects other users' subjects needs. */
  demandCluster(what: string): void {
    const caller = this.#caller;
    if (caller === "broker") return;
    if (this.#authorizer.isAllowed(caller, Operation.ALTER_CONFIGS, AclResource.CLUSTER, CLUSTER_NAME, false, API_NAME)) return;
    const remedy = this.names.member === undefined ? "" : " No member of a tenant has that, so ask an operator of the cluster.";
    throw new RegistryError("FORBIDDEN", `${quote(caller.principal)} may not ${what}. That needs ALTER_CONFIGS on the cluster.${remedy}`);
  }

  /**
   * Returns whether a tenant's user may list or read a subject outside its tenant. That is allowed if the subject's topic is shared with the
   * user.
   */
  #mayAsReader(action: Action, subject: string): boolean {
    const [caller, names] = [this.#caller, this.names];
    if (caller === "broker" || (action !== "list" && action !== "read") || !names.isOfOwner(subject)) return false;
    return this.#authorizer.findStated(caller, OPERATIONS[action][0], AclResource.TOPIC, names.toResourceName(subject)) === "allowed";
  }

  #mayAsImport(caller: Who, action: Action, subject: string): boolean {
    const operations = IMPORT_OPERATIONS[action];
    if (operations === undefined || !subject.endsWith(".proto")) return false;
    const authorizer = this.#authorizer;
    const [tenant, name] = [this.names.findTenant(subject), this.names.toResourceName(subject)];
    const imports = (tenant === undefined ? "" : toTenantPrefix(tenant)) + PROTO_IMPORTS;
    if (authorizer.findStated(caller, Operation.WRITE, AclResource.TOPIC, imports, true) !== "allowed") return false;
    return operations.every((operation) => authorizer.findStated(caller, operation, AclResource.TOPIC, name) !== "denied");
  }
}
