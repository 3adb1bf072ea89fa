/** Prints the heap's growth for each row of a batch index as JSON. That needs a process of its own, which has no garbage of other tests. */

import { BatchIndex } from "../../../../src/storage/stream/batch-index.ts";
import type { Lsn } from "../../../../src/storage/types.ts";
import { measureHeap } from "../../support/measure-heap.ts";

const [rows, indexes] = [3_000, Array.from({ length: 100 }, () => new BatchIndex())];
const before = measureHeap();
for (const index of indexes) {
  for (let at = 0; at < 8 * rows; at++) {
    index.push(at, at, at, { lsn: at as Lsn, ringBlock: at, offset: 0, length: 1 });
    // It once had more than twice as many rows.
    if (at >= 2.5 * rows) index.trimTo(at + 1 - rows);
  }
}
const rowBytes = (measureHeap() - before) / (indexes.length * rows);
console.log(JSON.stringify({ rowBytes, hasAllRows: indexes.every((index) => index.endSequence - index.headSequence === rows) }));
