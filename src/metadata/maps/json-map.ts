/** Maps of the metadata log whose values are stored as JSON. A field of such a value must never change its name or its meaning. */
import { type Codec, MetadataMap } from "./metadata-map.ts";

export function jsonCodec<Value>(): Codec<Value> {
  return { format: (value) => JSON.stringify(value), parse: (text) => JSON.parse(text) as Value };
}

export function jsonMap<Value>(type: number): MetadataMap<string, Value> {
  return new MetadataMap({ type, resource: String, name: () => "entry", codec: jsonCodec<Value>(), keepsParsed: true });
}
