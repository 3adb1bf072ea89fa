/** Remembers the group ids and transactional ids that an application has used in its requests. */
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { WrittenError } from "../../protocol/writer.ts";

export const MAX_USED_NAMES = 20;
/** The interval at which a connection that keeps using a name reports it to its application again. */
const RENEW_MS = 30_000;

/** The names of one kind that an application has used. Times are by the monotonic clock. */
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
   * Returns true if the caller must record the name in the application's list, because it has changed or is due for renewal. A request that
   * ACLs have denied does not count as a use of the name.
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
