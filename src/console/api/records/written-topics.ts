/** Gives the check of a write (`client/records/write-check.ts`) the settings and the sample of a topic, and words its refusals for HTTP. */

import type { TopicInfo } from "../../../client/kafka-client.ts";
import { readTopicSample, SAMPLE_WITHIN_MS } from "../../../client/records/read-write-facts.ts";
import type { WrittenTopic } from "../../../client/records/topic-schemas.ts";
import type { RefusalCode, WriteRefusal } from "../../../client/records/write-refusal.ts";
import { getWriteSettings } from "../../../config/topics/write-settings.ts";
import { addFits } from "../../../protocol/writes/key-fits.ts";
import type { TopicSample } from "../../../protocol/writes/write-facts.ts";
import { Operation } from "../../../security/authorizer.ts";
import type { ApiEnv } from "../api-router.ts";
import { ApiProblem } from "../problems.ts";
import { mayOnTopic } from "../scope.ts";
import { LINES_TYPE } from "./parse-records.ts";

type Scope = ApiEnv["Variables"];

const MAX_SAMPLES = 1000;
const EMPTY: TopicSample = { fits: addFits([]), forms: { key: [], value: [] } };

const REMEDIES: Readonly<Record<RefusalCode, string | undefined>> = {
  "key-placement": "add partitioner=NAME to the query, or search for the key and add partition=N",
  "key-type": `give its bytes as keyBase64 in a body of type ${LINES_TYPE}, or add allow=key-type`,
  "keys-split": "add keepPartitions=false, import into a topic with that number of partitions, or add allow=keys-split",
  "other-partitioner": "add keepPartitions=false, or allow=other-partitioner",
  "timestamp-unit": "convert the timestamps, or add keepTimestamps=false or allow=timestamp-unit",
  "beyond-retention": "raise the topic's retention first, or add keepTimestamps=false or allow=beyond-retention",
  "delay-too-long": "shorten the delay, raise the topic's retention.ms first, or add allow=delay-too-long",
  "schema-unclear": "name the schema with keySubject and keyVersion, or with valueSubject, or add schema=false to write raw bytes",
  "invalid-timestamp": "convert the timestamps, or add keepTimestamps=false",
  "message-too-large": "raise the topic's max.message.bytes, up to the broker's limit, or send smaller records",
  "invalid-record": undefined,
};

/** `name` is that of the refused record, such as "line 17". */
export function toRefusalProblem({ code, message, retryable }: WriteRefusal, name?: string): ApiProblem {
  const status = retryable ? 503 : code === "message-too-large" ? 413 : 400;
  const remedy = retryable ? `try again, or ${REMEDIES[code]}` : REMEDIES[code];
  return new ApiProblem(status, code, name === undefined ? message : `${name}: ${message}`, { remedy });
}

/** A sample with few keys is soon outdated. A failure is kept briefly too, so that not every write waits for another attempt. */
function chooseKeptMs(sample: TopicSample | undefined): number {
  if (sample === undefined) return 5000;
  return sample.forms.key.length + sample.forms.value.length === 0 ? 0 : sample.fits.keys < 100 ? 5000 : 60_000;
}

export class WrittenTopics {
  /** The samples by topic id, partition count and principal. Without them, each write would read from the object store. */
  readonly #samples = new Map<string, { readonly sample: Promise<TopicSample | undefined>; endMs: number }>();

  /** For a user who may not write, the topic is empty and has no settings. The Produce request then rejects that user, and logs it. */
  open(scope: Scope, info: TopicInfo): WrittenTopic {
    const { config, metadata } = scope.services;
    const { name, partitions, isInternal } = info;
    const known = { name, partitionCount: partitions.length };
    if (isInternal || !mayOnTopic(scope, Operation.WRITE, name)) return { ...known, settings: {}, readSample: async () => EMPTY };
    const configs = metadata.image.getTopic(name)?.configs;
    let sample: Promise<TopicSample | undefined> | undefined;
    return { ...known, settings: configs ? getWriteSettings(config, configs) : {}, readSample: () => (sample ??= this.#read(scope, info)) };
  }

  #read({ services, user, openKafka }: Scope, { name, topicId, partitions }: TopicInfo): Promise<TopicSample | undefined> {
    const { clock, blockCodecs } = services;
    const id = `${topicId} ${partitions.length} ${user.principal}`;
    const known = this.#samples.get(id);
    if (known !== undefined && clock.monotonicMs() < known.endMs) return known.sample;
    const read = async (): Promise<TopicSample | undefined> => {
      // If the topic cannot be read now, its earlier sample still holds.
      const sample = await readTopicSample(openKafka, name, blockCodecs);
      entry.endMs = clock.monotonicMs() + chooseKeptMs(sample);
      return sample ?? (await known?.sample);
    };
    const entry = { sample: read(), endMs: clock.monotonicMs() + SAMPLE_WITHIN_MS };
    this.#samples.delete(id);
    this.#samples.set(id, entry);
    if (this.#samples.size > MAX_SAMPLES) this.#samples.delete(this.#samples.keys().next().value!);
    return entry.sample;
  }
}
