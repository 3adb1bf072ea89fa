import { expect, test } from "bun:test";
import type { BrokerEnd } from "../../../../src/machine/supervisor.ts";
import { BrokerStates, renderStateLine } from "../../../../src/machine/systemd/broker-states.ts";
import { ManualClock, settle } from "../../support/manual-clock.ts";
import { RecordingLogger } from "../../support/recording-telemetry.ts";

const SERVING = renderStateLine({ phase: "serving", status: "serving" });

function supervise(watchdogMs: number | undefined) {
  const [clock, killed] = [new ManualClock(), [] as number[]];
  const states = new BrokerStates([1, 2], { clock, logger: new RecordingLogger(), watchdogMs, nameBroker: (nodeId) => nodeId });
  const start = (nodeId: number) => {
    const ended = Promise.withResolvers<BrokerEnd>();
    const end = (): Promise<void> => {
      ended.resolve({ exitCode: 1, signal: undefined, lastWords: "" });
      return settle();
    };
    const broker = { end, say: (_line: string) => false };
    states.watch(nodeId, (takeLine) => {
      broker.say = takeLine;
      return { processId: nodeId, ended: ended.promise, kill: () => void killed.push(nodeId) };
    });
    return broker;
  };
  return { clock, killed, states, start, first: start(1), second: start(2) };
}

test("the start is over when all brokers serve, and stays over", async () => {
  const { states, first, second, start } = supervise(undefined);
  expect([first.say(SERVING), first.say("weir: warning: other lines pass")]).toEqual([true, false]);
  expect(states.getState()).toEqual({ phase: "starting", status: "broker 1: serving; broker 2: starting" });
  second.say(SERVING);
  expect(states.getState()).toEqual({ phase: "serving", status: "brokers 1, 2: serving" });
  await Promise.all([first.end(), second.end()]);
  start(1);
  expect(states.getState()).toEqual({ phase: "serving", status: "broker 1: starting; broker 2: not running" });
});

test("a broker that keeps failing does not hold up the start of one that serves", async () => {
  const { states, first, second, start } = supervise(undefined);
  await second.end();
  start(2);
  expect(states.getState().phase).toBe("starting");
  first.say(SERVING);
  expect(states.getState().phase).toBe("serving");
});

test.each<[number | undefined, number[]]>([
  [60_000, [2]],
  [undefined, []],
])("with a watchdog of %p ms, the silent brokers %p are killed, and never one that reports late", async (watchdogMs, expected) => {
  const { clock, killed, first } = supervise(watchdogMs);
  for (let round = 0; round < 5; round++) {
    await clock.advance(59_000);
    first.say(SERVING);
  }
  expect(killed).toEqual(expected);
});
