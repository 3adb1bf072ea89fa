/** What a command says while its request waits for the object store. The conditions come from the parts of a broker that make them. */

import { expect, test } from "bun:test";
import { watchStoreWaits } from "../../../../src/cli/remote/store-waits.ts";
import { StallWatch } from "../../../../src/cluster/fitness/stall-watch.ts";
import { StoreWork } from "../../../../src/cluster/fitness/store-work.ts";
import { Bandwidth } from "../../../../src/flow/network/bandwidth.ts";
import type { ObjectStore } from "../../../../src/objectstore/object-store.ts";
import { WatchedStore } from "../../../../src/objectstore/store-watch.ts";
import { type StoreTroubleCode, storeTrouble } from "../../../../src/objectstore/troubles.ts";
import type { Condition } from "../../../../src/protocol/causes/conditions.ts";
import type { VitalFields } from "../../../../src/protocol/stats-report.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { NO_METRICS, RecordingLogger } from "../../support/recording-telemetry.ts";

function open() {
  const clock = new ManualClock();
  const state = { conditions: [{ text: "the broker is draining" }] as Condition[], questions: 0, warnings: [] as string[] };
  const readReports = async () => {
    state.questions += 1;
    const vitals: Partial<VitalFields> = { conditions: { problems: [], warnings: state.conditions } };
    return [[2, { vitals: vitals as VitalFields }] as const];
  };
  return { clock, state, begin: watchStoreWaits(clock, readReports, (text) => state.warnings.push(text)) };
}

/** What a broker reports after `attempts` writes of the metadata log have failed with `code`. */
async function stallLog(code: StoreTroubleCode, attempts = 1): Promise<Condition> {
  const [clock, logger] = [new ManualClock(), new RecordingLogger()];
  const createOnce = (key: string) =>
    Promise.reject(storeTrouble(code, { store: "s3://bucket", operation: "createOnce", key, detail: "403" }));
  const work = new StoreWork({ clock, bandwidth: new Bandwidth(clock) });
  const store = work.watch(new WatchedStore({ createOnce } as unknown as ObjectStore, clock, logger, NO_METRICS));
  const stalls = new StallWatch({ work, sides: undefined, clock, logger, metrics: NO_METRICS });
  for (let count = 0; count < attempts; count++) await store.createOnce("cluster/meta/log/1", new Uint8Array()).catch(() => {});
  for (let second = 0; second < 5; second++) {
    await clock.advance(1_000);
    stalls.check();
  }
  return stalls.describe("log")!;
}

async function warnOf(condition: Condition): Promise<string[]> {
  const { clock, state, begin } = open();
  state.conditions.push(condition);
  begin();
  await clock.advance(2_000);
  return state.warnings;
}

test("a request that is answered soon costs no other request", async () => {
  const { clock, state, begin } = open();
  begin()[Symbol.dispose]();
  await clock.advance(10_000);
  expect(state.questions).toBe(0);
});

test("waiting requests name a full bucket once, as soon as a broker reports it", async () => {
  const { clock, state, begin } = open();
  begin();
  begin();
  await clock.advance(2_000);
  expect(state.warnings).toEqual([]);
  const full = await stallLog("store-full");
  state.conditions.push(full);
  await clock.advance(10_000);
  expect(state.warnings).toEqual([expect.stringContaining(`broker 2 reports: ${full.text}.`)]);
  expect(state.warnings[0]).toContain('"A full bucket"');
});

test("a request that was held back because of a full bucket counts as one that met it", async () => {
  const heldBack = await stallLog("store-full", 20);
  expect(heldBack.text).toContain("not sent");
  expect(await warnOf(heldBack)).toEqual([expect.stringContaining('"A full bucket"')]);
});

test("the cause decides, and not the words", async () => {
  expect(await warnOf({ ...(await stallLog("store-full")), text: "no room" })).toEqual([expect.stringContaining('"A full bucket"')]);
  expect(await warnOf({ ...(await stallLog("store-unavailable")), text: "its queue is full" })).toEqual([
    "still waiting, and broker 2 reports: its queue is full. A change can take effect after this command has ended.",
  ]);
  expect(await warnOf({ text: "the object store is full" })).toEqual([]);
});
