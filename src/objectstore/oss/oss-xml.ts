/**
 * Helpers for reading the XML responses of OSS. The runtime's parser returns a single element as a value, and repeated elements as an
 * array.
 */
import { isObject, type JsonObject } from "../../base/text/json.ts";

/** Returns the root element, or undefined if `text` is not a complete XML document whose root is named `root`. */
export function tryParseDocument(text: string, root: string): JsonObject | undefined {
  try {
    return listChildren(Bun.XML.parse(text) as JsonObject, root)[0];
  } catch {
    return undefined;
  }
}

export function listChildren(parent: JsonObject | undefined, name: string): JsonObject[] {
  return [parent?.[name] ?? []].flat().map((child) => (isObject(child) ? child : {}));
}

export function findText(parent: JsonObject | undefined, name: string): string | undefined {
  const text = parent?.[name];
  return typeof text === "string" ? text : undefined;
}
