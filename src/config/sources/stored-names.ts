/**
 * The names under which the metadata log stores dynamic broker settings.
 *
 * `logger.level` is read-only in release 0.2.0. If such a broker found it among the dynamic settings, it would reject every further change
 * of them. It keeps a name that it does not know, so the level is stored under another name. That needs no cluster format, and a rollback
 * stays possible.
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
