import { expect, test } from "bun:test";
import { logRelayObstacles } from "../../../src/cluster/relay-obstacles.ts";
import { RecordingLogger } from "../support/recording-telemetry.ts";

test.each([
  [{ isShared: true, rack: "a" }, []],
  [{ isShared: true, rack: undefined }, ["Set broker.rack"]],
  [{ isShared: false, rack: "a" }, ["cluster.brokers=one"]],
])("%j is logged once when zone.relay is set at run time", ({ isShared, rack }, expected) => {
  const logger = new RecordingLogger();
  const listeners: (() => void)[] = [];
  let relay = "none";
  const metadata = { onChange: (listener: () => void) => listeners.push(listener) };
  logRelayObstacles({ config: { get: () => relay, rack }, metadata, isShared, logger });
  expect(logger.events).toEqual([]);
  relay = "reads";
  for (const listener of [...listeners, ...listeners]) listener();
  expect(logger.events.map(({ message }) => message)).toEqual(expected.map((text) => expect.stringContaining(text)));
});
