/** A broker with a full event loop says what to set, but only if more brokers would find a core. */
import { expect, test } from "bun:test";
import { IdleCores } from "../../../src/flow/idle-cores.ts";
import { LoopSaturation } from "../../../src/flow/loop-saturation.ts";
import { Saturation } from "../../../src/flow/saturation.ts";
import { RecordingLogger } from "../support/recording-telemetry.ts";

/** `cores` may be used, `used` are used and `idle` are idle. Each is one broker's share. */
const MACHINE = { cores: 16, used: 1.5, idle: 14.5, brokerCount: 1, needsDevices: false, hasBalancer: true };

function saturate(change: Partial<typeof MACHINE> = {}) {
  const { cores, used, idle, hasBalancer, ...options } = { ...MACHINE, ...change };
  let nowMs = 0;
  const clock = { monotonicMs: () => nowMs };
  const processor = { readBusyMs: () => nowMs, readCores: () => cores, readUsedMs: () => used * nowMs, readIdleMs: () => idle * nowMs };
  const logger = new RecordingLogger();
  const parts = { processor, clock, logger, idleCores: new IdleCores({ ...options, processor, clock }) };
  const saturation = hasBalancer
    ? new Saturation({ ...parts, statedCapacity: 100e6, leastCapacity: 0, admission: { waitedMs: { network: 0, volume: 0 } } })
    : new LoopSaturation(parts);
  for (nowMs = 2_000; nowMs < 90_000; nowMs += 2_000) saturation.sample(50e6, { waitsForRoom: false, isStoreFailing: false });
  return { warning: saturation.warning, log: JSON.stringify(logger.events) };
}

const ADVICE = "so set brokers=auto to";

test("the log and the warning name the settings, and the devices if the WAL is on one", () => {
  const { warning, log } = saturate();
  for (const text of [warning, log]) expect(text).toContain(`14 cores are idle, ${ADVICE}`);
  expect(warning).not.toContain("device");
  expect(saturate({ needsDevices: true }).warning).toContain("a device of its own");
  expect(saturate({ brokerCount: 4, cores: 4, idle: 2.5 }).warning).toContain(`10 cores are idle, ${ADVICE}`);
});

test.each<[string, Partial<typeof MACHINE>]>([
  ["other programs use the cores", { idle: 0.5 }],
  ["a quota forbids the idle cores", { cores: 2 }],
  ["the process uses its quota up", { cores: 4, used: 3.8 }],
  ["the loop waits for a core", { used: 0.3 }],
  ["each broker has two cores already", { brokerCount: 8, cores: 2, used: 1, idle: 1 }],
  ["the kernel reports no idle time", { idle: Number.NaN }],
])("there is no advice if %s", (_, change) => {
  expect(saturate(change).warning).toEndWith("counts as 50.0 MB/s");
});

test("a broker without a balancer names no capacity, and warns only if cores are idle", () => {
  const { warning, log } = saturate({ hasBalancer: false });
  expect(warning).toContain(`90 % busy); 14 cores are idle, ${ADVICE}`);
  expect(log).not.toContain("apacity");
  expect(saturate({ hasBalancer: false, idle: 0 }).warning).toBeUndefined();
});
