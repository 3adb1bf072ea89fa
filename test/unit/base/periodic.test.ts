import { expect, test } from "bun:test";
import { PeriodicTasks } from "../../../src/base/periodic.ts";
import { ManualClock, settle } from "../support/manual-clock.ts";

function setUp() {
  const clock = new ManualClock();
  const bugs: unknown[] = [];
  const runsMs: number[] = [];
  const note = (): void => void runsMs.push(clock.monotonicMs());
  return { clock, bugs, runsMs, note, tasks: new PeriodicTasks({ clock, onBug: (error) => bugs.push(error) }) };
}

test("the pause is read again before each run", async () => {
  const { clock, tasks, runsMs, note } = setUp();
  tasks.every(() => 10 * (runsMs.length + 1), note);
  await clock.advance(99);
  expect(runsMs).toEqual([10, 30, 60]);
});

test("nowAndEvery does not pause before the first run", async () => {
  const { clock, tasks, runsMs, note } = setUp();
  tasks.nowAndEvery(10, note);
  await clock.advance(20);
  expect(runsMs).toEqual([0, 10, 20]);
});

test("a run does not overlap with the next, even if the task is woken or rescheduled", async () => {
  const { clock, tasks, runsMs, note } = setUp();
  const task = tasks.every(10, async () => {
    note();
    task.wake();
    task.reschedule();
    await clock.sleep(25);
  });
  await clock.advance(80);
  expect(runsMs).toEqual([10, 45, 80]);
});

test("an idle task has no timer, and wake does not move a pause that has begun", async () => {
  const { clock, tasks, runsMs, note } = setUp();
  let wanted = 0;
  const task = tasks.every(() => (runsMs.length < wanted ? 10 : undefined), note);
  expect(clock.timerCount).toBe(0);
  wanted = 1;
  task.wake();
  await clock.advance(5);
  task.wake();
  await clock.advance(50);
  expect([runsMs, clock.timerCount]).toEqual([[10], 0]);
});

test("reschedule replaces a pause that has begun", async () => {
  const { clock, tasks, runsMs, note } = setUp();
  const task = tasks.every(10, note);
  await clock.advance(5);
  task.reschedule();
  await clock.advance(15);
  expect(runsMs).toEqual([15]);
});

test("close stops tasks that pause, that run, and that are added later", async () => {
  const { clock, tasks, bugs, runsMs, note } = setUp();
  const slow = Promise.withResolvers<void>();
  const pausing = tasks.every(10, note);
  tasks.nowAndEvery(10, () => slow.promise);
  tasks.nowAndEvery(10, (signal) => clock.sleep(100, signal));
  tasks.close();
  slow.resolve();
  pausing.reschedule();
  tasks.every(10, note);
  tasks.nowAndEvery(10, note);
  await settle();
  expect([tasks.isClosed, clock.timerCount, runsMs, bugs]).toEqual([true, 0, [], []]);
});

test("a bug is reported once and ends only its own task", async () => {
  const { clock, tasks, bugs, runsMs, note } = setUp();
  const [thrown, rejected] = [new Error("thrown"), new Error("rejected")];
  const failed = tasks.every(10, () => {
    throw thrown;
  });
  tasks.every(10, () => Promise.reject(rejected));
  tasks.every(10, note);
  await clock.advance(10);
  failed.wake();
  await clock.advance(10);
  expect(bugs).toEqual([thrown, rejected]);
  expect(runsMs).toEqual([10, 20]);
});

test("a bug in a run that outlasts its group is still reported", async () => {
  const { tasks, bugs } = setUp();
  const slow = Promise.withResolvers<void>();
  const bug = new Error("late");
  tasks.nowAndEvery(10, () => slow.promise);
  tasks.close();
  slow.reject(bug);
  await settle();
  expect(bugs).toEqual([bug]);
});
