/**
 * Chooses the partitioner for an HTTP request that writes records, and finds the warnings for it. The topic is read with the user's own
 * permissions, so a user who may only write learns nothing about its keys or settings.
 */

import { ignoreTrouble, Trouble } from "../../../base/trouble.ts";
import { withDeadline } from "../../../base/waits/deadline.ts";
import { readConfigs, topicResource } from "../../../client/admin/configs.ts";
import type { TopicInfo } from "../../../client/kafka-client.ts";
import {
  findSplitKeys,
  judgeKeys,
  listKeyWarnings,
  type PartitionerName,
  type SampledKey,
  type TopicKeys,
} from "../../../client/records/key-partitions.ts";
import { type GivenRecord, looksExported } from "../../../client/records/record-lines.ts";
import { listTimeWarnings, type WarningCode, type WriteWarning } from "../../../client/records/write-warnings.ts";
import { Operation } from "../../../security/authorizer.ts";
import type { ApiEnv } from "../api-router.ts";
import { ApiProblem } from "../problems.ts";
import { mayOnTopic } from "../scope.ts";
import { RecordDecoding } from "./decode-records.ts";
import { ARRAY_TYPE, LINES_TYPE } from "./parse-records.ts";
import type { Produced } from "./produce-schemas.ts";
import type { RecordLimits } from "./record-limits.ts";
import { readSample } from "./search-records.ts";

type Scope = ApiEnv["Variables"];

/**
 * Before a write, a sample of the topic's existing keys is read to detect which partitioner placed them. This is the time limit for that
 * read, so that a slow object store does not delay the write for longer.
 */
const SAMPLE_WITHIN_MS = 3000;
const MAX_SAMPLES = 1000;

const REMEDIES: Readonly<Record<WarningCode, string>> = {
  "key-placement": "add partitioner=NAME to the query, or search for the key and add partition=N",
  "key-type": `give its bytes as keyBase64, in a body of type ${LINES_TYPE}`,
  "keys-split": "import into a topic with that number of partitions, or add keepPartitions=false and the partitioner of its producers",
  "timestamp-unit": "convert the timestamps, or add keepTimestamps=false",
  "beyond-retention": "raise retention.ms before the import, or add keepTimestamps=false",
  "several-records": `send lines of records as ${LINES_TYPE}, or an array of them as ${ARRAY_TYPE}`,
};

export const addRemedies = (warnings: readonly WriteWarning[]): Produced["warnings"] =>
  warnings.length === 0 ? undefined : warnings.map((warning) => ({ ...warning, remedy: REMEDIES[warning.code] }));

/**
 * Checks an HTTP request body that will be stored as the value of one record. Returns a warning if the body seems to contain several
 * records. Throws an ApiProblem for a content type of Confluent's REST Proxy. `type` is the content type in lower case.
 */
export function checkRawBody(body: Buffer, type = ""): WriteWarning[] {
  if (type.startsWith("application/vnd.kafka."))
    throw new ApiProblem(415, "unsupported-content-type", "this route does not take the bodies of Confluent's REST Proxy", {
      remedy: `post it to /topics/TOPIC without /api/v1, or send the array in "records" as ${ARRAY_TYPE}, with keyBase64 and valueBase64 for binary data`,
    });
  const isEnvelope = /^\s*\{\s*"records"\s*:\s*\[\s*\{\s*"(?:key|value)"/.test(body.toString("latin1", 0, 200));
  if (!isEnvelope && !looksExported(body) && !/\/(?:x-)?(?:ndjson|jsonl|json-?lines)$/.test(type)) return [];
  return [{ code: "several-records", message: "the body seems to hold records, and is taken as the value of one" }];
}

/**
 * Returns how long a sample of a topic's keys, which reveals the topic's partitioner, is cached. A sample with few keys is soon outdated. A
 * failed sampling (undefined) is cached too, so that not every write waits for another attempt.
 */
function chooseKeptMs(sample: readonly SampledKey[] | undefined): number {
  if (sample === undefined) return 30_000;
  return sample.length === 0 ? 0 : sample.length < 100 ? 5000 : 60_000;
}

export class ProduceChecks {
  readonly #limits: RecordLimits;
  /**
   * Caches the result of sampling a topic's keys, such as the partitioner that placed them. The cache key is the topic id, the number of
   * partitions and the principal. Without the cache, each write would read from the object store.
   */
  readonly #samples = new Map<string, { readonly keys: Promise<TopicKeys>; endMs: number }>();

  constructor(limits: RecordLimits) {
    this.#limits = limits;
  }

  /**
   * Returns the partitioner and the warnings for an HTTP request that produces records. `chosen` is the request's default partition or
   * partitioner, for records that name no partition.
   * The request may ask to ignore the partitions or timestamps of its records. The caller must then remove them from `records` first.
   */
  async check(
    scope: Scope,
    topic: TopicInfo,
    records: readonly GivenRecord[],
    chosen: { readonly partition?: number | undefined; readonly partitioner?: PartitionerName | undefined },
  ): Promise<{ readonly partitioner: PartitionerName; readonly warnings: readonly WriteWarning[] }> {
    const { name, partitions } = topic;
    const may = (operation: Operation): boolean => mayOnTopic(scope, operation, name);
    const unplaced = records.flatMap(({ key, partition }) => (key && (partition ?? chosen.partition) === undefined ? [key] : []));
    const named = records.flatMap(({ key, partition }) => (key && partition !== undefined ? [{ key, partition }] : []));
    const samples = unplaced.length > 0 && chosen.partitioner === undefined && may(Operation.READ);
    const keys = samples ? await this.#readKeys(scope, topic) : { partitioner: chosen.partitioner ?? "murmur2" };
    const split = findSplitKeys(name, named, partitions.length);
    const readSettings = async () =>
      may(Operation.DESCRIBE_CONFIGS) ? readConfigs(scope.kafka, topicResource(name)).catch(ignoreTrouble) : undefined;
    const timestamps = records.flatMap(({ timestamp }) => timestamp ?? []);
    const ofTime = await listTimeWarnings(name, timestamps, scope.services.clock.latestWallMs(), readSettings);
    return { partitioner: keys.partitioner, warnings: [...listKeyWarnings(name, keys, unplaced), ...(split ? [split] : []), ...ofTime] };
  }

  #readKeys(scope: Scope, { name, topicId, partitions }: TopicInfo): Promise<TopicKeys> {
    const { clock } = scope.services;
    const id = `${topicId} ${partitions.length} ${scope.user.principal}`;
    const known = this.#samples.get(id);
    if (known !== undefined && clock.monotonicMs() < known.endMs) return known.keys;
    const judge = async (): Promise<TopicKeys> => {
      const sample = await this.#sample(scope, name);
      entry.endMs = clock.monotonicMs() + chooseKeptMs(sample);
      // If sampling the topic's keys has failed, the partitioner that an earlier sample revealed is kept. Falling back to the default,
      // murmur2, would suddenly send the same keys to other partitions.
      const earlier = sample === undefined ? await known?.keys : undefined;
      return earlier !== undefined && earlier.partitioner !== "murmur2" ? earlier : judgeKeys(name, sample, partitions.length);
    };
    const entry = { keys: judge(), endMs: clock.monotonicMs() + SAMPLE_WITHIN_MS };
    this.#samples.delete(id);
    this.#samples.set(id, entry);
    if (this.#samples.size > MAX_SAMPLES) this.#samples.delete(this.#samples.keys().next().value!);
    return entry.keys;
  }

  /**
   * Reads the keys of some of the topic's oldest and newest records, with their partitions. Returns undefined if that fails or times out.
   */
  async #sample(scope: Scope, topic: string): Promise<readonly SampledKey[] | undefined> {
    const { services, openKafka } = scope;
    const ended = new AbortController();
    const { signal } = ended;
    const decoding = new RecordDecoding(scope, topic);
    const reading = { services, limits: this.#limits, kafka: openKafka(signal), openKafka, signal, topic, filter: undefined, decoding };
    const read = readSample(reading, "read_uncommitted").catch((error: unknown) => {
      if (error instanceof Trouble || error instanceof ApiProblem || signal.aborted) return undefined;
      throw error;
    });
    const records = await withDeadline(services.clock, SAMPLE_WITHIN_MS, read).finally(() => ended.abort());
    return records?.flatMap(({ key, partition }) => (key === null ? [] : [{ key, partition }]));
  }
}
