/** Planted bugs of the rewriting of coordinators' logs that the simulator's clients must notice. */
import type { Mutant } from "../mutant.ts";

const REWRITE = "src/coordinator/log-rewrite.ts";

export const REWRITE_MUTANTS: readonly Mutant[] = [
  {
    name: "log-cut-before-rewrite",
    scenario: "groups",
    harm: "a coordinator's log begins later before its state is written anew",
    file: REWRITE,
    find: "    const written = await this.#write();",
    replace: "    await this.#moveStart(startOffset, 0);\n    const written = await this.#write();",
  },
  {
    name: "log-cut-in-transaction",
    scenario: "crowded",
    harm: "a coordinator's log is cut off above the offsets of an open transaction",
    file: REWRITE,
    find: "    const startOffset = log.log.lastStableOffset;",
    replace: "    const startOffset = log.log.highWatermark;",
  },
  {
    name: "rewritten-offset-outdates-transaction",
    scenario: "crowded",
    harm: "an offset that was written anew counts as newer than what a transaction is about to commit",
    file: "src/group/offsets/apply-offsets.ts",
    find: "    if (!isRestated) pending.outdate(groupId, at);",
    replace: "    pending.outdate(groupId, at);",
  },
  {
    name: "idle-ids-alone-rewritten",
    scenario: "crowded",
    harm: "transactional ids that are open or ending are left out when their log is written anew",
    file: "src/transaction/transaction-state-records.ts",
    find: " || entry.isBeingWritten",
    replace: ' || entry.isBeingWritten || entry.fields.state === "Ongoing"',
  },
];
