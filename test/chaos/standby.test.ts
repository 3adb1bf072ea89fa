/** The process that a broker keeps ready for a takeover: it makes the takeover, is not needed for one, and does not outlive its broker. */
import { describe, expect } from "bun:test";
import { readFileSync } from "node:fs";
import { readProcess } from "../../src/machine/process-place.ts";
import { fetchAll, produceValues } from "../support/raw-client.ts";
import { testIf } from "../support/tools.ts";
import { hasWeir, weirMissing } from "../support/weir-process.ts";
import { BrokerPair, until } from "./broker-pair.ts";

const SURVIVOR = 1;
const VICTIM = 2;
const test = (name: string, run: () => Promise<void>) => testIf(hasWeir, weirMissing)(name, run, 180_000);

function findStandby(pair: BrokerPair, nodeId: number): Promise<number> {
  const { pid } = pair.getBroker(nodeId);
  return until(`broker ${nodeId} has a standby`, async () => {
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim().split(" ").map(Number);
    return children.find((child) => readFileSync(`/proc/${child}/cmdline`, "utf8").includes("--standby"));
  });
}

async function waitEnded(processId: number): Promise<void> {
  await until(`process ${processId} has ended`, async () => "ZX".includes(readProcess(processId)?.state ?? "X") || undefined);
}

/** Of a topic that is newer than the standby. Answers how long the process that took over needed for its start. */
async function takeOver(pair: BrokerPair, before: () => Promise<void>): Promise<number> {
  await pair.createTopicOn(VICTIM, "t");
  expect(await produceValues(await pair.connect(VICTIM), "t", 0, ["in the WAL"])).toEqual({ errorCode: 0, baseOffset: 0 });
  await before();
  await pair.getBroker(VICTIM).kill();
  const survivor = pair.getBroker(SURVIVOR);
  const startMs = await until("the takeover is done", async () => /takeover\.done.*startMs"?[=:](\d+)/.exec(survivor.log())?.[1]);
  const client = await pair.connect(SURVIVOR);
  await until("the partition is served", async () => (await produceValues(client, "t", 0, ["after"])).errorCode === 0 || undefined);
  expect((await fetchAll(client, "t", 0)).map(({ value }) => `${value}`)).toEqual(["in the WAL", "after"]);
  expect(survivor.log()).not.toContain("takeover.failed");
  return Number(startMs);
}

describe("the standby", () => {
  test("takes over, and that of the killed broker ends", async () => {
    await using pair = await BrokerPair.start();
    const standbys = await Promise.all([findStandby(pair, SURVIVOR), findStandby(pair, VICTIM)]);
    const hasCollectorOptions = (pid: number) => /BUN_GC_TIMER_INTERVAL|gcMaxHeapSize/.test(readFileSync(`/proc/${pid}/environ`, "utf8"));
    expect([pair.getBroker(SURVIVOR).pid, standbys[0]].map(hasCollectorOptions)).toEqual([true, false]);
    expect(await takeOver(pair, async () => {})).toBe(0);
    for (const standby of standbys) await waitEnded(standby);
  });

  for (const signal of ["SIGKILL", "SIGSTOP"] as const) {
    test(`is replaced by a new process after ${signal}`, async () => {
      await using pair = await BrokerPair.start();
      const standby = await findStandby(pair, SURVIVOR);
      const harm = async (): Promise<void> => {
        process.kill(standby, signal);
        await until("the signal has arrived", async () => "TZX".includes(readProcess(standby)?.state ?? "X") || undefined);
      };
      expect(await takeOver(pair, harm)).toBeGreaterThan(0);
      await waitEnded(standby);
    });
  }
});
