// Watches: test/model src/storage/wal/sides src/storage/wal/confirmations.ts src/storage/wal/group-commit-wal.ts src/cluster/lease.ts src/cluster/replicas src/recovery src/broker/wal/wire-fencing.ts src/api/fencing/answer-rules.ts src/partition/hand-over.ts src/controller/takeover-rules.ts src/controller/controller.ts src/controller/evaluate.ts src/controller/broker-metadata.ts src/controller/log-poller.ts src/controller/gc/wal-sweep.ts src/metadata/log
/** Spin checks the models of seals, takeovers, confirmations, the lease and the metadata log's floor (test/model/README.md). */
import { describe, expect, test } from "bun:test";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { readWatches } from "../../../scripts/lib/nightly-tests.ts";
import { type Definitions, hasSpin, type SearchOptions, search } from "../../model/search.ts";
import { repositoryRoot, testIf } from "../../support/tools.ts";

const TIMEOUT_MS = 600_000;
const spinTest = testIf(hasSpin, "spin or gcc is not installed");

/** The rule that must break, and bounds that shorten the search for it. */
type Violation = readonly [rule: string, bounds?: Definitions];

interface Model {
  readonly bugs: Readonly<Record<string, Violation>>;
  readonly goals: Readonly<Record<string, Definitions>>;
  /** Cases in which the code is known to break a rule. If the code closes one, remove it from the model and from its README. */
  readonly gaps?: Readonly<Record<string, Violation>>;
}

const BUCKETS = { SIDE_0: "BUCKET", SIDE_1: "BUCKET" };
const HOLDERS = { SIDE_0: "HOLDER", SIDE_1: "HOLDER" };
const SMALL = { COMMITS: 1, PARTITIONS: 1, EVACUATORS: 1 };
const TWO_SLOTS = { SLOTS: 2 };

const MODELS: Readonly<Record<string, Model>> = {
  takeover: {
    bugs: {
      NO_FENCE_OBJECT: ["noRecordIsLost", SMALL],
      FENCE_SWEPT: ["noRecordIsLost", SMALL],
      SIDE_NOT_COMPARED: ["noRecordIsLost", SMALL],
      NEW_SIDE_NOT_AWAITED: ["noRecordIsLost", SMALL],
      OLD_SIDE_NOT_AWAITED: ["noRecordIsLost", SMALL],
      HOLDER_NOT_SEALED: ["noRecordIsLost", SMALL],
      DEVICE_OF_LIVE_OWNER: ["noRecordIsLost", SMALL],
      PROPOSED_BEFORE_COPY: ["noRecordIsLost", SMALL],
      EARLY_HAND_OVER: ["noRecordIsLost", SMALL],
    },
    goals: {
      RECORDS_RECOVERED: { ...SMALL, ...BUCKETS },
      TAKEOVER_AFTER_SWITCH: SMALL,
      SECOND_ATTEMPT_COMPLETES: { ...SMALL, ...HOLDERS, EVACUATORS: 2 },
    },
  },
  confirmations: {
    bugs: {
      EARLIER_CHECK_COUNTS: ["confirmationIsTrue", HOLDERS],
      EARLIER_COMMIT_COUNTS: ["confirmationIsTrue", HOLDERS],
      NEW_SIDE_NOT_ASKED: ["confirmationIsTrue", HOLDERS],
      SEALED_HOLDER_RESPONDS: ["confirmationIsTrue", HOLDERS],
      OPEN_PUTS_NOT_AWAITED: ["confirmationIsTrue", BUCKETS],
      NEXT_KEY_NOT_READ: ["confirmationIsTrue", BUCKETS],
    },
    goals: { CONFIRMED_BY_CHECK: HOLDERS, CONFIRMED_BY_COMMIT: HOLDERS, PROVED_BY_HOLDER: HOLDERS, PROVED_BY_BUCKET: BUCKETS },
  },
  lease: {
    bugs: {
      COUNTED_FROM_RESPONSE: ["leaseEndsInTime", BUCKETS],
      FAILED_CHECK_RENEWS: ["leaseEndsInTime", BUCKETS],
      UNLISTED_HOLDER_RENEWS: ["leaseEndsInTime", HOLDERS],
      HEADER_NOT_READ: ["leaseEndsInTime", BUCKETS],
      HEADER_READ_FIRST: ["leaseEndsInTime", BUCKETS],
    },
    goals: { RENEWED_BY_CHECK: BUCKETS, RENEWED_BY_HOLDER: HOLDERS, HELD_BESIDE_NEW_LEADER: HOLDERS, EXPIRED_AFTER_RENEWAL: HOLDERS },
    gaps: { CLOCK_STOPS: ["leaseEndsInTime", HOLDERS], FORMER_HOLDER_RENEWS: ["leaseEndsInTime", HOLDERS] },
  },
  floor: {
    bugs: {
      WRITER_SKIPS_FLOOR: ["winnerIsFirst", TWO_SLOTS],
      WRITER_READS_FLOOR_FIRST: ["winnerIsFirst", TWO_SLOTS],
      NONCE_NOT_COMPARED: ["winnerIsFirst", TWO_SLOTS],
      STALE_DRAFT_PROPOSED: ["nothingFollowsTheFence", TWO_SLOTS],
      READER_READS_FLOOR_FIRST: ["readerAppliesTheLog", TWO_SLOTS],
      FULL_WINDOW_TRUSTED: ["readerAppliesTheLog", TWO_SLOTS],
      CONFIRMATION_SKIPS_FLOOR: ["confirmationIsTrue", TWO_SLOTS],
      DELETED_BEFORE_FLOOR: ["winnerIsFirst", TWO_SLOTS],
      FLOOR_OVERWRITTEN: ["winnerIsFirst"],
      HEAD_RENEWS: ["renewalIsTrue", TWO_SLOTS],
      PREVIEW_NOT_COMPARED: ["renewalIsTrue", TWO_SLOTS],
      FLOOR_CHECK_OFF_BY_ONE: ["floorCheckCatchesUp", TWO_SLOTS],
    },
    goals: { FENCE_SLOT_RECREATED: TWO_SLOTS, FALSE_FENCE_LOST: TWO_SLOTS, FENCE_FROM_SNAPSHOT: TWO_SLOTS, LEASE_RENEWED: TWO_SLOTS },
  },
};

function testSearch(title: string, model: string, definitions: Definitions, rule: string | undefined): void {
  const run = async (): Promise<void> => {
    const { brokenRule, trace, states } = await search(model, definitions, { timeoutMs: TIMEOUT_MS });
    expect(brokenRule, trace).toBe(rule);
    if (rule === undefined) console.log(`${model}.pml: ${states} states`);
  };
  spinTest(title, run, TIMEOUT_MS);
}

describe.each(Object.entries(MODELS))("%s.pml", (model, { bugs, goals, gaps = {} }) => {
  testSearch("every state keeps the rules", model, {}, undefined);
  for (const [BUG, [rule, bounds]] of Object.entries(bugs)) testSearch(`the bug ${BUG} breaks ${rule}`, model, { ...bounds, BUG }, rule);
  for (const [GAP, [rule, bounds]] of Object.entries(gaps)) testSearch(`the gap ${GAP} breaks ${rule}`, model, { ...bounds, GAP }, rule);
  for (const [GOAL, bounds] of Object.entries(goals))
    testSearch(`the goal ${GOAL} is reached`, model, { ...bounds, GOAL }, "goalIsNotReached");
});

describe.each<[string, SearchOptions, RegExp]>([
  ["reaches its depth limit", { depth: 10 }, /is incomplete.*max search depth too small/s],
  ["reaches its memory limit", { memoryMb: 1 }, /is incomplete.*MEMLIM/s],
  ["keeps only hashes of its states", { compilerFlags: ["-DBITSTATE"] }, /is incomplete.*Bit statespace/s],
])("a search that %s", (_, options, message) => {
  const run = () => expect(search("takeover", { ...SMALL, ...BUCKETS }, options)).rejects.toThrow(message);
  spinTest("is rejected", run, TIMEOUT_MS);
});

describe("the text of the models", () => {
  const folder = join(repositoryRoot, "test/model");
  const text = readdirSync(folder)
    .filter((name) => name.endsWith(".pml"))
    .map((name) => readFileSync(join(folder, name), "utf8"))
    .join("\n");
  const findAll = (pattern: RegExp): Set<string> => new Set(Array.from(text.matchAll(pattern), (match) => match[1]!));
  const listSearched = (kind: keyof Model) => new Set(Object.values(MODELS).flatMap((model) => Object.keys(model[kind] ?? {})));

  test("has no bug, goal or gap without a search", () => {
    expect({ bugs: listSearched("bugs"), goals: listSearched("goals"), gaps: listSearched("gaps") }).toEqual({
      bugs: findAll(/BUG [=!]= ([A-Z_]+)/g),
      goals: findAll(/reach\(([A-Z_]+)/g),
      gaps: findAll(/GAP [=!]= ([A-Z_]+)/g),
    });
  });

  test("names only source files that exist, and that this test watches", () => {
    const watched = readWatches(repositoryRoot).get("test/nightly/cluster/model.test.ts") ?? [];
    const isWatched = (file: string): boolean => watched.some((path) => file === path || file.startsWith(`${path}/`));
    const files = [...findAll(/(src\/[\w/-]+\.ts)/g)];
    expect(files.filter((file) => !existsSync(join(repositoryRoot, file)) || !isWatched(file))).toEqual([]);
  });
});
