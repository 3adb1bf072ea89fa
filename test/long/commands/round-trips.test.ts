/** Work on many partitions, groups or objects shares its requests, and waits for the bucket together. The rows are those of `bench/features.ts`. */
import { afterAll, beforeAll, expect } from "bun:test";
import { ADMIN_ROWS } from "../../bench/features/admin-rows.ts";
import { RECORD_ROWS } from "../../bench/features/record-rows.ts";
import { Stage } from "../../bench/features/stage.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirExecutable, weirMissing } from "../../support/weir-process.ts";

let stage: Stage;

beforeAll(async () => {
  if (hasWeir) stage = await Stage.start(weirExecutable, true);
}, 300_000);
afterAll(() => stage?.[Symbol.asyncDispose]());

// Item by item, each count would be at least the row's size, which is 100 here for the round trips.
const LIMITS = [
  ["weir produce, 10,000 keys", 1, { requests: 99 }],
  ["HTTP request with 1,000 keys", 5, { requests: 20 }],
  ["REST Proxy request with 1,000 keys", 5, { requests: 20 }],
  // A new client and a look-up for each request would make at least 1,500.
  ["REST Proxy with Avro", 1, { requests: 1_000 }],
  ["upsert table", 1, { roundTrips: 70 }],
  ["weir audit --scrub", 1, { roundTrips: 70 }],
  ["weir restore --topic", 1, { roundTrips: 70 }],
] as const;

for (const [name, scale, limits] of LIMITS) {
  testIf(hasWeir, weirMissing)(
    `${name} takes at most ${JSON.stringify(limits)}`,
    async () => {
      const row = [...RECORD_ROWS, ...ADMIN_ROWS].find((each) => each.name.startsWith(name))!;
      const figures = await stage.measure(row, scale);
      for (const [count, limit] of Object.entries(limits)) expect(figures[count as keyof typeof figures]).toBeWithin(1, limit + 1);
    },
    300_000,
  );
}
