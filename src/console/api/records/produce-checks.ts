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

/** The time limit for reading a sample of the topic's keys. A slow bucket must not delay a write for longer. */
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

/** Checks a body that is the value of one record. `type` is its content type, in lower case. Throws an ApiProblem. */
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
 * Chooses how long a sample of a topic's keys is cached. A sample with few keys is soon outdated. A failure is cached too, so that not
 * every write waits for another attempt.
 */
function chooseKeptMs(sample: readonly SampledKey[] | undefined): number {
  if (sample === undefined) return 30_000;
  return sample.length === 0 ? 0 : sample.length < 100 ? 5000 : 60_000;
}

export class ProduceChecks {
  readonly #limits: RecordLimits;
  /**
   * Caches what the sampled keys of a topic have shown, by topic id, number of partitions and principal. Without it, each write would read
   * the bucket.
   */
  readonly #samples = new Map<string, { readonly keys: Promise<TopicKeys>; endMs: number }>();

  constructor(limits: RecordLimits) {
    this.#limits = limits;
  }

  /**
   * Returns the partitioner and the warnings for a write. In `records`, the partitions and timestamps that the request ignores are already
   * removed. `chosen` is the request's partition or partitioner for the records that name no partition.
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
      // If the sampling has failed, the earlier result is kept. Otherwise the same keys would suddenly go to other partitions.
      const earlier = sample === undefined ? await known?.keys : undefined;
      return earlier !== undefined && earlier.partitioner !== "murmur2" ? earlier : judgeKeys(name, sample, partitions.length);
    };
    const entry = { keys: judge(), endMs: clock.monotonicMs() + SAMPLE_WITHIN_MS };
    this.#samples.delete(id);
    this.#samples.set(id, entry);
    if (this.#samples.size > MAX_SAMPLES) this.#samples.delete(this.#samples.keys().next().value!);
    return entry.keys;
  }

  /** Returns undefined if the sampling has failed or timed out. */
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
