/** What the owners of a transaction's partitions hear from its coordinator while that one is busy or moves. */
import { expect, test } from "bun:test";
import { Trouble } from "../../../src/base/trouble.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { ClusterGate } from "../../../src/transaction/cluster-gate.ts";
import { HELD_MAX } from "../../../src/transaction/hold-limit.ts";
import { init, rounds, start } from "../support/transaction-world.ts";

const { NONE, NOT_COORDINATOR, COORDINATOR_LOAD_IN_PROGRESS } = ErrorCodes;

async function makeWorld() {
  const h = start();
  const { topicId } = h.metadata.addTopic("t", 3);
  const who = await init(h);
  const add = (partition: number) =>
    ({ transactionalId: "x", ...who, partitions: [{ topicName: "t", topicId, partition }], mode: "add" }) as const;
  /** The gate of another broker. */
  const askRemote = (answer: () => number) => {
    const peers = { handle: () => {}, request: async () => [answer()] } as never;
    const { transactions: local } = h.services;
    return new ClusterGate({ local, metadata: h.metadata, partitions: h.partitions, peers, nodeId: 2, clock: h.clock }).verify(add(0));
  };
  const pass = async (totalMs: number): Promise<void> => {
    for (let passedMs = 0; passedMs <= totalMs; passedMs += 20) {
      await rounds(1);
      await h.clock.advance(20);
    }
  };
  return { h, add, askRemote, pass };
}

test("owners that add their partitions at the same moment are all admitted", async () => {
  const { h, add } = await makeWorld();
  h.storage.isDurableAtOnce = false;
  const answers = Promise.all([0, 1, 2].map((partition) => h.services.transactions.verify(add(partition))));
  for (let write = 0; write < 3; write++) {
    await rounds(3);
    h.storage.release();
  }
  expect(await answers).toEqual([[NONE], [NONE], [NONE]]);
  expect(await h.services.transactions.describe("x")).toMatchObject({ partitions: [0, 1, 2].map((partition) => ({ partition })) });
});

test("a coordinator that moves is asked again, for three seconds at most", async () => {
  const { askRemote, pass } = await makeWorld();
  const codes: number[] = [NOT_COORDINATOR, COORDINATOR_LOAD_IN_PROGRESS, NONE];
  const answers = Promise.all([askRemote(() => codes.shift()!), askRemote(() => COORDINATOR_LOAD_IN_PROGRESS)]);
  await pass(3_000);
  expect(await answers).toEqual([[NONE], [COORDINATOR_LOAD_IN_PROGRESS]]);
});

test("a coordinator that cannot be reached is not waited for", async () => {
  const { askRemote } = await makeWorld();
  const fail = (): never => {
    throw new Trouble({ code: "peer-unreachable", message: "it is silent", retryable: true });
  };
  expect(await askRemote(fail)).toEqual([NOT_COORDINATOR]);
});

test("1,000 producers ask a coordinator that loads about once a second each", async () => {
  const { h, add, pass } = await makeWorld();
  let askedCount = 0;
  const request = async () => {
    askedCount++;
    return [COORDINATOR_LOAD_IN_PROGRESS];
  };
  const peers = { handle: () => {}, getState: () => undefined, request } as never;
  const gate = new ClusterGate({
    local: h.services.transactions,
    metadata: h.metadata,
    partitions: h.partitions,
    peers,
    nodeId: 2,
    clock: h.clock,
  });
  for (let producer = 0; producer < 1_000; producer++) void gate.verify(add(0));
  await pass(2_000);
  expect(askedCount).toBeWithin(2_000, 4_000);
});

test.each(["to", "from"])(`at most ${HELD_MAX} verifications %s a broker may be held, and the others are served`, async (direction) => {
  const { h, add } = await makeWorld();
  const release = Promise.withResolvers<void>();
  const counts = { held: 0, served: 0 };
  const verify = async (_: unknown, mayBeHeld: boolean) => {
    counts[mayBeHeld ? "held" : "served"]++;
    if (mayBeHeld) await release.promise;
    return [NONE];
  };
  const handlers: ((from: number, body: unknown) => Promise<unknown>)[] = [];
  const peers = {
    handle: (_: string, handler: (typeof handlers)[0]) => handlers.push(handler),
    request: (_to: number, _call: string, body: { mayBeHeld: boolean }) => verify(body, body.mayBeHeld),
  } as never;
  const local = { verify, findCoordinator: async () => 1 } as never;
  const gate = new ClusterGate({ local, metadata: h.metadata, partitions: h.partitions, peers, nodeId: 2, clock: h.clock });
  const ask = () => (direction === "to" ? gate.verify(add(0)) : handlers[0]!(1, { ...add(0), mayBeHeld: true }));
  const held = Array.from({ length: HELD_MAX }, ask);
  expect(await ask()).toEqual([NONE]);
  release.resolve();
  await Promise.all(held);
  await ask();
  expect(counts).toEqual({ held: HELD_MAX + 1, served: 1 });
});
