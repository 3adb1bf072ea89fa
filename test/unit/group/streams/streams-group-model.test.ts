// Slow: `npm test` leaves this file to CI.
/** Random lives of a streams group, judged by what its members run. */
import { expect, test } from "bun:test";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { internal, StreamsWorld, type Thread, topologyOf } from "./streams-world.ts";

const TOPOLOGY = topologyOf({ sourceTopics: ["t"], stateChangelogTopics: [internal("log")] }, { sourceTopics: ["u"] });
const TASKS = 7;
const PROCESSES = ["a", "b", "c"];

function findConflict(threads: readonly Thread[]): string | undefined {
  const claims = threads.flatMap(({ active, standby, joining }) => [
    ...active.map((task) => `${task} is active`),
    ...[...active, ...standby].map((task) => `${task} is in process ${joining.processId}`),
  ]);
  return claims.find((claim, index) => claims.indexOf(claim) !== index);
}

async function live(seed: number): Promise<void> {
  const random = new SeededRandom(seed);
  const world = await StreamsWorld.start({ "group.streams.num.standby.replicas": "1" });
  world.api.metadata.addTopic("u", 3);
  let serial = 0;
  const start = (slot: number, processId: string) =>
    world.member(`m${serial++}`, { topology: TOPOLOGY, processId, instanceId: slot % 2 === 0 ? `static-${slot}` : null });
  const threads = Array.from({ length: 6 }, (_, slot) => start(slot, PROCESSES[slot % 3]!));
  for (let step = 0; step < 150; step++) {
    const slot = random.nextInt(threads.length);
    const thread = threads[slot]!;
    const roll = random.nextInt(100);
    if (roll < 55) {
      const { errorCode } = await thread.beat();
      if (errorCode === ErrorCodes.FENCED_MEMBER_EPOCH) thread.reset();
      else expect([seed, errorCode]).toEqual([seed, 0]);
    } else if (roll < 80) thread.release();
    else if (roll < 88) await thread.send();
    else if (roll < 95) {
      await thread.leave(slot % 2 === 0 && random.chance(70) ? -2 : -1);
      threads[slot] = start(slot, random.pick(PROCESSES));
    } else if (roll < 97) world.configure({ "streams.num.standby.replicas": `${random.nextInt(3)}` });
    else {
      const before = await world.describe();
      await world.restart();
      expect(await world.describe()).toEqual(before);
    }
    expect([seed, step, findConflict(threads)]).toEqual([seed, step, undefined]);
  }
  world.configure({ "streams.num.standby.replicas": "1" });
  for (const thread of threads) if ((await thread.beat()).errorCode !== 0) thread.reset();
  await world.settle(...threads);
  const hasOneProcess = new Set(threads.map(({ joining }) => joining.processId)).size === 1;
  const count = (role: "active" | "standby") => threads.flatMap((thread) => thread[role]).length;
  expect([seed, count("active"), count("standby"), findConflict(threads)]).toEqual([seed, TASKS, hasOneProcess ? 0 : 4, undefined]);
}

test("a task has one active owner and one thread in a process, over lost answers, returning static members and loads", async () => {
  for (let seed = 1; seed <= Number(process.env.WEIR_STREAMS_SEEDS ?? 25); seed++) await live(seed);
}, 300_000);
