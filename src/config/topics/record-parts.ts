/** The two parts of a record that can have a schema. The subjects `TOPIC-key` and `TOPIC-value` are named after them. */
import { TOPIC_NAME_SYNTAX } from "./topic-names.ts";

export const RECORD_PARTS = ["key", "value"] as const;

const SUFFIX = `-(?:${RECORD_PARTS.join("|")})$`;
const PART_SUFFIX = new RegExp(SUFFIX);
const TOPIC_SUBJECT = new RegExp(`^(${TOPIC_NAME_SYNTAX})${SUFFIX}`);

/** Returns whether a schema registry subject ends with `-key` or `-value`. Any text may come before that, including a schema context. */
export function hasPartSuffix(subject: string): boolean {
  return PART_SUFFIX.test(subject);
}

/**
 * Returns the topic that a schema registry subject belongs to, such as `orders` for `orders-value`. `name` must have no schema context
 * prefix. Returns undefined if it is not the subject of any possible topic.
 */
export function tryReadSubjectTopic(name: string): string | undefined {
  return TOPIC_SUBJECT.exec(name)?.[1];
}
