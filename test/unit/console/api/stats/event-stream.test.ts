import { expect, test } from "bun:test";
import { openEventStream, QUEUED_ROUNDS_MAX, ROUND_MS, SKIPPED_ROUNDS_MAX } from "../../../../../src/console/api/stats/event-stream.ts";
import { ManualClock } from "../../../support/manual-clock.ts";

function setUp() {
  const clock = new ManualClock();
  const state = { made: 0, isValid: true, ended: undefined as AbortSignal | undefined };
  const reader = openEventStream({
    clock,
    signal: new AbortController().signal,
    rounds: Number.POSITIVE_INFINITY,
    findEnd: () => (state.isValid ? undefined : ["end", {}]),
    begin(ended) {
      state.ended = ended;
      return async () => [["round", ++state.made]];
    },
  }).getReader();
  const read = async () => Buffer.from((await reader.read()).value ?? []).toString();
  return { clock, state, reader, read };
}

test("nothing is made before the first read or after the reader has gone", async () => {
  const { clock, state, reader, read } = setUp();
  await clock.advance(ROUND_MS);
  expect(state.made).toBe(0);
  expect(await read()).toBe("event: round\ndata: 1\n\n");
  await reader.cancel();
  await clock.advance(ROUND_MS);
  expect([state.made, state.ended?.aborted, clock.timerCount]).toEqual([1, true, 0]);
});

test("a slow reader is told how many rounds it has missed, and one that never reads is dropped", async () => {
  const { clock, state, read } = setUp();
  await read();
  await clock.advance((QUEUED_ROUNDS_MAX + 3) * ROUND_MS);
  expect(state.made).toBe(1 + QUEUED_ROUNDS_MAX);
  for (let round = 0; round < QUEUED_ROUNDS_MAX; round++) await read();
  await clock.advance(ROUND_MS);
  expect(await read()).toStartWith('event: skipped\ndata: {"events":3}\n\nevent: round');
  await clock.advance((QUEUED_ROUNDS_MAX + SKIPPED_ROUNDS_MAX + 1) * ROUND_MS);
  expect(state.ended?.aborted).toBe(true);
});

test("when the login has ended, not even a queued round is sent", async () => {
  const { clock, state, read } = setUp();
  await read();
  await clock.advance(ROUND_MS);
  state.isValid = false;
  expect([await read(), await read()]).toEqual(["event: end\ndata: {}\n\n", ""]);
});
