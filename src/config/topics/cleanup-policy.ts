/** Interprets the raw text of the setting `cleanup.policy`. The console's pages import this file, so it must import nothing. */

/** Returns whether a value of `cleanup.policy` includes "compact". A test checks that it agrees with `parseTopicValue`. */
export function includesCompact(cleanupPolicy: string | null | undefined): boolean {
  return (cleanupPolicy ?? "").split(",").some((each) => each.trim() === "compact");
}
