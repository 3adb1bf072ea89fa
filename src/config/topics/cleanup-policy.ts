/** For code that has only the text of `cleanup.policy`. The console's pages import this file, so it imports nothing. */

/** Agrees with `parseTopicValue`, which a test checks. False also for a policy that is not known. */
export function includesCompact(cleanupPolicy: string | null | undefined): boolean {
  return (cleanupPolicy ?? "").split(",").some((each) => each.trim() === "compact");
}
