/** The two parts of a record that can have a schema. The subjects `TOPIC-key` and `TOPIC-value` are named after them. */
import { TOPIC_NAME_SYNTAX } from "./topic-names.ts";

export const RECORD_PARTS = ["key", "value"] as const;

const SUFFIX = `-(?:${RECORD_PARTS.join("|")})$`;
const PART_SUFFIX = new RegExp(SUFFIX);
const TOPIC_SUBJECT = new RegExp(`^(${TOPIC_NAME_SYNTAX})${SUFFIX}`);

/** Whether the subject ends as a topic's subject does. Any text may come before, such as a context. */
export function hasPartSuffix(subject: string): boolean {
  return PART_SUFFIX.test(subject);
}

/** Returns `orders` for `orders-value`. `name` has no context. Undefined: no topic can have this subject. */
export function tryReadSubjectTopic(name: string): string | undefined {
  return TOPIC_SUBJECT.exec(name)?.[1];
}
