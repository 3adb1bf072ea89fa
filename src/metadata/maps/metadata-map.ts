/**
 * A typed map in the metadata log. Each entry is a `config` record of a resource type that Kafka does not have (`../own-resources.ts`),
 * so every release stores it, and it needs no cluster format of its own.
 *
 * A key has two stored parts: a resource and a name in it. The image copies a whole resource when one of its entries changes, and a change
 * from a broker is atomic within one resource. Several maps may share a resource type if their names differ.
 *
 * The controller writes a map with `record` and `remove`. Every other broker passes `change` or `planChanges` to `alterConfigs`.
 */
import type { ConfigChange } from "../cluster-metadata.ts";
import type { MetadataRecord } from "../records.ts";

/** An image or a draft. */
export interface ConfigSource {
  getConfigs(resourceType: number, resourceName: string): ReadonlyMap<string, string> | undefined;
}

export interface ResourceSource extends ConfigSource {
  configuredResources(resourceType: number): Iterable<string>;
}

/** An image. */
export interface MapSource extends ResourceSource {
  getConfigsToken(resourceType: number): object;
}

/** Both texts are a stored format: other releases read them. */
export interface Codec<Value> {
  format(value: Value): string;
  /** Undefined: the entry counts as absent. */
  parse(text: string): Value | undefined;
}

export interface MapLayout<Key, Value> {
  readonly type: number;
  resource(key: Key): string;
  name(key: Key): string;
  readonly codec: Codec<Value>;
  /** For maps that are read often: a value is parsed once, and again after its resource has changed. */
  readonly keepsParsed?: boolean;
}

/** An undefined value removes the entry. */
export type MapEdit<Key, Value> = readonly [key: Key, value: Value | undefined];

export const TEXT: Codec<string> = { format: (text) => text, parse: (text) => text };
export const NUMBER: Codec<number> = { format: String, parse: Number };
/** For a map that is a set of keys. */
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

  /** For a draft. It changes its entries in place, so the cache of `keepsParsed` would be stale. */
  getUncached(source: ConfigSource, key: Key): Value | undefined {
    return this.#parse(this.getText(source, key));
  }

  #parse(text: string | undefined): Value | undefined {
    return text === undefined ? undefined : this.layout.codec.parse(text);
  }

  /** As it is stored, whether or not it parses. */
  getText(source: ConfigSource, key: Key): string | undefined {
    return this.getTexts(source, this.layout.resource(key)).get(this.layout.name(key));
  }

  /** The stored entries of a resource, by name. It is the same map until one of them changes. */
  getTexts(source: ConfigSource, resource: string): ReadonlyMap<string, string> {
    return source.getConfigs(this.layout.type, resource) ?? NO_TEXTS;
  }

  /** Those that have an entry. */
  resources(source: ResourceSource): IteratorObject<string> {
    return Iterator.from(source.configuredResources(this.layout.type));
  }

  record(key: Key, value: Value | undefined): MetadataRecord {
    return this.#record(this.layout.resource(key), this.layout.name(key), this.#format(value));
  }

  /** Adds no record if the entry is absent. */
  remove(editor: { readonly draft: ConfigSource; add(record: MetadataRecord): void }, key: Key): void {
    if (this.getText(editor.draft, key) !== undefined) editor.add(this.record(key, undefined));
  }

  /** The records that empty the chosen resources, also of names that this release does not know. */
  listRemovals(source: ResourceSource, isChosen: (resource: string) => boolean): MetadataRecord[] {
    return [...this.resources(source).filter(isChosen)].flatMap((resource) =>
      Array.from(this.getTexts(source, resource).keys(), (name) => this.#record(resource, name, undefined)),
    );
  }

  /** Edits of one resource. The change conflicts if one of these entries is no longer as in `source`, even one that keeps its value. */
  change(source: ConfigSource, resource: string, edits: readonly MapEdit<Key, Value>[]): ConfigChange {
    const texts = this.getTexts(source, resource);
    const sets = edits.map(([key, value]) => {
      const name = this.layout.name(key);
      return { name, expected: texts.get(name), value: this.#format(value) };
    });
    return { resource: { kind: "other", type: this.layout.type, name: resource }, sets };
  }

  /** One change for each resource, without the edits that are stored already. Of two edits of one key the last counts. */
  planChanges(source: ConfigSource, edits: readonly MapEdit<Key, Value>[]): ConfigChange[] {
    return [...Map.groupBy(edits, ([key]) => this.layout.resource(key))].flatMap(([name, ofResource]) => {
      const { resource, sets: all } = this.change(source, name, ofResource);
      const sets = [...new Map(all.map((set) => [set.name, set])).values()].filter(({ expected, value }) => expected !== value);
      return sets.length === 0 ? [] : [{ resource, sets }];
    });
  }

  /** The same object as long as no entry of the resource type has changed. */
  getToken(source: MapSource): object {
    return source.getConfigsToken(this.layout.type);
  }

  /** Returns a function that calls `compute` at its first call and after each change, and otherwise repeats the last result. */
  derive<Result>(compute: (source: MapSource, before: Result | undefined) => Result): (source: MapSource) => Result {
    let last: { readonly token: object; readonly result: Result } | undefined;
    return (source) => {
      const token = this.getToken(source);
      if (last?.token !== token) last = { token, result: compute(source, last?.result) };
      return last.result;
    };
  }

  /** Calls `listener` for each later image in which an entry of the resource type has changed. */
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
