/**
 * Reads the original record of a share group's dead letter from the source topic. The dead letter alone is not enough to send the record
 * back, because it lacks the original's headers, and perhaps its key and value.
 */

import { Trouble, unlessTrouble } from "../../../base/trouble.ts";
import { keyOf } from "../../../client/admin/groups/group-view.ts";
import { readBounds } from "../../../client/admin/groups/partition-bounds.ts";
import { type ConsumedRecord, Consumer } from "../../../client/consumer.ts";
import type { TopicInfo } from "../../../client/kafka-client.ts";
import { isTopicName } from "../../../config/topics/topic-names.ts";
import { findNamePrefix } from "../../../metadata/maps/tenants.ts";
import type { DecodedRecord, RecordInput } from "../../../protocol/records.ts";
import { Operation } from "../../../security/authorizer.ts";
import { readLetterOrigin } from "../../../share/dead-letters/letter-records.ts";
import { mayOnTopic, type Scope } from "../scope.ts";

const FETCH_BYTES = 64 * 1024;
export const FETCH_WAIT_MS = 1_000;

export interface Return {
  readonly topic: string;
  readonly partition: number;
  readonly record: RecordInput;
  readonly isOriginal: boolean;
}

export type Skip = "foreign" | "gone" | "repeated";

export class LetterSources {
  readonly #scope: Scope;
  readonly #groupId: string;
  readonly #ownTopics: ReadonlySet<string>;
  readonly #topics = new Map<string, TopicInfo | undefined>();
  readonly #seen = new Set<string>();
  /** The records of the last fetch from a source topic. The original of the next dead letter is often among them. */
  #fetched: { readonly topic: string; readonly records: readonly ConsumedRecord[] } | undefined;

  /**
   * `ownTopics` are the topics that the group reads. Letters are sent back only to those, because any producer can write a dead letter that
   * names any topic.
   */
  constructor(scope: Scope, groupId: string, ownTopics: ReadonlySet<string>) {
    this.#scope = scope;
    this.#groupId = groupId;
    this.#ownTopics = ownTopics;
  }

  /**
   * Returns the record to send back for a dead letter, or the reason to skip it. If the user may not see the source topic, it rejects with
   * a Trouble, so that the letter is not skipped.
   */
  async resolve(letter: DecodedRecord): Promise<Return | Skip> {
    const origin = readLetterOrigin(letter, findNamePrefix(this.#scope.services.metadata.image, this.#groupId));
    const { topic: name, partition: partitionText, offset: offsetText } = origin;
    const isWellFormed = isTopicName(name) && /^\d{1,9}$/.test(partitionText) && /^\d{1,15}$/.test(offsetText);
    if (!isWellFormed || origin.group !== this.#groupId) return "foreign";
    const topic = await this.#tryReadTopic(name);
    const partition = Number(partitionText);
    if (topic === undefined || partition >= topic.partitions.length) return "gone";
    if (!this.#ownTopics.has(name)) return "foreign";
    const source = `${name} ${partition} ${offsetText}`;
    if (this.#seen.has(source)) return "repeated";
    this.#seen.add(source);
    const hasCopy = letter.key !== null || letter.value !== null;
    const found = await this.#tryReadOriginal(topic, partition, BigInt(offsetText), hasCopy);
    // The record counts as the dead letter's original only if their keys and values match. If the topic was deleted and created again, the
    // same offset may hold a different record.
    const original =
      found !== undefined && (!hasCopy || (isSame(found.key, letter.key) && isSame(found.value, letter.value))) ? found : undefined;
    if (original === undefined && !hasCopy) return "gone";
    const { key, value, headers } = original ?? { ...letter, headers: [] };
    // The bytes are copied, so that a record does not hold its whole batch in memory.
    const record = {
      key: copy(key),
      value: copy(value),
      headers: headers.map((each) => ({ key: each.key, value: copy(each.value) })),
      timestamp: BigInt(Math.floor(this.#scope.services.clock.latestWallMs())),
    };
    return { topic: name, partition, record, isOriginal: original !== undefined };
  }

  async #tryReadTopic(name: string): Promise<TopicInfo | undefined> {
    if (!this.#topics.has(name))
      this.#topics.set(name, (await unlessTrouble(this.#scope.kafka.topics([name]), "unknown-topic-or-partition"))?.[0]);
    return this.#topics.get(name);
  }

  async #tryReadOriginal(topic: TopicInfo, partition: number, offset: bigint, hasCopy: boolean): Promise<DecodedRecord | undefined> {
    if (hasCopy && !mayOnTopic(this.#scope, Operation.READ, topic.name)) return undefined;
    const find = () =>
      (this.#fetched?.topic === topic.name ? this.#fetched.records : []).find(
        (each) => each.partition === partition && each.offset === offset,
      );
    const known = find();
    if (known !== undefined) return known;
    const consumer = new Consumer(this.#scope.kafka, topic, new Map([[partition, offset]]), this.#scope.services.blockCodecs);
    this.#fetched = {
      topic: topic.name,
      records: (await unlessTrouble(consumer.poll(FETCH_WAIT_MS, FETCH_BYTES), "offset-out-of-range")) ?? [],
    };
    // An empty Fetch response does not prove that the record is gone. A quota can cause one too, so the log's start and end are checked.
    if (this.#fetched.records.length === 0 && consumer.positions.get(partition) === offset)
      await this.#expectGone(topic, partition, offset);
    return find();
  }

  async #expectGone(topic: TopicInfo, partition: number, offset: bigint): Promise<void> {
    const { starts, ends } = await readBounds(this.#scope.kafka, [{ topic: topic.name, partition }], undefined);
    const key = keyOf({ topic: topic.name, partition });
    if (offset >= (starts.get(key) ?? 0n) && offset < (ends.get(key) ?? 0n)) throw notReadYet(key);
  }
}

export function notReadYet(partition: string): Trouble {
  return new Trouble({ code: "request-timed-out", message: `the records of ${partition} did not arrive in time`, retryable: true });
}

const copy = (bytes: Uint8Array | null): Uint8Array | null => (bytes === null ? null : new Uint8Array(bytes));

function isSame(left: Uint8Array | null, right: Uint8Array | null): boolean {
  return left === null || right === null ? left === right : Buffer.compare(left, right) === 0;
}
