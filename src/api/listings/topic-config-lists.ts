/**
 * Caches the lists of topic configs within one DescribeConfigs response. Most topics set the same few configs, so each combination is
 * described and encoded only once.
 */
import { RepeatedList } from "../../protocol/lists/lazy-list.ts";

/** The maximum number of cached combinations. Further ones are described for each topic. */
const MAX_COMBINATIONS = 64;

export class TopicConfigLists<Entry> {
  readonly #known = new Map<string, RepeatedList<Entry>>();

  /** `configs` are the topic's own settings, and `keys` those that the client asks for. */
  get(configs: ReadonlyMap<string, string>, keys: readonly string[] | null, describe: () => Entry[]): RepeatedList<Entry> | Entry[] {
    const combination = configs.size === 0 && keys === null ? "" : JSON.stringify([keys, ...configs]);
    const known = this.#known.get(combination);
    if (known !== undefined) return known;
    return this.#known.size < MAX_COMBINATIONS ? this.#known.getOrInsert(combination, new RepeatedList(describe())) : describe();
  }
}
