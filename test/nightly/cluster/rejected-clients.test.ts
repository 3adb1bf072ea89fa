// Watches: src/flow/state src/group/group-memory.ts src/api/produce/new-producers.ts test/chaos/client-state/rejected-clients.ts
/** What real clients make of each rejection of new client state. The test prints the table. */
import { expect } from "bun:test";
import { ACTIONS, rejectClients } from "../../chaos/client-state/rejected-clients.ts";
import { canLimitMemory, noLimitedMemory } from "../../support/limited-memory.ts";
import { testIf } from "../../support/tools.ts";

for (const action of ACTIONS)
  testIf(canLimitMemory, noLimitedMemory)(
    `${action}: each library retries or shows the error, skips nothing, and works when there is room`,
    async () => {
      const { outcomes, shown, stored } = await rejectClients(action);
      for (const { library, error, doneAfterMs } of outcomes)
        console.log(`${action}, ${library}: ${doneAfterMs} ms, ${error ?? "retries"}`);
      expect(shown.replace(/\s+/g, " ")).toMatch(/memory for [\w ]+ is full/);
      expect(outcomes.filter(({ hasReadWhileFull }) => hasReadWhileFull)).toEqual([]);
      const producers = action === "produce" || action === "transact" ? outcomes.map(({ library }) => library) : [];
      expect(stored.toSorted()).toEqual(["first", ...producers].sort());
    },
    300_000,
  );
