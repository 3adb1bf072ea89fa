/**
 * Caches the lists of topic configs within one DescribeConfigs response. Most topics set the same few configs, so each combination is
 * described and encoded only once.
 */
import { RepeatedList } from "../../protocol/lists/lazy-list.ts";

/**
 * The maximum number of different topic configurations whose DescribeConfigs entries are cached. Further ones are built again for each
 * topic.
 */
const MAX_COMBINATIONS = 64;

export class TopicConfigLists<Entry> {
  readonly #known = new Map<string, RepeatedList<Entry>>();

  /**
   * Returns a topic's DescribeConfigs entries from the cache, or builds them with `describe`. `configs` are the configs that the topic
   * overrides. `keys` are the config names that the client asks for, or null for all.
   */
  get(configs: ReadonlyMap<string, string>, keys: readonly string[] | null, describe: () => Entry[]): RepeatedList<Entry> | Entry[] {
    const combination = configs.size === 0 && keys === null ? "" : JSON.stringify([keys, ...configs]);
    const known = this.#known.get(combination);
    if (known !== undefined) return known;
    return this.#known.size < MAX_COMBINATIONS ? this.#known.getOrInsert(combination, new RepeatedList(describe())) : describe();
  }
}
