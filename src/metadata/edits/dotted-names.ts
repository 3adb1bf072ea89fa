/** Two indexes of the topics with a dot in their names, as all topics of tenants have. With them, a creation scans no topics. */
import { CowMap, type CowMapEdit } from "../cow-map.ts";
import type { TopicState } from "../entities.ts";

type Indexed = Pick<TopicState, "name" | "partitionCount" | "hidden">;

/** Without hidden forks. */
export interface DottedNames {
  /** By unified name, sorted. The controller accepts names that collide, so there may be several. */
  readonly byUnified: CowMap<readonly string[]>;
  /** By the part before the first dot. */
  readonly partitionCounts: CowMap<number>;
}

export const NO_DOTTED_NAMES: DottedNames = { byUnified: CowMap.empty(), partitionCounts: CowMap.empty() };

/** Names that differ only in '.' and '_' collide in metric names. */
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

  countPartitions(prefix: string): number {
    return this.#partitionCounts.get(prefix) ?? 0;
  }

  replace(before: Indexed | undefined, after: Indexed | undefined): void {
    if (before !== undefined) this.#change(before, -1);
    if (after !== undefined) this.#change(after, 1);
  }

  #change({ name, partitionCount, hidden }: Indexed, sign: 1 | -1): void {
    const dot = name.indexOf(".");
    if (dot < 0 || hidden !== undefined) return;
    const [prefix, unified] = [name.slice(0, dot), unifyCollisionChars(name)];
    const count = this.countPartitions(prefix) + sign * partitionCount;
    if (count === 0) this.#partitionCounts.delete(prefix);
    else this.#partitionCounts.set(prefix, count);
    const others = this.#byUnified.get(unified)?.filter((each) => each !== name) ?? [];
    const names = sign > 0 ? [...others, name].sort() : others;
    if (names.length === 0) this.#byUnified.delete(unified);
    else this.#byUnified.set(unified, names);
  }
}
