/** What a command says while its request waits for the object store. */
import { expect, test } from "bun:test";
import { watchStoreWaits } from "../../../../src/cli/remote/store-waits.ts";
import { ManualClock } from "../../support/manual-clock.ts";

function open() {
  const clock = new ManualClock();
  const state = { texts: ["the broker is draining"], questions: 0, warnings: [] as string[] };
  const readProblems = async () => {
    state.questions += 1;
    return state.texts.map((text) => ({ broker: 2, text }));
  };
  return { clock, state, begin: watchStoreWaits(clock, readProblems, (text) => state.warnings.push(text)) };
}

test("a request that is answered soon costs no other request", async () => {
  const { clock, state, begin } = open();
  begin()[Symbol.dispose]();
  await clock.advance(10_000);
  expect(state.questions).toBe(0);
});

test("waiting requests name a full bucket once, as soon as a broker reports it", async () => {
  const { clock, state, begin } = open();
  begin();
  begin();
  await clock.advance(2_000);
  expect(state.warnings).toEqual([]);
  state.texts.push("object.store s3://bucket is full: HTTP 403");
  await clock.advance(10_000);
  expect(state.warnings).toEqual([expect.stringMatching(/broker 2 reports: object.store s3:\/\/bucket is full.*"A full bucket"/)]);
});
