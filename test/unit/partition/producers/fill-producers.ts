/**
 * Prints the heap's growth for each producer with five batches. The arguments are the partitions, and the producers in each. That needs a
 * process of its own, because the garbage of other tests could be freed between the two measurements.
 */

import { ProducerState } from "../../../../src/partition/producer-state.ts";
import { measureHeap } from "../../support/measure-heap.ts";

const [partitions, producers] = process.argv.slice(2).map(Number) as [number, number];

function fill(): ProducerState {
  const state = new ProducerState();
  for (let at = 0; at < producers * 5; at++) {
    const sequence = Math.floor(at / producers);
    state.record(at % producers, 0, { firstSequence: sequence, lastSequence: sequence, lastOffset: at, maxTimestampMs: 1.7e12 + at }, 0);
  }
  return state;
}

const before = measureHeap();
const states = Array.from({ length: partitions }, fill);
console.log((measureHeap() - before) / (states.length * producers));
