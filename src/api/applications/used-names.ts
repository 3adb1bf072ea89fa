/** Remembers the group ids and transactional ids that an application has used in its requests. */
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { WrittenError } from "../../protocol/writer.ts";

export const MAX_USED_NAMES = 20;
/** A connection that keeps using the same group id or transactional id refreshes that id's time of last use at this interval. */
const RENEW_MS = 30_000;

/** A bounded set of names that an application has used, such as its group ids, each with the monotonic time of its last use. */
export class UsedNames {
  #lastMs: Map<string, number> | undefined;

  note(name: string, nowMs: number): void {
    this.#lastMs ??= new BoundedMap(MAX_USED_NAMES);
    this.#lastMs.set(name, nowMs);
  }

  listSince(sinceMs: number): string[] {
    const names: string[] = [];
    for (const [name, lastMs] of this.#lastMs ?? []) if (lastMs >= sinceMs) names.push(name);
    return names;
  }
}

/** Caches the group or transactional id that a connection used last. This avoids a lookup in the application's list for each request. */
export class LastName {
  #name = "";
  #renewMs = 0;

  /**
   * Returns true if the caller must record a use of `name`, a group id or transactional id. That is so if it differs from the connection's
   * previous one, or was last recorded at least 30 s ago. A request that ACLs have denied does not count as a use.
   */
  isNews(name: string, errors: readonly WrittenError[] | undefined, nowMs: number): boolean {
    if ((name === this.#name && nowMs < this.#renewMs) || name === "" || errors?.some(isDenial) === true) return false;
    this.#name = name;
    this.#renewMs = nowMs + RENEW_MS;
    return true;
  }

  forget(): void {
    this.#name = "";
  }
}

function isDenial({ code }: WrittenError): boolean {
  return (
    code === ErrorCodes.GROUP_AUTHORIZATION_FAILED ||
    code === ErrorCodes.TRANSACTIONAL_ID_AUTHORIZATION_FAILED ||
    code === ErrorCodes.CLUSTER_AUTHORIZATION_FAILED
  );
}
