// Slow: `npm test` leaves this file to CI.
/**
 * Two shards live through the same random history: one rewrites its log all the time, the other never. Whatever was durable when they die, both logs say the same:
 * read from where they begin, and, what a tool that came too late would do, from their first record.
 */
import { expect, test } from "bun:test";
import { settle } from "../support/manual-clock.ts";
import { SeededRandom } from "../support/seeded-random.ts";
import { pickStep, World } from "./shard-world.ts";

/** More: WEIR_REWRITE_SEEDS. */
const SEEDS = Number(process.env.WEIR_REWRITE_SEEDS ?? 12);
const REWRITE_ABOVE_BYTES = 1_500;

async function run(seed: number): Promise<{ readonly rewrites: number; readonly trimmed: number }> {
  const random = new SeededRandom(seed);
  const rewriting = new World(REWRITE_ABOVE_BYTES);
  const plain = new World(Number.MAX_SAFE_INTEGER);
  for (const { h } of [rewriting, plain]) await h.shard.load();
  let rewrites = 0;
  let trimmed = 0;
  for (let life = 0; life < 3; life++) {
    const steps = 100 + random.nextInt(200);
    for (let number = 0; number < steps; number++) {
      const step = pickStep(random, BigInt(life * 10_000 + number), plain.openProducers);
      for (const world of [rewriting, plain]) {
        await step(world);
        await settle();
      }
    }
    rewrites += rewriting.h.log.starts.length;
    trimmed += rewriting.h.log.log.logStartOffset;
    const { remains } = rewriting.h.log;
    const whole = await plain.h.crash({ ...remains, logStartOffset: 0 });
    await plain.crash();
    await rewriting.crash();
    expect(rewriting.h.dump()).toEqual(plain.h.dump());
    expect(whole.dump()).toEqual(plain.h.dump());
    whole.shard.close();
    // In the next life both begin with the same log: in which order a log names members is nobody's business, but targets are made by it.
    await plain.crash(remains);
  }
  return { rewrites, trimmed };
}

for (let seed = 1; seed <= SEEDS; seed++) {
  test(`a log that is rewritten says what it said, wherever it is cut off: seed ${seed}`, async () => {
    const { rewrites, trimmed } = await run(seed);
    expect(rewrites).toBeGreaterThan(1);
    expect(trimmed).toBeGreaterThan(0);
  }, 1_200_000);
}
