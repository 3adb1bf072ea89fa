/** Whom a broker asks to write its changes, by how the controller answers pings. */
import { expect, test } from "bun:test";
import type { Answer, Request } from "../../../src/controller/changes.ts";
import { connectToController } from "../../../src/controller/controller-client.ts";
import type { PeerState } from "../../../src/peer/peer-network.ts";
import { ManualClock } from "../support/manual-clock.ts";

const CHANGES: Request = { kind: "changes", nodeId: 1, brokerEpoch: 1, sequence: 1, changes: [] };

/** Slot of the answer: 1 when broker 1 writes the change itself, 2 when the controller does. */
async function submitWith(state: PeerState | undefined, silentClock?: ManualClock): Promise<number> {
  const answerOf = (slot: number): Promise<Answer> => Promise.resolve({ kind: "outcomes", outcomes: [], slot });
  const options = {
    nodeId: 1,
    log: { image: { controllerNodeId: 2, slot: 0 } },
    controller: { submit: () => answerOf(1) },
    clock: silentClock ?? new ManualClock(),
    peers: {
      handle: () => {},
      getState: () => (silentClock === undefined ? state : { ...state, silentMs: silentClock.monotonicMs() }),
      request: () => (silentClock === undefined ? answerOf(2) : new Promise(() => {})),
    },
  };
  const { own: link } = connectToController(options as unknown as Parameters<typeof connectToController>[0]);
  const answer = await link(CHANGES);
  return "slot" in answer ? answer.slot : -1;
}

test("changes go to the controller while it answers, and do not wait for one that is silent or gone", async () => {
  const state: PeerState = { isConnected: true, silentMs: 0, loopDelayMs: 0 };
  expect(await submitWith(state)).toBe(2);
  expect(await submitWith({ ...state, silentMs: 5_000 })).toBe(1);
  expect(await submitWith({ ...state, isConnected: false })).toBe(1);
  expect(await submitWith(undefined)).toBe(1);
});

test("a request that the controller has received is sent again when it has been silent for 1 s", async () => {
  const clock = new ManualClock();
  let slot: number | undefined;
  void submitWith({ isConnected: true, silentMs: 0, loopDelayMs: 0 }, clock).then((answer) => {
    slot = answer;
  });
  await clock.advance(900);
  expect(slot).toBeUndefined();
  await clock.advance(100);
  expect([slot, clock.timerCount]).toEqual([1, 0]);
});
