import { expect, test } from "bun:test";
import { fitToRow } from "../../../../../src/client/admin/groups/lag-causes.ts";

const place = { topic: "orders", partition: 0 };
const measured = { ...place, offset: 50, committedAtMs: 1000, lagMs: 700, next: 51, stuckMs: 700, deleted: 0 };

test("a group that has committed since its row was read is not said to have nothing to read", () => {
  const caughtUp = { ...measured, lagMs: 0, next: null, stuckMs: 0 };
  expect(fitToRow(caughtUp, { ...place, offset: 28n, lag: 22n })).toMatchObject({ next: 28, lagMs: 1 });
  expect(fitToRow(measured, { ...place, offset: "28", lag: 22n })).toMatchObject({ next: 28, lagMs: 700, stuckMs: 0 });
});

test("a row without lag has no lag in time from records that have arrived since", () => {
  expect(fitToRow(measured, { ...place, offset: 50n, lag: 0n })).toMatchObject({ next: null, lagMs: 0, stuckMs: 0 });
});

test("a measurement of the row's own offset stays as it is", () => {
  expect(fitToRow(measured, { ...place, offset: 50n, lag: 9n })).toEqual(measured);
});
