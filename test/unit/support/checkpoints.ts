/** Checkpoints and aborted transactions as plain arrays, which `toEqual` can compare. */
import type { Crc32c } from "../../../src/base/crc32c.ts";
import { joinInSteps } from "../../../src/base/pieced-bytes.ts";
import { finishSteps } from "../../../src/base/work/steps.ts";
import { decodeCheckpoint, encodeCheckpoint, type PartitionCheckpoint } from "../../../src/partition/checkpoint-format.ts";
import type { ProducerSnapshot } from "../../../src/partition/producer-state.ts";
import {
  type AbortedTransaction,
  AbortedTransactions,
  type ReadonlyAborted,
} from "../../../src/partition/producers/aborted-transactions.ts";
import type { CheckpointBytes } from "../../../src/storage/types.ts";

export interface PlainCheckpoint extends Omit<PartitionCheckpoint, "aborted"> {
  readonly aborted: readonly AbortedTransaction[];
}

export function packAborted(transactions: Iterable<AbortedTransaction> = []): AbortedTransactions {
  const aborted = new AbortedTransactions();
  for (const transaction of transactions) aborted.add(transaction);
  return aborted;
}

export function unpackAborted(aborted: ReadonlyAborted): AbortedTransaction[] {
  const all: AbortedTransaction[] = [];
  for (const rows of aborted.readRows()) {
    for (let at = 0; at < rows.length; at += 4)
      all.push({ producerId: rows[at]!, firstOffset: rows[at + 1]!, lastOffset: rows[at + 2]!, lastStableOffset: rows[at + 3]! });
  }
  return all;
}

export const toBytes = (checkpoint: CheckpointBytes): Uint8Array => finishSteps(joinInSteps(checkpoint));

export function encodePlain(checkpoint: PlainCheckpoint, crc32c: Crc32c): Uint8Array {
  return toBytes(encodeCheckpoint({ ...checkpoint, aborted: packAborted(checkpoint.aborted) }, crc32c));
}

export function decodePlain(bytes: CheckpointBytes, crc32c: Crc32c): PlainCheckpoint & { readonly producers: readonly ProducerSnapshot[] } {
  const checkpoint = finishSteps(decodeCheckpoint(toBytes(bytes), crc32c));
  return { ...checkpoint, producers: [...checkpoint.producers], aborted: unpackAborted(checkpoint.aborted) };
}
