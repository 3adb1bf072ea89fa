/** Judges what clients saw against what the logs hold. Each check answers its findings. */
import type { Seen, Stored } from "./programs.ts";
import type { ShownLag } from "./region.ts";

const keyOf = ({ partition, offset, number }: Stored): string => `record ${number} at offset ${offset} of partition ${partition}`;

/** The records that the log does not have at their offsets. */
export function findMissing<Each extends Stored>(records: readonly Each[], log: readonly Stored[]): Each[] {
  const keys = new Set(log.map(keyOf));
  return records.filter((record) => !keys.has(keyOf(record)));
}

export function describeSome(records: readonly Stored[], what: string): string[] {
  return records.length === 0 ? [] : [`${records.length} records ${what}, such as ${keyOf(records[0]!)}`];
}

/** Infinity for no records. */
export const findEarliestMs = (records: readonly Seen[]): number =>
  records.reduce((earliest, { atMs }) => Math.min(earliest, atMs), Number.POSITIVE_INFINITY);

export function checkShownLags(lost: readonly Seen[], shown: readonly ShownLag[], where: string): string[] {
  const earliestMs = findEarliestMs(lost);
  const wrong = shown.find(({ atMs, lagMs }) => !(atMs - earliestMs <= lagMs));
  return wrong === undefined ? [] : [`${where} showed ${wrong.lagMs} ms when a lost record was ${wrong.atMs - earliestMs} ms old`];
}

export function checkOnce(log: readonly Stored[]): string[] {
  const numbers = new Set<number>();
  return describeSome(
    log.filter(({ number }) => numbers.size === numbers.add(number).size),
    "are in the log twice",
  );
}
