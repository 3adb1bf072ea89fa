/** `planTakeover` does what the table in src/recovery/README.md says, and the rules below that table. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { REGISTRATION_CHANGED } from "../../../src/controller/registration.ts";
import { BROKER_LIVES, STRANGER_WAIT_MS } from "../../../src/recovery/takeover-plan.ts";
import { repositoryRoot } from "../../support/tools.ts";
import { CHOICES, RECOVERING_BROKER, SIDE_NUMBER, SIDE_WAIT_MS, type Situation, SLOTS, TakeoverStage } from "./takeover-stage.ts";

const PAGE = readFileSync(join(repositoryRoot, "src", "recovery", "README.md"), "utf8");
const ROWS = [...PAGE.matchAll(/^\| \d+ \|.*/gm)].map(([line]) => {
  const cells = line.split("|").map((cell): string[] => cell.match(/\w+/g) ?? []);
  const [, , callers = [], locks = [], sides = [], reads = [], evidence = []] = cells;
  return { line, callers, locks, sides, reads, evidence };
});
type Row = (typeof ROWS)[number];

const SITUATIONS = Object.entries(CHOICES).reduce<object[]>(
  (partial, [key, values]) => partial.flatMap((each) => values.map((value) => ({ ...each, [key]: value }))),
  [{}],
) as Situation[];

const isEmpty = ({ side, wal }: Situation): boolean => side !== "none" && wal !== "used";

function covers({ callers, locks, sides }: Row, situation: Situation): boolean {
  const { caller, device, side } = situation;
  const lock = device === "elsewhere" || device === "foreign" ? "unknown" : device;
  const kind = side === "none" ? side : side === "readable" || isEmpty(situation) ? "readable" : "lost";
  return callers.includes(caller) && locks.includes(lock) && sides.includes(kind);
}

/** Returns the code of a rejection, or what `observe` must return. */
function predict({ reads, evidence }: Row, situation: Situation) {
  const { caller, device, side, broker, isRepeat } = situation;
  const hasSide = side !== "none";
  const mayRun = broker !== "signed off" && broker !== "process gone";
  const isAlive = broker === "responds in the log" || (!hasSide && broker === "responds at its address");
  // Without a side, a doubting caller asks the broker before it opens the device. So it may get a response instead of the device's error.
  if (!hasSide && caller === "doubting" && device === "foreign" && isAlive) return BROKER_LIVES;
  if (evidence.includes("alive")) return BROKER_LIVES;
  if (evidence.includes("unreachable")) return !hasSide && device === "foreign" ? "wal-foreign" : "wal-not-reachable";
  const questions = mayRun && !(hasSide && isRepeat) ? evidence.filter((each) => each === "address" || each === "suspicion") : [];
  if (questions.length > 0 && isAlive) return BROKER_LIVES;
  const sources = isEmpty(situation) ? ["none"] : reads;
  const hasVerdict = evidence.includes("verdict");
  const claim = {
    source: sources.includes("side") ? { kind: "side", number: SIDE_NUMBER } : { kind: sources[0] },
    suspicionSlot: questions.length > 0 ? SLOTS.own : hasVerdict && !isRepeat ? SLOTS.verdict : undefined,
    recoveringBroker: hasVerdict ? RECOVERING_BROKER : undefined,
  };
  const waitsForSide = side === "on a lost peer" && !isEmpty(situation);
  const waitedMs = (questions.length > 0 ? STRANGER_WAIT_MS : 0) + (waitsForSide ? SIDE_WAIT_MS : 0);
  return { sources, claim: hasSide ? claim : undefined, isUnlocked: hasSide && !evidence.includes("lock"), questions, waitedMs };
}

async function observe(stage: TakeoverStage): Promise<unknown> {
  const plan = await stage.plan();
  if (typeof plan === "string") return plan;
  const { claim, sources, unlocked } = plan;
  const { questions, clock } = stage;
  const kinds = sources.map((source) => source.claim.kind);
  return { sources: kinds, claim, isUnlocked: unlocked !== undefined, questions, waitedMs: clock.monotonicMs() };
}

test("each situation has exactly one row", () => {
  expect(SITUATIONS.filter((situation) => ROWS.filter((row) => covers(row, situation)).length !== 1)).toEqual([]);
});

test.each(ROWS)("the plan follows the row $line", async (row) => {
  const situations = SITUATIONS.filter((situation) => covers(row, situation));
  expect(situations).not.toBeEmpty();
  for (const situation of situations)
    expect({ situation, plan: await observe(new TakeoverStage(situation)) }).toEqual({ situation, plan: predict(row, situation) });
});

const STOPPED: Situation = { caller: "plain", device: "free", side: "readable", broker: "process gone", wal: "used", isRepeat: false };
/** The third attempt times out after 40 s. */
const ORDERED = { count: 3, recoveringBroker: RECOVERING_BROKER };

test.each([
  { caller: "without the device", situation: { device: "elsewhere" }, attempt: ORDERED, waitedMs: 40_000 },
  { caller: "with the lock", situation: {}, attempt: ORDERED, waitedMs: 10_000 },
  { caller: "with the lock, after the broker's own attempt", situation: {}, attempt: { count: 3 }, waitedMs: 0 },
  { caller: "after an attempt that gave up", situation: {}, attempt: { ...ORDERED, brokerEpoch: 39 }, waitedMs: 0 },
  { caller: "with a verdict", situation: { caller: "sure" }, attempt: ORDERED, waitedMs: 0 },
  { caller: "that repeats its own attempt", situation: { isRepeat: true }, attempt: ORDERED, waitedMs: 0 },
] as const)("a caller $caller waits $waitedMs ms for an earlier attempt that is silent", async ({ situation, attempt, waitedMs }) => {
  const stage = new TakeoverStage({ ...STOPPED, ...situation });
  stage.attempt = attempt;
  expect(await observe(stage)).toMatchObject({ waitedMs });
});

test("the wait for an earlier attempt begins again whenever that attempt writes to the metadata log", async () => {
  const stage = new TakeoverStage(STOPPED);
  stage.attempt = ORDERED;
  stage.clock.onSleep = () => {
    if (stage.clock.monotonicMs() === 9_000) stage.registration = { ...stage.registration, lastSequence: 2 };
  };
  expect(await observe(stage)).toMatchObject({ waitedMs: 19_000 });
});

test.each([{ brokerEpoch: 57 }, { isFenced: true }])("a plan is rejected if the suspected broker's entry gets %j", async (change) => {
  const stage = new TakeoverStage({ ...STOPPED, device: "elsewhere", broker: "silent" });
  stage.clock.onSleep = () => {
    stage.registration = { ...stage.registration, ...change };
  };
  expect(await stage.plan()).toBe(REGISTRATION_CHANGED);
});
