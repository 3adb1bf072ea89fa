/** Planted bugs in share groups, which the simulator's clients must notice. */
import type { Mutant } from "../mutant.ts";

const WINDOW = "src/share/window.ts";
const PARTITION = "src/share/share-partition.ts";
const CALM = { scenario: "queues-calm", minutes: 0.4 };
const CRASHES = { scenario: "queues-crashes", minutes: 0.6 };

export const QUEUE_MUTANTS: readonly Mutant[] = [
  {
    name: "share-answered-before-stored",
    harm: "a record whose acknowledgement was answered is delivered again after a crash",
    file: PARTITION,
    find: "const stored = writer.whenStored(change);",
    replace: 'const stored = "stored" as const;',
    ...CRASHES,
  },
  {
    name: "share-holder-unchecked",
    harm: "a member whose lock has expired finishes a record that another member holds",
    file: WINDOW,
    find: '      if (range.lock!.memberId !== memberId) return "other-member";\n',
    replace: "",
    // So that it is met often: the first member must be late while the second still works.
    also: [{ file: "test/sim/workloads/shares/share-member.ts", find: "const STALL_PERCENT = 1.5;", replace: "const STALL_PERCENT = 20;" }],
    scenario: "queues-calm",
    minutes: 1,
  },
  {
    name: "share-limit-one-early",
    harm: "a record is archived before its last delivery",
    file: WINDOW,
    find: "range.deliveryCount < this.#host.rules.deliveryLimit)",
    replace: "range.deliveryCount < this.#host.rules.deliveryLimit - 1)",
    ...CALM,
  },
  {
    name: "share-renewal-ignored",
    harm: "a record whose lock was renewed goes to a second member",
    file: WINDOW,
    find: "{ ...range.lock!, deadlineMs: renewedUntilMs }",
    replace: "{ ...range.lock!, deadlineMs: Math.min(range.lock!.deadlineMs, renewedUntilMs) }",
    ...CALM,
  },
  {
    name: "share-gaps-taken-for-finished",
    harm: "records that were held or deferred at a crash are never delivered",
    file: WINDOW,
    find: "      if (firstOffset > next) this.#unread.push({ firstOffset: next, lastOffset: firstOffset - 1 });\n",
    replace: "",
    ...CRASHES,
  },
  {
    name: "share-aborted-delivered",
    harm: "a read_committed group gets aborted records",
    file: "src/share/batch-reader.ts",
    find: "aborted.producerId === producerId",
    replace: "aborted.producerId === producerId + 1",
    ...CALM,
  },
  {
    name: "share-letter-forgotten-at-load",
    harm: "a record that was rejected just before a crash gets no dead letter",
    file: WINDOW,
    find: "      if (!isFinished(state)) {\n",
    replace: "      if (!isFinished(state) && state !== ARCHIVING) {\n",
    scenario: "queues-storm",
    minutes: 1,
  },
  {
    name: "share-due-early",
    harm: "a record is delivered up to a second before its time",
    file: "src/share/delayed-delivery.ts",
    find: "window.schedule(dueMs || 0, wallMs);",
    replace: "window.schedule((dueMs || 0) - 1_000, wallMs);",
    ...CALM,
  },
];
