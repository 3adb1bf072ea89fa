import { expect, test } from "bun:test";
import { getErrorKind } from "../../../src/api/applications/error-kinds.ts";
import { findReasonText } from "../../../src/api/applications/error-notes.ts";
import { PRODUCER_ENTRY_BYTES } from "../../../src/partition/producers/producer-table.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { initProducerIdApi, newInitProducerIdRequest } from "../../../src/protocol/messages/init-producer-id.ts";
import { measureIdleId } from "../../../src/transaction/idle-ids.ts";
import { newTransactionFields, TransactionEntry, type TransactionFields } from "../../../src/transaction/transaction-entry.ts";
import { TransactionalIds } from "../../../src/transaction/transactional-ids.ts";
import { ApiHarness } from "../support/api-harness.ts";
import { makeClientState } from "../support/client-state.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { measureHeap } from "../support/measure-heap.ts";
import { SeededRandom } from "../support/seeded-random.ts";
import { World } from "./shard-world.ts";

const makeBudget = () => makeClientState(new ManualClock()).budgets.transactional_ids;
const describeEntry = (entry: TransactionEntry | undefined) =>
  entry && [entry.transactionalId, entry.fields, entry.owner, entry.beginCount];

function pickFields(random: SeededRandom): TransactionFields {
  const pickLong = (): number => random.pick([-1, 2 ** 53 - 1, random.nextInt(2 ** 31) * 2 ** 20]);
  return {
    ...newTransactionFields(random.nextInt(50), random.pick([1, 60_000, 2 ** 31 - 1]), random.nextInt(1_000)),
    state: random.pick(["Empty", "CompleteCommit", "CompleteAbort", "Ongoing", "PrepareCommit"] as const),
    previousProducerId: pickLong(),
    nextProducerId: random.chance(5) ? 7 : -1,
    producerEpoch: random.pick([-1, 0, 32_767]),
    lastProducerEpoch: random.pick([-1, 5, 32_766]),
    startTimestampMs: pickLong(),
    clientVersion: random.pick([0, 1, 2] as const),
    partitions: new Map(random.chance(5) ? [["t/0", { topic: "t", partition: 0 }]] : []),
  };
}

for (let seed = 1; seed <= 8; seed++) {
  test(`packed ids agree with a map of entries, seed ${seed}`, () => {
    const random = new SeededRandom(seed);
    const budget = makeBudget();
    const ids = new TransactionalIds(budget);
    const model = new Map<string, TransactionEntry>();
    for (let step = 0; step < 2_000; step++) {
      const id = `${random.pick(["", "\ufeff", "zähler-😀-", "x".repeat(300)])}${random.nextInt(seed % 2 === 0 ? 3 : 100)}`;
      const roll = random.nextInt(100);
      if (roll < (step < 1_500 ? 50 : 5)) {
        ids.delete(id);
        const entry = new TransactionEntry(id, pickFields(random), random.nextInt(2_000), random.nextInt(9));
        ids.add(entry);
        model.set(id, entry);
        if (random.chance(80)) ids.pack(entry);
      } else if (roll < 70) {
        ids.delete(id);
        model.delete(id);
      } else if (roll < 98) expect(describeEntry(ids.use(id))).toEqual(describeEntry(model.get(id)));
      else for (const entry of ids.listInUse()) ids.pack(entry);
      expect(describeEntry(ids.get(id))).toEqual(describeEntry(model.get(id)));
      if (step % 100 !== 0) continue;
      const byId = (entries: Iterable<TransactionEntry>) =>
        new Map(Array.from(entries, (each) => [each.transactionalId, describeEntry(each)]));
      const all = [...model.values()];
      expect(byId(ids.list())).toEqual(byId(all));
      expect(byId(ids.list({ producerIds: new Set([3, 4]), updatedUntilMs: 700 }))).toEqual(
        byId(all.filter(({ fields }) => [3, 4].includes(fields.producerId) && fields.lastUpdateTimestampMs <= 700)),
      );
      expect(ids.listInUse()).toEqual(expect.arrayContaining(all.filter(({ fields }) => fields.state === "Ongoing")));
      expect(ids.count("Empty")).toBe(all.filter(({ fields }) => fields.state === "Empty").length);
      expect([ids.size, budget.items]).toEqual([model.size, model.size]);
    }
    for (const id of model.keys()) ids.delete(id);
    expect([budget.bytes, budget.bytesByOwner.some((bytes) => bytes !== 0)]).toEqual([0, false]);
  });
}

test("an idle id takes about the memory that it is charged", () => {
  const rounds = Array.from({ length: 3 }, () => {
    const budget = makeBudget();
    const before = measureHeap();
    const ids = new TransactionalIds(budget);
    for (let index = 0; index < 50_000; index++) {
      const entry = new TransactionEntry(`${index}`.padStart(40, "x"), newTransactionFields(index, 1, 1));
      ids.add(entry);
      ids.pack(entry);
    }
    return { ratio: (measureHeap() - before) / budget.bytes, budget, ids };
  });
  // The median, because the garbage of an earlier test can be freed during a round.
  expect(rounds.map(({ ratio }) => ratio).sort((a, b) => a - b)[1]).toBeWithin(0.8, 1.2);
  for (const { budget, ids } of rounds) expect(budget.bytes / ids.size).toBeLessThan(120);
});

test("all expired ids go in one run, in portions, and a closed shard returns its memory", async () => {
  const world = new World(2 ** 30);
  await world.crash();
  const budget = world.clientState.budgets.transactional_ids;
  for (let index = 0; index < 2_500; index++) world.init(`id-${index}`);
  await world.log.quiet();
  await world.crash();
  expect(budget.items).toBe(2_500);
  await world.clock.advance(3_600_000);
  world.init("id-7");
  await world.log.quiet();
  world.shard.expire();
  await world.log.quiet();
  expect([world.shard.count, budget.bytes]).toEqual([1, measureIdleId("id-7")]);
});

async function start(stateLimits: { transactional_ids?: number; producers?: number }) {
  const api = new ApiHarness({ "transaction.state.log.num.partitions": "2" }, undefined, undefined, undefined, { stateLimits });
  await api.services.transactions.findCoordinator("x");
  const init = async (user: string, transactionalId: string) => {
    api.connection.principal = `User:${user}`;
    return (await api.call(initProducerIdApi, 4, newInitProducerIdRequest({ transactionalId, transactionTimeoutMs: 1_000 })))!;
  };
  return { init, clientState: api.services.clientState };
}

test("at the limit the careless application gets no new id, and keeps its old ones", async () => {
  const { init, clientState } = await start({ transactional_ids: 300 * measureIdleId("id-1000") });
  for (let index = 1_000; index < 2_000; index++) await init("careless", `id-${index}`);
  expect(clientState.budgets.transactional_ids.items).toBeWithin(300, 330);
  expect(await init("careless", "id-2000")).toMatchObject({ errorCode: ErrorCodes.COORDINATOR_LOAD_IN_PROGRESS, throttleTimeMs: 1_000 });
  const part = await init("careless", "id-2001");
  expect([getErrorKind("InitProducerId", { code: part.errorCode, part } as never), findReasonText(part)]).toEqual([
    "client",
    expect.stringContaining("is full"),
  ]);
  expect(await init("careless", "id-1000")).toMatchObject({ errorCode: 0, producerEpoch: 1 });
  expect(await init("neighbour", "own")).toMatchObject({ errorCode: 0, producerEpoch: 0 });
});

test("an application that has used up its producer entries gets no new id, whose markers would add more", async () => {
  const { init, clientState } = await start({ producers: 100 * PRODUCER_ENTRY_BYTES });
  const { producers } = clientState.budgets;
  const owner = clientState.identify({ principal: "User:careless", host: "127.0.0.1" }, "test");
  while (producers.hasRoom(owner, PRODUCER_ENTRY_BYTES)) producers.add(owner, 1, PRODUCER_ENTRY_BYTES);
  expect((await init("careless", "a")).errorCode).toBe(ErrorCodes.COORDINATOR_LOAD_IN_PROGRESS);
  expect((await init("neighbour", "b")).errorCode).toBe(0);
});
