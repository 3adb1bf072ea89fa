/**
 * The settled count of a broker epoch: its object keys with a lower count are committed or written off, so none of them is an orphan. Only
 * such objects may leave the image for a page (`../pages/README.md`). A count never falls, and goes with the last sweep of its epoch.
 */
import { writerCountOf, writerEpochOf } from "../log/keys.ts";
import { OwnResourceType } from "../own-resources.ts";
import { type ConfigSource, MetadataTable, NUMBER } from "./metadata-table.ts";

/** By broker epoch. */
export const SETTLED_COUNTS = new MetadataTable<number, number>({
  type: OwnResourceType.SETTLED_COUNT,
  resource: () => "",
  name: String,
  codec: NUMBER,
});

/** The image may have forgotten such a key, so it must not be committed or written off again. */
export function isBelowSettled(source: ConfigSource, key: string): boolean {
  return (writerCountOf(key) ?? 0) < (findSettledCount(source, key) ?? 0);
}

/** No orphan sweep looks at the key any more. It means nothing below the format that has pages. */
export function isSettled(source: ConfigSource, key: string): boolean {
  return findSettledCount(source, key) === undefined || isBelowSettled(source, key);
}

function findSettledCount(source: ConfigSource, key: string): number | undefined {
  const epoch = writerEpochOf(key);
  return epoch === undefined ? undefined : SETTLED_COUNTS.get(source, epoch);
}
