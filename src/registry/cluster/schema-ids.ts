/**
 * Assigns schema ids. Each id is reserved in the metadata log first, so that it is never reused. The topic `_schemas` alone cannot ensure
 * that. It forgets a schema that is deleted or lost with a WAL, although records in other topics may still carry its id.
 */
import { Trouble } from "../../base/trouble.ts";
import { SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import { getRegistryNote, REGISTRY_NOTES, type RegistryNote } from "../../metadata/registry-notes.ts";
import { notNow, RegistryError } from "../registry-error.ts";
import { MAX_INT32 } from "../state/stored-records.ts";

const NOTE_WITHIN_MS = 10_000;
/**
 * How many schema ids a leader reserves in advance in the metadata log: a tenth of the number that it has assigned so far, and at most
 * 1,000. Reserved ids are skipped after a leader change. So a small registry has no gaps in its ids, and a large one needs few metadata
 * writes.
 */
const RESERVED_SHARE = 0.1;
const MAX_RESERVED = 1000;

export class SchemaIds {
  readonly #metadata: Pick<ClusterMetadata, "image" | "alterConfigs">;
  /** This broker has reserved the schema ids from `#lastId + 1` to `#reservedId`, and has not assigned them yet. */
  #lastId = 0;
  #reservedId = 0;
  #assignedCount = 0;

  constructor(metadata: Pick<ClusterMetadata, "image" | "alterConfigs">) {
    this.#metadata = metadata;
  }

  /** Assigns the next schema id. Calls must not overlap. `highestId` is the highest id in the topic `_schemas`. */
  async assign(highestId: number): Promise<number> {
    const noted = getRegistryNote(this.#metadata.image, "reserved-id");
    const skipped = getRegistryNote(this.#metadata.image, "ids-to-skip");
    const id = skipped + Math.max(highestId, noted === this.#reservedId ? this.#lastId : noted) + 1;
    if (id > MAX_INT32) throw new RegistryError("OPERATION_NOT_PERMITTED", `All schema ids up to ${MAX_INT32} are assigned.`);
    if (id > noted) {
      const reservedId = Math.min(MAX_INT32, id + Math.min(MAX_RESERVED, Math.floor(this.#assignedCount * RESERVED_SHARE)));
      await this.#note([["reserved-id", reservedId], ...(skipped > 0 ? [["ids-to-skip", 0] as const] : [])]);
      this.#reservedId = reservedId;
    }
    this.#lastId = id;
    this.#assignedCount += 1;
    return id;
  }

  /**
   * Call this before a schema is deleted permanently. It increments a counter of such deletions in the metadata log, which makes all
   * brokers clear their schema caches. It also reserves all ids up to `highestId`, so that a deleted id is never reused. That is needed
   * because imported schemas do not reserve their ids.
   */
  notePurge(highestId: number): Promise<void> {
    const { image } = this.#metadata;
    return this.#note([
      ["reserved-id", Math.max(highestId, getRegistryNote(image, "reserved-id"))],
      ["purges", getRegistryNote(image, "purges") + 1],
    ]);
  }

  async #note(notes: readonly (readonly [RegistryNote, number])[]): Promise<void> {
    const [outcome] = await this.#metadata
      .alterConfigs([REGISTRY_NOTES.change(this.#metadata.image, SCHEMAS_TOPIC, notes)], NOTE_WITHIN_MS)
      .catch((error: unknown) => {
        throw error instanceof Trouble ? notNow(`the metadata log cannot be written: ${error.message}`) : error;
      });
    if (outcome !== "done") throw notNow("another broker has changed the registry's entry in the metadata log");
  }
}
