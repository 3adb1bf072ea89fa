/** Interprets the raw text of the setting `cleanup.policy`. The console's pages import this file, so it must import nothing. */

/** Returns whether a value of `cleanup.policy` includes "compact". A test checks that it agrees with `parseTopicValue`. */
export function includesCompact(cleanupPolicy: string | null | undefined): boolean {
  return includes(cleanupPolicy, "compact");
}

/** The topic settings that have an effect only if `cleanup.policy` includes a certain policy. */
const NEEDED_POLICIES: ReadonlyMap<string, string> = new Map([
  ["retention.ms", "delete"],
  ["retention.bytes", "delete"],
  ["delete.retention.ms", "compact"],
  ["min.compaction.lag.ms", "compact"],
  ["max.compaction.lag.ms", "compact"],
  ["min.cleanable.dirty.ratio", "compact"],
]);

/** Returns the policy that `cleanupPolicy` lacks for the topic setting `name` to have an effect, or undefined if it lacks none. */
export function findMissingPolicy(name: string, cleanupPolicy: string | null | undefined): string | undefined {
  const needed = NEEDED_POLICIES.get(name);
  return needed === undefined || includes(cleanupPolicy, needed) ? undefined : needed;
}

function includes(cleanupPolicy: string | null | undefined, policy: string): boolean {
  return (cleanupPolicy ?? "").split(",").some((each) => each.trim() === policy);
}
