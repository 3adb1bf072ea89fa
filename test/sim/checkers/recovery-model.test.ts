/** The model of the recovery scenarios allows the announced loss, and notices each loss beside it. */
import { expect, test } from "bun:test";
import { SKIPPED_OFFSETS } from "../../../src/partition/offset-gap.ts";
import { Scheduler } from "../world/scheduler.ts";
import { History } from "./history.ts";
import { RecoveryLog, RecoveryModel, type SentRecord } from "./recovery-model.ts";

const PRODUCER_ID = 7;

class Story {
  readonly history = new History(new Scheduler(1));
  readonly model = new RecoveryModel(this.history);
  readonly log: RecoveryLog;

  constructor(isCompacted = false) {
    this.log = new RecoveryLog("t", 0, isCompacted, this.model);
  }

  /** All records have the same key. */
  write(offset: number, transaction?: "committed" | "aborted"): SentRecord {
    const write = this.model.beginWrite(transaction === undefined ? null : "id", PRODUCER_ID);
    write.isCommitted = transaction !== "aborted";
    if (transaction === "committed") write.commitSentMs = 0;
    const record = this.model.send(this.log, write, 0);
    this.log.place(record, offset, "was acknowledged at");
    return record;
  }

  lose(from: number, { name = this.log.name, named = [] as readonly number[] } = {}): void {
    this.model.announce(name, { from, lostMs: 0, doubtfulProducerIds: new Set(named) });
  }

  /** A read_committed reader of the whole log gets these offsets. Answers the anomalies so far. */
  read(...offsets: readonly number[]): readonly string[] {
    this.log.pass(0, Number.POSITIVE_INFINITY, new Set(offsets), true);
    this.log.checkAbsent(new Map(offsets.map((offset) => [0, offset])));
    return this.history.findings.splice(0).map(({ anomaly }) => anomaly);
  }
}

test("only the announced tail of the announced partition may be missing", () => {
  const story = new Story();
  for (const offset of [0, 1, 2]) story.write(offset);
  story.lose(0, { name: "t-1" });
  expect(story.read(0, 1)).toEqual(["lost-write"]);
  story.lose(2);
  expect(story.read(0, 1)).toEqual([]);
  expect(story.read(0)).toEqual(["lost-write"]);
  story.write(2 + SKIPPED_OFFSETS);
  expect(story.read(0, 1)).toEqual(["lost-write"]);
});

test("no offset of a lost tail is assigned again, but a lost batch may be retried behind the gap", () => {
  const story = new Story();
  const [kept, lost] = [story.write(0), story.write(2)];
  story.lose(1);
  story.write(2);
  story.write(1);
  expect(story.read(0, 1)).toEqual(["inconsistent-offsets", "inconsistent-offsets"]);
  const behind = 1 + SKIPPED_OFFSETS;
  story.log.place(lost, behind, "was read at");
  expect(story.read(0, 1, behind)).toEqual([]);
  story.log.place(kept, behind + 1, "was read at");
  expect(story.read(0, 1, behind, behind + 1)).toEqual(["duplicate"]);
});

test("no loss excuses an aborted record that is visible", () => {
  const story = new Story();
  const record = story.write(0, "aborted");
  story.lose(1, { named: [PRODUCER_ID] });
  story.log.seeCommitted(record, 0);
  expect(story.read(0)).toEqual(["aborted-read"]);
});

test("a committed transaction may be aborted only if its marker was lost and the command has named it", () => {
  const story = new Story();
  story.write(0, "committed");
  story.lose(2);
  expect(story.read()).toEqual(["lost-write"]);
  story.lose(2, { named: [PRODUCER_ID] });
  expect(story.read()).toEqual([]);
  story.log.seeMarker(PRODUCER_ID, 1);
  expect(story.read()).toEqual(["lost-write"]);
});

test("a commit that is requested after the loss may be in doubt only with a shared epoch, and not after the abort", () => {
  const story = new Story();
  const { write } = story.write(0, "committed");
  story.model.announce(story.log.name, { from: 1, lostMs: -2, doubtfulProducerIds: new Set([PRODUCER_ID]) });
  write.commitSentMs = -1;
  expect(story.read()).toEqual(["lost-write"]);
  write.sharesEpoch = true;
  expect(story.read()).toEqual([]);
  write.commitSentMs = 1;
  expect(story.read()).toEqual(["lost-write"]);
});

test("a lost record supersedes nothing in a compacted log", () => {
  const story = new Story(true);
  story.write(0);
  story.write(1);
  expect(story.read(1)).toEqual([]);
  story.lose(1);
  expect(story.read()).toEqual(["lost-write"]);
});
