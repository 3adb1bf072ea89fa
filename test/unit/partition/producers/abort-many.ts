/**
 * Makes many aborted transactions. As a program, it prints the heap's growth for each entry as JSON. That needs a process of its own, which
 * has no garbage of other tests.
 */

import { type AbortedTransaction, AbortedTransactions, PAGE_ENTRIES } from "../../../../src/partition/producers/aborted-transactions.ts";
import { measureHeap } from "../../support/measure-heap.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

export interface Shape {
  readonly producers: number;
  /** The first offset and the lowest producer id. */
  readonly base: number;
  /** The most offsets between two batches. */
  readonly stride: number;
  /** Whether one transaction begins first, and is aborted last. */
  readonly hasLongOne?: boolean;
}

/** Producers whose transactions overlap. A third of them commit. */
export function* abortMany(count: number, { producers, base, stride, hasLongOne = false }: Shape, seed = 1): Generator<AbortedTransaction> {
  const random = new SeededRandom(seed);
  const open = new Map<number, number>(hasLongOne ? [[base + producers, base]] : []);
  let offset = base;
  for (let left = count; left > 0;) {
    offset += 1 + random.nextInt(stride);
    const producerId = base + (hasLongOne && left === 1 ? producers : random.nextInt(producers));
    const firstOffset = open.get(producerId);
    if (firstOffset === undefined) open.set(producerId, offset);
    else if (open.delete(producerId) && (left === 1 || random.nextInt(3) > 0)) {
      left -= 1;
      yield { producerId, firstOffset, lastOffset: offset, lastStableOffset: open.values().next().value ?? offset + 1 };
    }
  }
}

export const USUAL: Shape = { producers: 8, base: 1_000_000, stride: 50 };
export const WIDE: Shape = { producers: 8, base: 2 ** 52, stride: 2 ** 31 - 1, hasLongOne: true };

export interface Measured {
  readonly name: string;
  readonly takenBytes: number;
  readonly reportedBytes: number;
}

/** The lists are kept, so that none is freed during a later measurement. */
const kept: unknown[] = [];

function measure(name: string, partitions: number, count: number, shape: Shape): Measured {
  const entries = [...abortMany(count, shape)];
  const lists = Array.from({ length: partitions }, () => new AbortedTransactions());
  kept.push(entries, lists);
  const emptyBytes = measureHeap();
  for (const list of lists) for (const entry of entries) list.add(entry);
  const takenBytes = measureHeap() - emptyBytes;
  const reportedBytes = lists.reduce((sum, { memoryBytes }) => sum + memoryBytes, 0);
  return { name, takenBytes: takenBytes / (partitions * count), reportedBytes: reportedBytes / (partitions * count) };
}

if (import.meta.main) {
  const measured = [
    measure("partitions with three each", 30_000, 3, USUAL),
    measure("partitions with a page and one entry", 1_000, PAGE_ENTRIES + 1, USUAL),
    measure("one partition", 1, 100_000, USUAL),
    measure("one partition with the widest numbers", 1, 50_000, WIDE),
  ];
  console.log(JSON.stringify(measured));
}
