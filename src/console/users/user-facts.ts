/**
 * Remembers for a moment what a user's writes look up, such as a topic's leaders or the id of a schema. A service that posts each record
 * alone would otherwise repeat those look-ups thousands of times a second.
 *
 * Any change of the cluster's metadata drops all facts. So a revoked right, a new partition or a purged schema takes effect at once.
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { hostOf } from "../../base/ip-address.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import { getRegistryNote } from "../../metadata/registry-notes.ts";
import type { HttpUser } from "./http-user.ts";

const KEPT_MS = 1_000;
/** A purge of a schema is noted in the metadata before the registry has forgotten the schema. So nothing is remembered for this long. */
const PURGE_MS = 5_000;
const MAX_FACTS = 1_000;
const MAX_NAME_LENGTH = 64 * 1024;

export class UserFacts {
  readonly #parts: { readonly clock: Clock; readonly metadata: Pick<ClusterMetadata, "image"> };
  #kept: { readonly image: object; readonly facts: Map<string, unknown>; readonly timer: TimerHandle } | undefined;
  #purge = { count: 0, untilMs: 0 };

  constructor(parts: { readonly clock: Clock; readonly metadata: Pick<ClusterMetadata, "image"> }) {
    this.#parts = parts;
  }

  /** `name` must say all that the result of `read` depends on, apart from the user. A failure is not remembered. */
  async recall<Fact>({ principal, groups, remoteAddress }: HttpUser, name: string, read: () => Promise<Fact>): Promise<Fact> {
    const facts = this.#getFacts();
    const key = JSON.stringify([principal, groups, hostOf(remoteAddress)]) + name;
    if (facts.has(key)) return facts.get(key) as Fact;
    if (this.#parts.clock.monotonicMs() < this.#purge.untilMs) return read();
    const fact = await read();
    // If the metadata has changed during the read, nobody uses this map any more.
    if (facts.size < MAX_FACTS && name.length <= MAX_NAME_LENGTH) facts.set(key, fact);
    return fact;
  }

  #getFacts(): Map<string, unknown> {
    const { clock, metadata } = this.#parts;
    if (this.#kept?.image === metadata.image) return this.#kept.facts;
    const count = getRegistryNote(metadata.image, "purges");
    if (count !== this.#purge.count) this.#purge = { count, untilMs: clock.monotonicMs() + PURGE_MS };
    this.#kept?.timer.cancel();
    this.#kept = { image: metadata.image, facts: new Map(), timer: clock.schedule(KEPT_MS, () => (this.#kept = undefined)) };
    return this.#kept.facts;
  }
}
