/** Builds the messages of the findings about producers and connections. It does no IO. */

import { showElapsed } from "../../../base/text/elapsed.ts";
import { renderTime } from "../../../base/text/render-time.ts";
import type { KeySample, MetadataOnlyFields, OldTimestampFields, PartitionName } from "../../../protocol/clients/client-findings-report.ts";
import { type ApplicationName, toApplicationId } from "../../../protocol/clients/clients-report.ts";
import type { Finding, NamedApplication } from "./finding.ts";
import { countOf, quote, showCount } from "./finding-words.ts";

const NAMED_MAX = 5;
/**
 * If at least this share of the sampled records have the same key, that key is reported as the reason why one partition gets nearly all
 * records.
 */
const MOST = 0.8;
/** Up to this number of distinct keys, all of them can end up in one partition by chance. */
const FEW_KEYS = 10;

export interface UnevenTopic extends PartitionName {
  readonly partitionCount: number;
  /**
   * `records` is the number of records that the whole topic has received in the last `forMs` milliseconds. `partitionRecords` is the part
   * of them that went to this partition.
   */
  readonly records: number;
  readonly partitionRecords: number;
  readonly forMs: number;
  readonly unevenBytes: number;
}

export const isKeyless = ({ withoutKey, records }: KeySample): boolean => withoutKey > records / 2;

function nameAll(names: readonly ApplicationName[]): NamedApplication[] {
  const byId = new Map(names.map((name) => [toApplicationId(name), name]));
  return Array.from(byId, ([id, { principal, clientId }]) => ({ id, principal, clientId })).slice(0, NAMED_MAX);
}

const unite = (values: readonly string[]): string[] => [...new Set(values)].slice(0, NAMED_MAX);

/** Describes an application that only asks for metadata. `parts` has one entry for each broker that it has asked. */
export function describeMetadataOnly(parts: readonly MetadataOnlyFields[]): Finding {
  const { application } = parts[0]!;
  const who = application.clientId === null ? "A client without an id" : `Client ${quote(application.clientId)}`;
  const hosts = unite(parts.flatMap((part) => part.application.addresses)).join(", ");
  const requests = parts.reduce((sum, part) => sum + part.requests, 0);
  const elapsed = showElapsed(Math.max(...parts.map(({ forMs }) => forMs)));
  const listeners = unite(parts.flatMap((part) => part.listeners)).join(", ");
  const given = unite(parts.flatMap((part) => part.givenAddresses));
  return {
    severity: "info",
    code: "client-only-metadata",
    message: `${who} at ${hosts} has asked for metadata ${countOf(requests, "time")} in ${elapsed}, and has never read or written. On listener ${listeners} it was given the ${given.length === 1 ? "address" : "addresses"} ${given.join(", ")}.`,
    remedy:
      "Usually the client reaches its bootstrap address, but cannot connect to the address that it was given. Try that address from the client's machine or container. If it fails, set advertised.listeners to an address that the client reaches. For a monitoring tool that only needs metadata, this is normal.",
    broker: null,
    applications: nameAll([application]),
  };
}

/**
 * Builds the warning that a topic receives records with timestamps older than its retention. `parts` has the reports of all brokers about
 * all applications that write such records to that topic.
 */
export function describeOldTimestamps(parts: readonly OldTimestampFields[]): Finding {
  const latest = parts.reduce((best, part) => (part.agoMs < best.agoMs ? part : best));
  const { topic, timestamp, isLikeSeconds, retentionMs, agoMs } = latest;
  // Some reports may be about timestamps that look like seconds instead of milliseconds, and others about timestamps that are just old. The
  // two need different advice, so only the reports of the same kind as the latest one are counted.
  const alike = parts.filter((part) => part.isLikeSeconds === isLikeSeconds);
  const records = alike.reduce((sum, part) => sum + part.records, 0);
  const seen = `Topic ${topic} has received ${countOf(records, "record")} with timestamps older than its retention of ${showElapsed(retentionMs)}, the last ${showElapsed(agoMs)} ago.`;
  const example = isLikeSeconds
    ? `The timestamps look like seconds: ${timestamp} is ${renderTime(timestamp)} as milliseconds, and ${renderTime(timestamp * 1000)} as seconds.`
    : `One timestamp was ${renderTime(timestamp)}.`;
  const loss = "Retention deletes such records at its next check, unless newer records lie before them or are stored together with them.";
  return {
    severity: "warning",
    code: "topic-old-timestamps",
    message: `${seen} ${example} ${loss}`,
    remedy: isLikeSeconds
      ? "Kafka's timestamps are milliseconds. Multiply them by 1000 in the producer, or let its library set them. Until then, message.timestamp.type=LogAppendTime on the topic keeps new records."
      : "If the timestamps are wrong, correct the producer or its clock. If it writes old events on purpose, raise the topic's retention.ms. Or set message.timestamp.type=LogAppendTime, which replaces the timestamps.",
    broker: null,
    topic,
    applications: nameAll(alike.flatMap(({ application }) => application ?? [])),
  };
}

export function describeUneven(uneven: UnevenTopic, keys: KeySample | undefined, writers: readonly ApplicationName[]): Finding {
  const { topic, partition, partitionCount, records, partitionRecords, forMs } = uneven;
  const percent = Math.floor((100 * partitionRecords) / records);
  const seen = `Partition ${partition} of ${topic} has received ${percent} % of the topic's ${countOf(records, "record")} in ${showElapsed(forMs)}, although the topic has ${showCount(partitionCount)} partitions.`;
  const [sampled, remedy] = explainKeys(keys);
  return {
    severity: "info",
    code: "topic-uneven",
    message: sampled === undefined ? seen : `${seen} ${sampled}`,
    remedy: `One consumer of a group gets nearly all the work, and more partitions do not change that. ${remedy}`,
    broker: null,
    topic,
    partition,
    applications: nameAll(writers),
  };
}

function explainKeys(keys: KeySample | undefined): [sampled: string | undefined, remedy: string] {
  if (keys === undefined) return [undefined, "Look at the keys of the records, and at how the producer chooses the partition."];
  const { records, withoutKey, distinctKeys, withCommonestKey } = keys;
  const sample = `Of ${countOf(records, "recent record")} there,`;
  const fixed = "Usually the producer names the partition, or has a partitioner of its own.";
  const spread = "Choose a key with more values, or send no key if the order of the records does not matter.";
  if (isKeyless(keys)) return [`${sample} ${showCount(withoutKey)} have no key.`, `${fixed} Let the library choose the partition.`];
  if (withCommonestKey >= MOST * records) {
    return [`${sample} ${showCount(withCommonestKey)} have the same key.`, `Records with the same key go to the same partition. ${spread}`];
  }
  const counted = `${sample} ${showCount(records - withoutKey)} have a key, with ${countOf(distinctKeys, "different value")}.`;
  if (distinctKeys <= FEW_KEYS)
    return [counted, `So few keys can all belong to one partition. ${spread} Also check that the producer does not name the partition.`];
  return [
    counted,
    `So many keys would normally spread. ${fixed} Let the library choose the partition by the key. That moves keys to other partitions, so their order is lost once.`,
  ];
}
