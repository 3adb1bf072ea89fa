/**
 * A typed key-value map in the metadata log. Each entry is a `config` record with a config resource type that Kafka does not have
 * (`../own-resources.ts`). Every release can store such records, so a new map needs no new cluster format.
 *
 * A key is stored in two parts: a config resource, and a config name within that resource. When one entry changes, all entries of its
 * resource are copied in memory. A broker can change several entries atomically only if they are in the same resource. Several maps may
 * share a resource type if their config names differ.
 *
 * The controller writes to a map with `record` and `remove`. Other brokers pass the result of `change` or `planChanges` to `alterConfigs`.
 */
import type { ConfigChange } from "../cluster-metadata.ts";
import type { MetadataRecord } from "../records.ts";

/**
 * Read access to the configs in the cluster's metadata. Both the current metadata (`ClusterImage`) and a version that is still being
 * changed (`ImageDraft`) implement it.
 */
export interface ConfigSource {
  getConfigs(resourceType: number, resourceName: string): ReadonlyMap<string, string> | undefined;
}

export interface ResourceSource extends ConfigSource {
  configuredResources(resourceType: number): Iterable<string>;
}

/**
 * Read access to the configs in the cluster metadata, plus a token that tells a cache whether they have changed. A draft of the metadata,
 * which is still being modified, has no token and so does not implement this interface.
 */
export interface MapSource extends ResourceSource {
  getConfigsToken(resourceType: number): object;
}

/**
 * Converts the values of a key-value map in the cluster metadata to text and back. The text is stored in the metadata log and read by other
 * releases, so its format must stay compatible.
 */
export interface Codec<Value> {
  format(value: Value): string;
  /** Parses the text that the metadata log stores for a key of a map. If the result is undefined, the map treats the key as absent. */
  parse(text: string): Value | undefined;
}

export interface MapLayout<Key, Value> {
  readonly type: number;
  resource(key: Key): string;
  name(key: Key): string;
  readonly codec: Codec<Value>;
  /**
   * If true, this key-value map caches its parsed values until the config resource that stores them changes. Set it for maps that are read
   * often.
   */
  readonly keepsParsed?: boolean;
}

/** One change to a key-value map in the cluster metadata: a key and its new value. An undefined value removes the key. */
export type MapEdit<Key, Value> = readonly [key: Key, value: Value | undefined];

export const TEXT: Codec<string> = { format: (text) => text, parse: (text) => text };
export const NUMBER: Codec<number> = { format: String, parse: Number };
/** The codec for a map that is only a set of keys, so that its values carry no information. */
export const PRESENT: Codec<true> = { format: () => "1", parse: () => true };

const NO_TEXTS: ReadonlyMap<string, string> = new Map();

export class MetadataMap<Key, Value> {
  readonly layout: MapLayout<Key, Value>;
  readonly #parsed = new WeakMap<ReadonlyMap<string, string>, ReadonlyMap<string, Value | undefined>>();

  constructor(layout: MapLayout<Key, Value>) {
    this.layout = layout;
  }

  get(source: ConfigSource, key: Key): Value | undefined {
    const { layout } = this;
    const texts = this.getTexts(source, layout.resource(key));
    if (texts.size === 0) return undefined;
    return layout.keepsParsed ? this.#parseOnce(texts).get(layout.name(key)) : this.#parse(texts.get(layout.name(key)));
  }

  /**
   * Reads the value of `key` and bypasses the cache of parsed values. Use it on metadata that the controller is still changing (a draft). A
   * draft is modified in place, so the cache could return an old value.
   */
  getUncached(source: ConfigSource, key: Key): Value | undefined {
    return this.#parse(this.getText(source, key));
  }

  #parse(text: string | undefined): Value | undefined {
    return text === undefined ? undefined : this.layout.codec.parse(text);
  }

  /** Returns the value of `key` as the text that the cluster metadata stores, without parsing it. */
  getText(source: ConfigSource, key: Key): string | undefined {
    return this.getTexts(source, this.layout.resource(key)).get(this.layout.name(key));
  }

  /**
   * Returns all configs of the config resource `resource` as unparsed text, by config name. The result stays the same Map object until one
   * of those configs changes.
   */
  getTexts(source: ConfigSource, resource: string): ReadonlyMap<string, string> {
    return source.getConfigs(this.layout.type, resource) ?? NO_TEXTS;
  }

  /**
   * This key-value map is stored as configs of one resource type. Lists the names of all config resources of that type, including those
   * that only other maps use.
   */
  resources(source: ResourceSource): IteratorObject<string> {
    return Iterator.from(source.configuredResources(this.layout.type));
  }

  record(key: Key, value: Value | undefined): MetadataRecord {
    return this.#record(this.layout.resource(key), this.layout.name(key), this.#format(value));
  }

  /** Adds a metadata record that removes `key` from the map to the log entry that is being built. Nothing is added if the key is absent. */
  remove(editor: { readonly draft: ConfigSource; add(record: MetadataRecord): void }, key: Key): void {
    if (this.getText(editor.draft, key) !== undefined) editor.add(this.record(key, undefined));
  }

  /**
   * Returns the metadata records that delete every key stored under the config resources that `isChosen` selects. That includes keys that
   * another release has written and this release does not know.
   */
  listRemovals(source: ResourceSource, isChosen: (resource: string) => boolean): MetadataRecord[] {
    return [...this.resources(source).filter(isChosen)].flatMap((resource) =>
      Array.from(this.getTexts(source, resource).keys(), (name) => this.#record(resource, name, undefined)),
    );
  }

  /**
   * Builds a request to the controller that sets several keys of this map in one atomic compare-and-set. All the keys must be stored under
   * the same config resource, `resource`. The expected values come from `source`. The controller rejects the request if any of the keys has
   * changed since, even one that the request would leave as it is.
   */
  change(source: ConfigSource, resource: string, edits: readonly MapEdit<Key, Value>[]): ConfigChange {
    const texts = this.getTexts(source, resource);
    const sets = edits.map(([key, value]) => {
      const name = this.layout.name(key);
      return { name, expected: texts.get(name), value: this.#format(value) };
    });
    return { resource: { kind: "other", type: this.layout.type, name: resource }, sets };
  }

  /**
   * Turns edits of this key-value map into config changes for the controller, one for each config resource that stores an edited key. Edits
   * that would not change the stored value are left out. If a key has two edits, the last one wins.
   */
  planChanges(source: ConfigSource, edits: readonly MapEdit<Key, Value>[]): ConfigChange[] {
    return [...Map.groupBy(edits, ([key]) => this.layout.resource(key))].flatMap(([name, ofResource]) => {
      const { resource, sets: all } = this.change(source, name, ofResource);
      const sets = [...new Map(all.map((set) => [set.name, set])).values()].filter(({ expected, value }) => expected !== value);
      return sets.length === 0 ? [] : [{ resource, sets }];
    });
  }

  /**
   * Returns a token by which a cache can tell whether this key-value map may have changed. The map is stored as configs of one resource
   * type, which other maps may share. The token stays the same object until any config of that type changes.
   */
  getToken(source: MapSource): object {
    return source.getConfigsToken(this.layout.type);
  }

  /**
   * Returns a memoized version of `compute`, which derives a value from this key-value map in the cluster metadata. The map is stored as
   * configs of one resource type, which other maps may share. A change to any config of that type makes the next call compute the value
   * again.
   */
  derive<Result>(compute: (source: MapSource, before: Result | undefined) => Result): (source: MapSource) => Result {
    let last: { readonly token: object; readonly result: Result } | undefined;
    return (source) => {
      const token = this.getToken(source);
      if (last?.token !== token) last = { token, result: compute(source, last?.result) };
      return last.result;
    };
  }

  /**
   * Calls `listener` whenever this key-value map in the cluster metadata may have changed. A change to another map that is stored under the
   * same config resource type also causes a call.
   */
  onChange(metadata: { readonly image: MapSource; onChange(listener: () => void): unknown }, listener: () => void): void {
    let seen = this.getToken(metadata.image);
    metadata.onChange(() => {
      const before = seen;
      seen = this.getToken(metadata.image);
      if (seen !== before) listener();
    });
  }

  #parseOnce(texts: ReadonlyMap<string, string>): ReadonlyMap<string, Value | undefined> {
    let values = this.#parsed.get(texts);
    if (values === undefined) {
      values = new Map(Array.from(texts, ([name, text]) => [name, this.layout.codec.parse(text)]));
      this.#parsed.set(texts, values);
    }
    return values;
  }

  #format(value: Value | undefined): string | undefined {
    return value === undefined ? undefined : this.layout.codec.format(value);
  }

  #record(resourceName: string, name: string, value: string | undefined): MetadataRecord {
    return { type: "config", resourceType: this.layout.type, resourceName, name, value };
  }
}
