/** Caches the schema ids that the registry has confirmed for a topic's keys or values. An id that was not found is never cached. */
import type { SchemaDemand } from "../../partition/topic-rules.ts";
import type { SchemaId } from "../../schema/wire-format.ts";

const MAX_IDS = 100_000;

export class AcceptedIds {
  /**
   * When the registry last confirmed each schema id, by the monotonic clock. There is one inner map for the keys and one for the values of
   * each topic (`SchemaDemand.scope`). The inner map that was updated longest ago comes first.
   */
  readonly #scopes = new Map<string, Map<SchemaId, number>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  getConfirmedMs({ scope }: SchemaDemand, id: SchemaId): number | undefined {
    return this.#scopes.get(scope)?.get(id);
  }

  set(demand: SchemaDemand, id: SchemaId, confirmedMs: number): void {
    this.delete(demand, id);
    for (const [scope, ids] of this.#scopes) {
      if (this.#size < MAX_IDS) break;
      this.#size -= ids.size;
      this.#scopes.delete(scope);
    }
    const ids = this.#scopes.get(demand.scope) ?? new Map<SchemaId, number>();
    // Move this topic's entry to the end of the map. Entries of deleted topics are never updated, so they stay in front and are evicted
    // first.
    this.#scopes.delete(demand.scope);
    this.#scopes.set(demand.scope, ids.set(id, confirmedMs));
    this.#size += 1;
  }

  delete({ scope }: SchemaDemand, id: SchemaId): void {
    const ids = this.#scopes.get(scope);
    if (ids?.delete(id) !== true) return;
    this.#size -= 1;
    if (ids.size === 0) this.#scopes.delete(scope);
  }
}
