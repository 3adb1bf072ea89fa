/** Caches ACL decisions by client and resource. Clients use the same few topics in each request. */
import type { AclResource, Operation, Who } from "./authorizer.ts";

/** The cache is cleared when it holds this many decisions. It needs a limit, because clients choose the resource names. */
const MAX_VERDICTS = 10_000;
/**
 * A number above every ACL operation code. The cache combines a resource type and an operation into one array index, `type * OPERATIONS +
 * operation`.
 */
const OPERATIONS = 32;

/** The decisions by resource name, for each resource type and operation. */
type Verdicts = Map<string, boolean>[];

export class VerdictCache {
  readonly #byPrincipal = new Map<string, Map<string, Verdicts>>();
  #count = 0;

  /**
   * Returns a cached ACL decision, or undefined. `host` need not be a host name, and may be empty. It is a cache key for everything besides
   * the principal that can affect the decision, such as the client's address and groups.
   */
  get({ principal, host }: Who, operation: Operation, type: AclResource, name: string): boolean | undefined {
    return this.#byPrincipal.get(principal)?.get(host)?.[type * OPERATIONS + operation]?.get(name);
  }

  set({ principal, host }: Who, operation: Operation, type: AclResource, name: string, isAllowed: boolean): void {
    if (this.#count >= MAX_VERDICTS) this.clear();
    this.#count++;
    const byHost = this.#byPrincipal.getOrInsertComputed(principal, () => new Map());
    const verdicts = byHost.getOrInsert(host, []);
    const at = type * OPERATIONS + operation;
    verdicts[at] = (verdicts[at] ?? new Map()).set(name, isAllowed);
  }

  clear(): void {
    this.#byPrincipal.clear();
    this.#count = 0;
  }
}
