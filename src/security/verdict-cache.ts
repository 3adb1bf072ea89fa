/** Caches ACL decisions by client and resource. Clients use the same few topics in each request. */
import type { AclResource, Operation, Who } from "./authorizer.ts";

/** Clients choose names: above it the cache starts over. */
const MAX_VERDICTS = 10_000;
/** More than there are operations. */
const OPERATIONS = 32;

/** By name of the resource, for each type and operation. */
type Verdicts = Map<string, boolean>[];

export class VerdictCache {
  readonly #byPrincipal = new Map<string, Map<string, Verdicts>>();
  #count = 0;

  /** `host`: all that tells the connections of one principal apart, which may be nothing. */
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
