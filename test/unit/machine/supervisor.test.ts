/** Several brokers of one command: restarts and their pauses, mistakes, and how they stop. */
import { expect, test } from "bun:test";
import { Trouble } from "../../../src/base/trouble.ts";
import type { DownBrokers } from "../../../src/machine/down-brokers.ts";
import { type BrokerEnd, Supervisor } from "../../../src/machine/supervisor.ts";
import { ManualClock, settle } from "../support/manual-clock.ts";
import { RecordingLogger } from "../support/recording-telemetry.ts";

const SIGNALS = { SIGTERM: 0, SIGKILL: 0 } as const;

class Command {
  readonly clock = new ManualClock();
  readonly errors: string[] = [];
  /** "start 1", "SIGTERM 2", in their order. */
  readonly events: string[] = [];
  /** Brokers that do not end by SIGTERM. */
  readonly hanging = new Set<number>();
  refusesProcesses = false;
  down: DownBrokers | undefined;
  readonly logger = new RecordingLogger();
  readonly supervisor: Supervisor;
  readonly exitCode: Promise<number>;
  private readonly ends = new Map<number, (end: BrokerEnd) => void>();
  private readonly starts = new Map<number, () => void>();

  constructor(nodeIds: readonly number[], { hasWals = true } = {}) {
    this.supervisor = new Supervisor({
      clock: this.clock,
      random: { nextFloat: () => 1 } as never,
      logger: this.logger,
      nodeIds,
      nameBroker: (nodeId) => nodeId,
      start: (nodeId) => {
        this.events.push(`start ${nodeId}`);
        if (this.refusesProcesses) throw new Trouble({ code: "process-not-started", message: "EAGAIN", retryable: true });
        const ended = Promise.withResolvers<BrokerEnd>();
        this.ends.set(nodeId, ended.resolve);
        const started = Promise.withResolvers<void>();
        this.starts.set(nodeId, started.resolve);
        const kill = (signal: keyof typeof SIGNALS): void => {
          this.events.push(`${signal} ${nodeId}`);
          if (signal === "SIGKILL") this.end(nodeId, undefined, "", signal);
          else if (!this.hanging.has(nodeId)) this.end(nodeId, 0);
        };
        return { processId: 1000 + nodeId, started: started.promise, ended: ended.promise, kill };
      },
      hasWal: () => hasWals,
      onDown: (down) => {
        this.down = down;
      },
      writeError: (line) => void this.errors.push(line),
      describeTrouble: ({ message }) => `weir: ${message}`,
      stopWithinMs: 9000,
    });
    this.exitCode = this.supervisor.run();
  }

  end(nodeId: number, exitCode: number | undefined, lastWords = "", signal?: string, isFinal = false): void {
    this.ends.get(nodeId)?.({ exitCode, signal, lastWords, isFinal });
  }

  async serve(nodeId: number): Promise<void> {
    this.starts.get(nodeId)?.();
    await settle();
  }

  async endAfter(ms: number, nodeId: number): Promise<void> {
    await this.clock.advance(ms);
    this.end(nodeId, undefined, "", "SIGKILL");
    await settle();
  }

  countStarts = (nodeId: number): number => this.events.filter((event) => event === `start ${nodeId}`).length;
}

test("a broker that ends is started again: at once, then after pauses that grow, and at once again when it has served for long", async () => {
  const command = new Command([1, 2]);
  await command.endAfter(1000, 2);
  await command.clock.advance(0);
  expect(command.events).toEqual(["start 1", "start 2", "start 2"]);
  await command.endAfter(10, 2);
  expect(command.countStarts(2)).toBe(2);
  await command.clock.advance(1000);
  expect(command.countStarts(2)).toBe(3);
  await command.endAfter(10, 2);
  await command.clock.advance(1999);
  expect(command.countStarts(2)).toBe(3);
  await command.clock.advance(1);
  expect(command.countStarts(2)).toBe(4);
  await command.endAfter(60_000, 2);
  await command.clock.advance(0);
  expect(command.countStarts(2)).toBe(5);
  expect(command.countStarts(1)).toBe(1);
});

test("a process that the system refuses is tried again, and the other brokers go on", async () => {
  const command = new Command([1, 2]);
  command.refusesProcesses = true;
  await command.endAfter(1000, 2);
  await command.clock.advance(0);
  expect(command.errors).toEqual(["weir: EAGAIN"]);
  command.refusesProcesses = false;
  await command.clock.advance(1000);
  await command.supervisor.stop();
  expect(command.events.slice(2)).toEqual(["start 2", "start 2", "SIGTERM 1", "SIGTERM 2"]);
  expect(await command.exitCode).toBe(0);
});

test("a fenced broker is started again, and says why it ended", async () => {
  const command = new Command([1, 2]);
  command.end(1, 70, "weir: replaced");
  await settle();
  await command.clock.advance(0);
  expect(command.countStarts(1)).toBe(2);
  expect(command.errors).toEqual(["weir: replaced"]);
});

test("all brokers are drained", async () => {
  const command = new Command([1, 2, 3]);
  await command.supervisor.stop();
  expect(await command.exitCode).toBe(0);
  expect(command.events.slice(3)).toEqual(["SIGTERM 1", "SIGTERM 2", "SIGTERM 3"]);
  expect(command.clock.timerCount).toBe(0);
});

test("one that hangs does not delay the others, and is ended at the deadline", async () => {
  const command = new Command([1, 2, 3]);
  command.hanging.add(1);
  const stopped = command.supervisor.stop();
  expect(command.events.slice(3)).toEqual(["SIGTERM 1", "SIGTERM 2", "SIGTERM 3"]);
  await command.clock.advance(8999);
  expect(command.events.slice(6)).toEqual([]);
  await command.clock.advance(1);
  await stopped;
  expect(command.events.slice(6)).toEqual(["SIGKILL 1"]);
  expect(await command.exitCode).toBe(1);
});

test("a broker that waits for its restart does not hold up the end, but has not drained", async () => {
  const command = new Command([1, 2]);
  for (let crash = 0; crash < 2; crash++) await command.endAfter(1, 2);
  await command.clock.advance(0);
  await command.endAfter(1, 2);
  await command.supervisor.stop();
  expect(await command.exitCode).toBe(1);
  expect(command.logger.events.find(({ event }) => event === "supervisor.undrained")?.fields).toEqual({ nodeIds: "2" });
});

test.each([
  ["after a crash", { hasWals: false, hasCrashed: true }, 1],
  ["with a WAL from an earlier run", { hasWals: true, hasCrashed: false }, 1],
  ["before it has ever had a WAL", { hasWals: false, hasCrashed: false }, 0],
])("the exit code if SIGTERM kills a broker that has no handler yet, %s", async (_, { hasWals, hasCrashed }, exitCode) => {
  const command = new Command([1, 2], { hasWals });
  if (hasCrashed) await command.endAfter(1, 2);
  await command.clock.advance(0);
  command.hanging.add(2);
  void command.supervisor.stop();
  command.end(2, undefined, "", "SIGTERM");
  expect(await command.exitCode).toBe(exitCode);
});

test("a broker that fails is reported with its last error by the first one that serves, until it serves itself", async () => {
  const command = new Command([1, 2, 3]);
  await command.serve(3);
  command.end(1, 1, "weir: port 9092 is in use\nweir: warning: unrelated");
  await settle();
  await command.clock.advance(0);
  await command.serve(2);
  expect(command.down).toEqual({ texts: ["broker 1 of this machine does not run: port 9092 is in use"], reporterId: 1002 });
  await command.serve(1);
  expect(command.down).toEqual({ texts: [], reporterId: 1001 });
  await command.endAfter(1, 1);
  expect(command.down).toEqual({ texts: ["broker 1 of this machine does not run: it was killed by SIGKILL"], reporterId: 1002 });
});

test("a broker whose start never ends is reported after a minute", async () => {
  const command = new Command([1, 2]);
  await command.serve(1);
  await command.clock.advance(59_999);
  expect(command.down?.texts).toEqual([]);
  await command.clock.advance(1);
  expect(command.down?.texts).toEqual([expect.stringContaining("broker 2 of this machine has been starting")]);
});

test("a broker with the node id of another machine is not started again, and the others go on", async () => {
  const command = new Command([1, 2]);
  await command.serve(1);
  command.end(2, 1, "weir: taken", undefined, true);
  await settle();
  await command.clock.advance(600_000);
  expect(command.events).toEqual(["start 1", "start 2"]);
  expect(command.down?.texts).toEqual(["broker 2 of this machine does not run, and is not restarted: taken"]);
  await command.supervisor.stop();
  expect(await command.exitCode).toBe(0);
});

test("a mistake in the configuration ends all, and is said once", async () => {
  const command = new Command([1, 2, 3]);
  command.end(2, 2, "weir: wrong bucket (2)");
  command.end(3, 2, "weir: wrong bucket (3)");
  expect(await command.exitCode).toBe(2);
  expect(command.errors).toEqual(["weir: wrong bucket (2)"]);
  expect(command.events.slice(3)).toContain("SIGTERM 1");
});

test("when no broker can start, the command ends as a single one does", async () => {
  const command = new Command([1, 2]);
  command.end(1, 1, "weir: port 9092 is in use");
  await settle();
  expect(command.countStarts(2)).toBe(1);
  command.end(2, 1, "weir: port 9093 is in use");
  expect(await command.exitCode).toBe(1);
  expect(command.errors).toEqual(["weir: port 9092 is in use", "weir: port 9093 is in use"]);
});

test("a mistake at a restart ends nobody else: the configuration can have been changed for a later start", async () => {
  const command = new Command([1, 2]);
  await command.endAfter(1000, 2);
  await command.clock.advance(0);
  command.end(2, 2, "weir: mistyped");
  await settle();
  await command.clock.advance(1000);
  expect(command.events).toEqual(["start 1", "start 2", "start 2", "start 2"]);
  expect(command.errors).toEqual(["weir: mistyped"]);
});
