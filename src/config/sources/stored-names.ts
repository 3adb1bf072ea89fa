/**
 * Maps dynamic broker settings to the names under which the metadata log stores them. Only `logger.level` is stored under another name.
 *
 * That name is part of the stored format: existing clusters have the level under it.
 */

const LEVEL = "logger.level";
export const STORED_LEVEL = "dynamic.logger.level";

export function toStoredName(name: string): string {
  return name === LEVEL ? STORED_LEVEL : name;
}

/** Returns the settings under the names that clients use. */
export function fromStoredNames(stored: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
  if (!stored.has(STORED_LEVEL)) return stored;
  return new Map(Array.from(stored, ([name, value]) => [name === STORED_LEVEL ? LEVEL : name, value]));
}
