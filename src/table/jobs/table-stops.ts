/**
 * The errors with which a conversion job stops an Iceberg table. An upsert table stops if it would otherwise keep outdated rows for keys
 * that were changed or deleted. `weir table resume` makes the table ignore these errors for all records that the topic has at that time.
 */
import { toShellWord } from "../../base/text/shell-word.ts";
import { Trouble } from "../../base/trouble.ts";
import type { ImageView, TopicView } from "../../metadata/cluster-metadata.ts";
import { GROWTHS } from "../../metadata/maps/topic-history.ts";
import type { ResumableCode } from "../../protocol/tables/table-report.ts";
import { type KeyForm, type KeyHistory, MAX_KEY_FORMS, mayShareKeys } from "../rows/key-history.ts";
import type { Outcome } from "../worker/messages.ts";
import type { ConvertJob } from "./table-job.ts";

const OUTSIDE = "(drop an outside table in its catalog)";

export class TableStop extends Trouble {
  constructor(code: ResumableCode | "table-ahead-of-log", message: string, remedy: string) {
    super({ code, message, remedy, retryable: false });
  }
}

const drop = ({ name }: TopicView): string => `\`weir table drop ${toShellWord(name)}\``;
const resume = ({ name }: TopicView): string => `run \`weir table resume ${toShellWord(name)} --accept-data-loss\` to go on with such rows`;
const rebuild = (topic: TopicView): string => `${drop(topic)} to rebuild the table from the records that the topic has now ${OUTSIDE}`;

export const aheadOfLog = (topic: TopicView, message: string): Trouble =>
  new TableStop("table-ahead-of-log", message, `run ${rebuild(topic)}`);

export function lostChanges(topic: TopicView, what: string): Trouble {
  const message = `${what} before the table had read them, so it may have rows that were changed or deleted`;
  return new TableStop("table-changes-lost", message, `${resume(topic)}, or ${rebuild(topic)}`);
}

/**
 * Creates an error that stops an upsert table because it would keep outdated rows. Dropping and rebuilding the table does not help, because
 * the topic's records would give the new table the same outdated rows.
 */
function staleRows(topic: TopicView, code: ResumableCode, message: string): Trouble {
  const reload = `delete the topic's records, run ${drop(topic)} ${OUTSIDE}, and send all rows again, as a snapshot of Debezium does`;
  return new TableStop(code, message, `${resume(topic)}. For exact rows, ${reload}`);
}

/**
 * Returns the `KeyHistory` of an upsert table after the job, or undefined if it has not changed. Throws a TableStop if the table could keep
 * stale rows, because the source was truncated, the topic has grown or the schema of the keys has changed.
 */
export function reviewKeys(image: ImageView, job: ConvertJob, outcome?: Outcome): KeyHistory | undefined {
  const topic = image.getTopicById(job.table.topicId);
  if (topic === undefined || job.table.mode === "append") return undefined;
  const before = job.keys ?? { forms: [] };
  const acceptedEnd = job.accepted?.endOffset ?? 0;
  const place = (offset: number) => `at offset ${offset} of partition ${job.partitions[0]?.partition} of topic ${topic.name}`;
  if (outcome?.truncatedOffset !== undefined && outcome.truncatedOffset >= acceptedEnd) {
    const message = `the source table was truncated ${place(outcome.truncatedOffset)}, and this table would keep its rows`;
    throw staleRows(topic, "table-source-truncated", message);
  }
  let keys = reviewGrowth(image, topic, job, before);
  for (const { form, offset } of outcome?.keyForms ?? []) {
    const effect = findEffect(keys.forms, form, topic.partitionCount);
    if (effect !== undefined && offset >= acceptedEnd) {
      const message = `the schema of the keys has changed ${place(offset)}. ${effect}, so a key could get two rows, and a deleted row could stay`;
      throw staleRows(topic, "table-keys-changed", message);
    }
    keys = { ...keys, forms: [...keys.forms, form].slice(-MAX_KEY_FORMS), ...(effect !== undefined && { mayRepeat: true }) };
  }
  return keys === before ? undefined : keys;
}

function reviewGrowth(image: ImageView, topic: TopicView, { accepted, isEmpty }: ConvertJob, keys: KeyHistory): KeyHistory {
  const growth = GROWTHS.get(image, topic.topicId);
  if (growth === undefined || growth.partitionCount <= (keys.partitionCount ?? 0)) return keys;
  const { partitionCount, endOffsets } = growth;
  const isDeleted = (end: number, partition: number) => end <= (image.getPartition(topic.topicId, partition)?.logStartOffset ?? 0);
  if (isEmpty === true && endOffsets.every(isDeleted)) return { ...keys, partitionCount };
  if (partitionCount <= (accepted?.partitionCount ?? 0)) return { ...keys, partitionCount, mayRepeat: true };
  const grown = `topic ${topic.name} has grown from ${endOffsets.length} to ${partitionCount} partitions while it had records`;
  throw staleRows(topic, "table-keys-changed", `${grown}. That moves keys, so a key could get two rows, and a deleted row could stay`);
}

/**
 * Checks whether an upsert still finds its old row after the key's schema has changed. `form` is how keys are serialized now, and `known`
 * is how they were serialized before. Returns the reason why a new record might not replace the old row with its key, or undefined if it
 * certainly will.
 */
function findEffect(known: readonly KeyForm[], form: KeyForm, partitionCount: number): string | undefined {
  const earlier = known.filter((other) => mayShareKeys(other, form));
  if (earlier.length === 0) return undefined;
  if (earlier.some(({ layout }) => layout !== form.layout)) return "Their fields are written differently";
  if (partitionCount > 1) return "Producers choose the partition by a key's bytes, which include the schema or its id";
  return known.length >= MAX_KEY_FORMS ? `The table remembers only ${MAX_KEY_FORMS} such schemas` : undefined;
}
