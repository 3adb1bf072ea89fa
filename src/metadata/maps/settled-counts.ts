/**
 * Each broker numbers the objects that it uploads. Its *settled count* says that every object with a lower number is either committed or
 * recorded for deletion. So none of those objects is an orphan.
 *
 * The count protects old objects that have moved from the image to a metadata page (`../pages/README.md`). For example:
 * 1. A broker's settled count is 500. Only its objects below 500 may move to a page, and object 120 does.
 * 2. The broker fails, and the controller searches the bucket for its orphans. The image has neither object 120 nor object 503.
 * 3. The controller skips object 120, because it is below the count. It deletes object 503 as an orphan.
 *
 * A count never decreases. It is removed after the last search for orphans, and is never stored again. Brokers that register in the same
 * log entry share a broker epoch but number their objects independently, so an epoch has one count for each of its brokers.
 */
import { toWalPart } from "../../storage/upload/object-keys.ts";
import type { BrokerState } from "../entities.ts";
import { parseWriterKey, writerEpochOf } from "../log/keys.ts";
import { OwnResourceType } from "../own-resources.ts";
import type { MetadataRecord } from "../records.ts";
import { type ConfigSource, MetadataMap } from "./metadata-map.ts";

/**
 * The settled counts of one broker epoch. A map key is the part of a broker's WAL id that appears in its object keys. A broker that is not
 * listed ended before the cluster stored such counts, and has the count 0.
 */
export type WriterCounts = ReadonlyMap<string, number>;

export type Writer = Pick<BrokerState, "brokerEpoch" | "walId">;

/** A source of stored settings and broker registrations. Both a metadata image and the draft of the next image qualify. */
export interface WriterSource extends ConfigSource {
  brokers(): Iterable<BrokerState>;
}

/** A broker gets this count after the last search for its orphaned objects, until the other brokers of its epoch are done too. */
export const ALL_SETTLED = Number.MAX_SAFE_INTEGER;
const RESOURCE = "";

/** Maps a broker epoch to the sequence numbers below which the objects of its brokers are known not to be orphans. */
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
 * Returns the sequence number below which no object of this key's writer is an orphan. Returns undefined if its epoch has no such count.
 */
export function findSettledCount(source: ConfigSource, key: string): number | undefined {
  const epoch = writerEpochOf(key);
  const counts = epoch === undefined ? undefined : SETTLED_COUNTS.get(source, epoch);
  return counts && (counts.get(parseWriterKey(key)?.walPart ?? "") ?? 0);
}

/**
 * Returns whether the object's sequence number is below its writer's settled count, so that its fate was already decided. The image may no
 * longer have such a key, so the controller must not commit it or record it for deletion again.
 */
export function isBelowSettled(source: ConfigSource, key: string): boolean {
  return (parseWriterKey(key)?.count ?? 0) < (findSettledCount(source, key) ?? 0);
}

/** Returns whether the search for orphaned objects will never delete this key. The result is meaningful only from cluster format 11 on. */
export function isSettled(source: ConfigSource, key: string): boolean {
  return findSettledCount(source, key) === undefined || isBelowSettled(source, key);
}

/** Lists the brokers of an epoch that can no longer commit objects, and whose orphans the controller has not finished deleting. */
export function listUnsweptWriters(source: WriterSource, epoch: number): readonly string[] {
  const running = [...source.brokers()].filter(({ brokerEpoch, isFenced }) => brokerEpoch === epoch && !isFenced);
  const isRunning = (walPart: string): boolean => running.some(({ walId }) => toWalPart(walId) === walPart);
  const counts = [...(SETTLED_COUNTS.get(source, epoch) ?? [])];
  return counts.filter(([walPart, count]) => count !== ALL_SETTLED && !isRunning(walPart)).map(([walPart]) => walPart);
}

/** Lists the broker epochs whose settled counts still await a search for orphans, even if `ended-epochs.ts` does not list them. */
export function listUnsweptEpochs(source: WriterSource): readonly number[] {
  const epochs = Array.from(SETTLED_COUNTS.getTexts(source, RESOURCE).keys(), Number);
  return epochs.filter((epoch) => SETTLED_COUNTS.get(source, epoch)!.size === 0 || listUnsweptWriters(source, epoch).length > 0);
}
