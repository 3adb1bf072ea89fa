// Watches: src/flow/state src/group/group-memory.ts src/api/group-answers.ts src/api/produce/new-producers.ts test/chaos/client-state/rejected-clients.ts
/** What real clients make of each rejection of client state. The test prints the table. */
import { expect } from "bun:test";
import { REJECTIONS, rejectClients } from "../../chaos/client-state/rejected-clients.ts";
import { canLimitMemory, noLimitedMemory } from "../../support/limited-memory.ts";
import { testIf } from "../../support/tools.ts";

for (const [what, rejection] of Object.entries(REJECTIONS))
  testIf(canLimitMemory, noLimitedMemory)(
    `${what}: each client waits, skips nothing, and works when there is room`,
    async () => {
      const { outcomes, shown, stored } = await rejectClients(rejection);
      for (const { name, error, doneAfterMs } of outcomes) console.log(`${what}, ${name}: ${doneAfterMs} ms, ${error ?? "retries"}`);
      expect(shown.replace(/\s+/g, " ")).toMatch(/memory for [\w ]+ is full/);
      expect(outcomes.filter(({ doneAfterMs = -1 }) => doneAfterMs < 0)).toEqual([]);
      const isProducer = rejection.action === "produce" || rejection.action === "transact";
      expect(stored.toSorted()).toEqual(["first", ...(isProducer ? outcomes.map(({ name }) => name) : [])].sort());
      if (!isProducer) expect(outcomes.filter(({ firstRead }) => firstRead !== "first")).toEqual([]);
      // A consumer of an existing group may read before its commit has to wait.
      if (rejection.growth === undefined || rejection.action !== "assign")
        expect(outcomes.filter(({ hasReadWhileFull }) => hasReadWhileFull)).toEqual([]);
    },
    300_000,
  );
