import { expect, test } from "bun:test";
import { TransactionState } from "../../../src/partition/transaction-state.ts";

test("an ended transaction is forgotten when a marker becomes durable after its own was uploaded", () => {
  const state = new TransactionState();
  for (const firstOffset of [0, 10, 20]) {
    state.begin(7, firstOffset);
    state.end(7, firstOffset, firstOffset + 9, false);
  }
  // With an uploaded offset of 0, the lookup itself forgets nothing.
  state.onDurable(20, 0);
  expect(state.findFirstWithoutUploadedMarker(0)).toBe(0);
  state.onDurable(30, 19);
  expect(state.findFirstWithoutUploadedMarker(0)).toBe(10);
  expect(state.findFirstWithoutUploadedMarker(30)).toBe(Number.POSITIVE_INFINITY);
});
