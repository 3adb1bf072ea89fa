/**
 * Maps dynamic broker settings to the names under which the metadata log stores them. Only `logger.level` is stored under another name.
 *
 * In release 0.2.0, `logger.level` is read-only. If a broker of that release found it among the dynamic settings, it would reject every
 * further change to dynamic settings. But it does tolerate unknown names. So storing the level under another name needs no new metadata
 * format, and a rollback stays possible.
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
