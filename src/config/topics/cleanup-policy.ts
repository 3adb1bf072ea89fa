/** For code that has only the text of `cleanup.policy`. The console's pages import this file, so it imports nothing. */

/** Returns whether a value of `cleanup.policy` includes "compact". A test checks that it agrees with `parseTopicValue`. */
export function includesCompact(cleanupPolicy: string | null | undefined): boolean {
  return (cleanupPolicy ?? "").split(",").some((each) => each.trim() === "compact");
}
