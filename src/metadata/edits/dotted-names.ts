/**
 * Two indexes of the topics that have a dot in their names, as all topics of tenants do. With them, CreateTopics can check name collisions
 * and a tenant's partition limit without scanning all topics.
 */
import { CowMap, type CowMapEdit } from "../cow-map.ts";
import type { TopicState } from "../entities.ts";

type Indexed = Pick<TopicState, "name" | "tenantName" | "partitionCount" | "hidden">;

/** Two indexes over the names of all topics. Deleted topics are left out, even while `weir topic undelete` can still restore them. */
export interface DottedNames {
  /**
   * The topic names, keyed by the name with each dot replaced by an underscore. For example, the key `a_b_c` may map to `a.b.c` and
   * `a.b_c`. A key can have several names, in sorted order, because the controller accepts names that collide.
   */
  readonly byUnified: CowMap<readonly string[]>;
  /**
   * Maps a tenant's name to the total number of partitions of its topics. For example, the partitions of `shop.orders` count for `shop`.
   */
  readonly partitionCounts: CowMap<number>;
}

export const NO_DOTTED_NAMES: DottedNames = { byUnified: CowMap.empty(), partitionCounts: CowMap.empty() };

/** Replaces each '.' in a topic name by '_'. Kafka's metric names do the same, so the topics `a.b` and `a_b` would collide there. */
export function unifyCollisionChars(name: string): string {
  return name.replaceAll(".", "_");
}

export function indexDottedNames(topics: Iterable<Indexed>): DottedNames {
  const edit = new DottedNamesEdit(NO_DOTTED_NAMES);
  for (const topic of topics) edit.replace(undefined, topic);
  return edit.done();
}

export class DottedNamesEdit {
  readonly #byUnified: CowMapEdit<readonly string[]>;
  readonly #partitionCounts: CowMapEdit<number>;

  constructor({ byUnified, partitionCounts }: DottedNames) {
    this.#byUnified = byUnified.edit();
    this.#partitionCounts = partitionCounts.edit();
  }

  done(): DottedNames {
    return { byUnified: this.#byUnified.done(), partitionCounts: this.#partitionCounts.done() };
  }

  countPartitions(tenantName: string): number {
    return this.#partitionCounts.get(tenantName) ?? 0;
  }

  replace(before: Indexed | undefined, after: Indexed | undefined): void {
    if (before !== undefined) this.#change(before, -1);
    if (after !== undefined) this.#change(after, 1);
  }

  #change({ name, tenantName = "", partitionCount, hidden }: Indexed, sign: 1 | -1): void {
    if (!name.includes(".") || hidden !== undefined) return;
    const count = this.countPartitions(tenantName) + sign * partitionCount;
    if (count === 0) this.#partitionCounts.delete(tenantName);
    else this.#partitionCounts.set(tenantName, count);
    const unified = unifyCollisionChars(name);
    const others = this.#byUnified.get(unified)?.filter((each) => each !== name) ?? [];
    const names = sign > 0 ? [...others, name].sort() : others;
    if (names.length === 0) this.#byUnified.delete(unified);
    else this.#byUnified.set(unified, names);
  }
}
