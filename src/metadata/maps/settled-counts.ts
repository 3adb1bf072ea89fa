/**
 * Each broker numbers the objects that it uploads. The metadata stores an upload counter for each broker, called its *settled count*. Every
 * object of the broker with a lower number is either recorded in the metadata log or marked for deletion. So none of those objects is an
 * orphan, which is an uploaded object that the metadata log has never recorded.
 *
 * The counter protects old objects whose metadata has moved from memory to a page (`../pages/README.md`):
 * 1. A broker's counter is 500. Only its objects below 500 may move to a page, and object 120 does.
 * 2. The broker fails, and the controller searches the bucket for its orphans. It finds objects 120 and 503. Neither is in memory.
 * 3. The controller skips object 120, because it is below the counter. It deletes object 503 as an orphan.
 *
 * A counter never decreases. It is removed after the last search for orphans, and is never stored again. Brokers that register in the same
 * log entry share a broker epoch, but number their objects independently. So an epoch has one counter for each of its brokers.
 */
import { toWalPart } from "../../storage/upload/object-keys.ts";
import type { BrokerState } from "../entities.ts";
import { parseWriterKey, writerEpochOf } from "../log/keys.ts";
import { OwnResourceType } from "../own-resources.ts";
import type { MetadataRecord } from "../records.ts";
import { type ConfigSource, MetadataMap } from "./metadata-map.ts";

/**
 * The upload counters of the brokers that share one broker epoch. A counter of 100 means that the broker's uploads numbered below 100 are
 * all committed or recorded for deletion. The map's key is the part of the broker's WAL id that appears in its object keys. A broker that
 * is missing from the map stopped before the cluster began to store counters, so its counter is 0.
 */
export type WriterCounts = ReadonlyMap<string, number>;

export type Writer = Pick<BrokerState, "brokerEpoch" | "walId">;

/** Read access to the settings and broker registrations in the cluster's metadata, either as committed or with pending changes. */
export interface WriterSource extends ConfigSource {
  brokers(): Iterable<BrokerState>;
}

/**
 * The value of a stopped broker's upload counter after the final cleanup of its uncommitted objects. It means that all of the broker's
 * objects are committed or recorded for deletion. The counter stays in the metadata until the other brokers with the same broker epoch have
 * been cleaned up too.
 */
export const ALL_SETTLED = Number.MAX_SAFE_INTEGER;
const RESOURCE = "";

/**
 * Stores the brokers' upload counters, grouped by broker epoch. Each broker gives its uploaded objects rising sequence numbers. A counter
 * of 100 means that each of the broker's objects numbered below 100 was either committed or recorded for deletion.
 */
export const SETTLED_COUNTS = new MetadataMap<number, WriterCounts>({
  type: OwnResourceType.SETTLED_COUNT,
  resource: () => RESOURCE,
  name: String,
  codec: { format: (counts) => JSON.stringify([...counts]), parse: (text) => new Map(JSON.parse(text)) },
});

export function getSettledCount(source: ConfigSource, { brokerEpoch, walId }: Writer): number | undefined {
  return SETTLED_COUNTS.get(source, brokerEpoch)?.get(toWalPart(walId));
}

export function settledCountRecord(source: ConfigSource, { brokerEpoch, walId }: Writer, count: number): MetadataRecord {
  return SETTLED_COUNTS.record(brokerEpoch, new Map(SETTLED_COUNTS.get(source, brokerEpoch)).set(toWalPart(walId), count));
}

/**
 * Returns the sequence number below which all uploads of the broker that wrote `key` were committed or recorded for deletion. Returns
 * undefined if no such number is stored for the key's broker epoch.
 */
export function findSettledCount(source: ConfigSource, key: string): number | undefined {
  const epoch = writerEpochOf(key);
  const counts = epoch === undefined ? undefined : SETTLED_COUNTS.get(source, epoch);
  return counts && (counts.get(parseWriterKey(key)?.walPart ?? "") ?? 0);
}

/**
 * Returns whether the sequence number in the object key `key` is below its broker's upload counter in the metadata. Every object below that
 * counter is already committed or recorded for deletion. So the controller must neither commit this object nor record it for deletion
 * again, even if the in-memory metadata no longer lists it.
 */
export function isBelowSettled(source: ConfigSource, key: string): boolean {
  return (parseWriterKey(key)?.count ?? 0) < (findSettledCount(source, key) ?? 0);
}

/**
 * Returns whether the object `key` is safe from the cleanup of orphans, which are objects that were uploaded but never recorded in the
 * metadata log. It is safe if its sequence number is below its broker's upload counter, or if no counter is stored for its broker epoch any
 * more. A cluster below format 11 has no counters, so there the result means nothing.
 */
export function isSettled(source: ConfigSource, key: string): boolean {
  return findSettledCount(source, key) === undefined || isBelowSettled(source, key);
}

/**
 * Lists the stopped or fenced brokers of one broker epoch that may still have uncommitted objects in the bucket. The controller has not
 * finished deleting those objects.
 */
export function listUnsweptWriters(source: WriterSource, epoch: number): readonly string[] {
  const running = [...source.brokers()].filter(({ brokerEpoch, isFenced }) => brokerEpoch === epoch && !isFenced);
  const isRunning = (walPart: string): boolean => running.some(({ walId }) => toWalPart(walId) === walPart);
  const counts = [...(SETTLED_COUNTS.get(source, epoch) ?? [])];
  return counts.filter(([walPart, count]) => count !== ALL_SETTLED && !isRunning(walPart)).map(([walPart]) => walPart);
}

/**
 * Lists the broker epochs whose objects still need a cleanup, which searches the bucket for objects that were uploaded but never committed.
 * An epoch is listed in two cases:
 * - A broker with that epoch has stopped, and its objects have not been cleaned up yet.
 * - The metadata has an entry for the epoch's upload counters, but the entry is empty.
 */
export function listUnsweptEpochs(source: WriterSource): readonly number[] {
  const epochs = Array.from(SETTLED_COUNTS.getTexts(source, RESOURCE).keys(), Number);
  return epochs.filter((epoch) => SETTLED_COUNTS.get(source, epoch)!.size === 0 || listUnsweptWriters(source, epoch).length > 0);
}
