/**
 * Finds the topic, partition, group or transactional id that each error code in a response is about. While a response is encoded, the
 * encoder lists its nested objects that have an error code (`Writer.errors`). So a response without errors is never searched.
 */
import { ConfigResourceType } from "../../protocol/config-resource.ts";
import { ZERO_UUID } from "../../protocol/reader.ts";
import type { WrittenError } from "../../protocol/writer.ts";

export interface ErrorSubject {
  readonly topic?: string | undefined;
  readonly topicId?: string | undefined;
  readonly partition?: number | undefined;
  readonly group?: string | undefined;
  readonly transactionalId?: string | undefined;
}

export interface FoundError extends WrittenError {
  readonly subject: ErrorSubject;
  /**
   * How often this error code occurs in the response for this topic, group and transactional id, for example once for each partition. The
   * other fields describe the first occurrence.
   */
  count: number;
}

type Fields = Readonly<Record<string, unknown>>;

/** The value of `keyType` in a FindCoordinator request that asks for a transaction coordinator. */
const TRANSACTION_KEY = 1;
/**
 * The maximum number of errors that are examined in one response. Further errors are only counted in the metric. Examining 100,000 would
 * block the event loop for about 300 ms.
 */
export const MAX_EXAMINED_ERRORS = 5_000;

const toName = (value: unknown): string | undefined => (typeof value === "string" && value !== "" ? value : undefined);
const toNumber = (value: unknown): number | undefined => (typeof value === "number" ? value : undefined);

/**
 * Returns at most `maxCount` distinct errors of a response, each with the resource that it is about. The same search works for all APIs,
 * because Kafka's messages use the same few field names for each kind of resource.
 */
export function findErrorSubjects(request: unknown, response: unknown, errors: readonly WrittenError[], maxCount: number): FoundError[] {
  let byPart = new Map<object, WrittenError[]>();
  let remainingCount = 0;
  const found = new Map<string, FoundError>();
  // The keys of `found` contain a small number in place of each topic name, group id or transactional id. A name of 32 kB would otherwise
  // be copied for each partition.
  const numbers = new Map<string | undefined, number>();
  const numberOf = (name: string | undefined): number => numbers.getOrInsert(name, numbers.size);
  // AddPartitionsToTxn calls its transactional id `v3AndBelowTransactionalId`.
  const { groupId, v3AndBelowTransactionalId, transactionalId = v3AndBelowTransactionalId, key, keyType } = request as Fields;

  const visit = (part: Fields, outer: ErrorSubject): void => {
    if (remainingCount === 0) return;
    const subject = narrow(outer, part, keyType === TRANSACTION_KEY);
    for (const error of byPart.get(part) ?? []) {
      remainingCount--;
      const id = `${error.code} ${numberOf(subject.topic ?? subject.topicId)} ${numberOf(subject.group)} ${numberOf(subject.transactionalId)}`;
      const same = found.get(id);
      if (same !== undefined) same.count++;
      else if (found.size < maxCount) found.set(id, { ...error, subject, count: 1 });
    }
    for (const value of Object.values(part)) {
      if (Array.isArray(value) && typeof value[0] === "object") for (const inner of value) visit(inner, subject);
    }
  };

  const ofRequest = narrow({}, { groupId, transactionalId, key }, keyType === TRANSACTION_KEY);
  for (const [within = [response], inside] of Map.groupBy(errors.slice(0, MAX_EXAMINED_ERRORS), (error) => error.within)) {
    byPart = Map.groupBy(inside, ({ part }) => part);
    remainingCount = inside.length;
    const parts = within as readonly Fields[];
    const outer = parts.slice(0, -1).reduce<ErrorSubject>((subject, part) => narrow(subject, part, keyType === TRANSACTION_KEY), ofRequest);
    visit(parts.at(-1)!, outer);
  }
  return [...found.values()];
}

/**
 * Returns the topic, partition, group and transactional id that a nested object (`part`) of a response is about. Whatever the object does
 * not name itself is taken from the enclosing objects (`outer`).
 */
function narrow(outer: ErrorSubject, part: Fields, isKeyTransactional: boolean): ErrorSubject {
  const resourceName = toName(part.resourceName);
  const ofResource = (type: number): string | undefined => (part.resourceType === type ? resourceName : undefined);
  const key = toName(part.key);
  return {
    topic: toName(part.name ?? part.topic ?? part.topicName) ?? ofResource(ConfigResourceType.TOPIC) ?? outer.topic,
    topicId: part.topicId === ZERO_UUID ? outer.topicId : (toName(part.topicId) ?? outer.topicId),
    partition: toNumber(part.partitionIndex ?? part.partition ?? part.index) ?? outer.partition,
    group: toName(part.groupId) ?? ofResource(ConfigResourceType.GROUP) ?? (isKeyTransactional ? undefined : key) ?? outer.group,
    transactionalId: toName(part.transactionalId) ?? (isKeyTransactional ? key : undefined) ?? outer.transactionalId,
  };
}
