/** What logs, producers and readers must show after a move. Pure. A record is named `PRODUCER-COUNTER`, and each is sent to every partition. */

/** For each partition: offset -> record, in the order of the offsets. */
export type Log = readonly ReadonlyMap<number, string>[];

/** A record at the place that an acknowledgement has named. */
export interface Placed {
  readonly partition: number;
  readonly offset: number;
  readonly record: string;
}

export interface Comparison {
  readonly lost: number;
  readonly repeated: number;
  readonly reordered: number;
  /** Were never sent. */
  readonly foreign: number;
}

export const NO_DIFFERENCE: Comparison = { lost: 0, repeated: 0, reordered: 0, foreign: 0 };

/** `sent`: how many records each producer has sent. `read`: the records of each partition, in the order in which they were read. */
export function compareRecords(sent: ReadonlyMap<string, number>, read: readonly Iterable<string>[]): Comparison {
  const found = { ...NO_DIFFERENCE };
  const total = sent.values().reduce((sum, count) => sum + count, 0);
  for (const records of read) {
    const seen = new Set<string>();
    const highest = new Map<string, number>();
    for (const record of records) {
      const [, producer = "", counter] = /^(.*)-(\d+)$/.exec(record) ?? [];
      if (!(Number(counter) < (sent.get(producer) ?? 0))) found.foreign++;
      else if (seen.has(record)) found.repeated++;
      else {
        seen.add(record);
        if (Number(counter) < (highest.get(producer) ?? 0)) found.reordered++;
        else highest.set(producer, Number(counter));
      }
    }
    found.lost += total - seen.size;
  }
  return found;
}

export function listDifferences(reader: string, comparison: Comparison): string[] {
  return Object.entries(comparison).flatMap(([kind, count]) => (count === 0 ? [] : [`${reader}: ${count} ${kind} records`]));
}

export function findMisplaced(log: Log, records: readonly Placed[]): Placed[] {
  return records.filter(({ partition, offset, record }) => log[partition]?.get(offset) !== record);
}

export function listPlaced(log: Log): Placed[] {
  return log.flatMap((records, partition) => Array.from(records, ([offset, record]) => ({ partition, offset, record })));
}
