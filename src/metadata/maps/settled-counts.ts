/**
 * The settled count of a broker that writes segment objects: its keys with a lower count are committed or written off for deletion, so none
 * of them is an orphan. Only such objects may leave the image for a page (`../pages/README.md`). A count never falls, goes with the last
 * sweep, and never returns.
 *
 * Brokers that register in one slot share their epoch and count independently. So an epoch has a count for each of its writers.
 */
import { toWalPart } from "../../storage/upload/object-keys.ts";
import type { BrokerState } from "../entities.ts";
import { parseWriterKey, writerEpochOf } from "../log/keys.ts";
import { OwnResourceType } from "../own-resources.ts";
import type { MetadataRecord } from "../records.ts";
import { type ConfigSource, MetadataMap } from "./metadata-map.ts";

/** By the part of the WAL id that keys have. A writer that is not listed ended before the cluster had counts, and has the count 0. */
export type WriterCounts = ReadonlyMap<string, number>;

export type Writer = Pick<BrokerState, "brokerEpoch" | "walId">;

/** An image or a draft. */
export interface WriterSource extends ConfigSource {
  brokers(): Iterable<BrokerState>;
}

/** The count of a writer after its last sweep, until the other writers of its epoch have had theirs. */
export const ALL_SETTLED = Number.MAX_SAFE_INTEGER;
const RESOURCE = "";

/** By broker epoch. */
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

/** That of the key's writer. Undefined: its epoch has none. */
export function findSettledCount(source: ConfigSource, key: string): number | undefined {
  const epoch = writerEpochOf(key);
  const counts = epoch === undefined ? undefined : SETTLED_COUNTS.get(source, epoch);
  return counts && (counts.get(parseWriterKey(key)?.walPart ?? "") ?? 0);
}

/** The image may have forgotten such a key, so it must not be committed or written off again. */
export function isBelowSettled(source: ConfigSource, key: string): boolean {
  return (parseWriterKey(key)?.count ?? 0) < (findSettledCount(source, key) ?? 0);
}

/** No orphan sweep looks at the key any more. It means nothing below the format that has pages. */
export function isSettled(source: ConfigSource, key: string): boolean {
  return findSettledCount(source, key) === undefined || isBelowSettled(source, key);
}

/** The listed writers of the epoch that can commit nothing any more, and whose last sweep is still to come. */
export function listUnsweptWriters(source: WriterSource, epoch: number): readonly string[] {
  const running = [...source.brokers()].filter(({ brokerEpoch, isFenced }) => brokerEpoch === epoch && !isFenced);
  const isRunning = (walPart: string): boolean => running.some(({ walId }) => toWalPart(walId) === walPart);
  const counts = [...(SETTLED_COUNTS.get(source, epoch) ?? [])];
  return counts.filter(([walPart, count]) => count !== ALL_SETTLED && !isRunning(walPart)).map(([walPart]) => walPart);
}

/** The epochs whose counts wait for a sweep, whether or not they have a note. */
export function listUnsweptEpochs(source: WriterSource): readonly number[] {
  const epochs = Array.from(SETTLED_COUNTS.getTexts(source, RESOURCE).keys(), Number);
  return epochs.filter((epoch) => SETTLED_COUNTS.get(source, epoch)!.size === 0 || listUnsweptWriters(source, epoch).length > 0);
}
