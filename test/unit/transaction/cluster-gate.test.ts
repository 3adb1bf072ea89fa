/** What the owners of a transaction's partitions hear from its coordinator while that one is busy or moves. */
import { expect, test } from "bun:test";
import { Trouble } from "../../../src/base/trouble.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { ClusterGate } from "../../../src/transaction/cluster-gate.ts";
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
