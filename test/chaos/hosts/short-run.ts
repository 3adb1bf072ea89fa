/** Declares a test that runs one round of a scenario under a light load. */
import { expect } from "bun:test";
import { testIf } from "../../support/tools.ts";
import { hasLoadClients, noLoadClients } from "../cluster/load-clients.ts";
import { type WalKind, whyNoHosts } from "./hosts.ts";
import { runScenario } from "./run.ts";
import { scenarios } from "./scenarios.ts";
import type { RunOptions } from "./stage.ts";

/** It only ends a hang. Beside three other files on two cores, a run with nine brokers takes five minutes. */
const TIMEOUT_MS = 900_000;

const whyNot = whyNoHosts() ?? (hasLoadClients ? undefined : noLoadClients);

/** `lasts`: the seconds of a freeze, a cut or an outage. */
export function testShortRun(name: string, wal: WalKind, lasts = 0, more: Partial<RunOptions> = {}): void {
  const scenario = scenarios[name];
  if (scenario === undefined) throw new Error(`no scenario "${name}"`);
  const run = async (): Promise<void> => {
    const result = await runScenario(name, scenario, {
      ...{ wal, lasts, rounds: 1, seconds: 1, seed: 1, partitions: 18, recordsPerSecond: 500, logs: false },
      settings: { "group.initial.rebalance.delay.ms": "0" },
      say: (line) => console.log(line),
      ...more,
    });
    expect(result.findings).toEqual([]);
    expect(result.rounds).not.toBeEmpty();
    expect(result.acknowledged).toBeGreaterThan(0);
    expect(result.copied).toBeGreaterThan(0);
  };
  testIf(whyNot === undefined, whyNot ?? "")(
    `${wal}${more.relay === undefined ? "" : " through relays"}: ${scenario.about}`,
    run,
    TIMEOUT_MS,
  );
}
