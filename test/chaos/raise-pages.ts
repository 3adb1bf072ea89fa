/**
 * A large cluster of format 10 is migrated by a rolling upgrade under load, and gets its pages under kills. Every record must still be there,
 * and the image must shrink. A paged topic is undeleted and purged, and pages are lost and repaired. The first finding ends the run with exit
 * code 1. It needs kcat. Release 0.7.0 fills the cluster, because it is the last one that writes at format 10.
 *
 *     bun test/chaos/raise-pages.ts [--ranges 20000] [--kills 8] [--seed 1] [--no-collector] [--keep]
 *
 * --no-collector  do not wait until dead objects are deleted, which takes two minutes
 * --keep          leave the folder, with the brokers' logs
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { findReleaseExecutable } from "../support/release-source.ts";
import { RELEASES } from "../support/releases.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { writeHistory } from "./raise-pages/history.ts";
import type { KnownLog } from "./raise-pages/known-log.ts";
import { checkAudit, repairPages, undeleteAndPurge } from "./raise-pages/operator.ts";
import { NODE_IDS, Stage } from "./raise-pages/stage.ts";
import { countMembers, migrateWithKills, underLoad, waitUntilPaged } from "./raise-pages/upgrade.ts";

const LOOK_UPS = 20;

const { values } = parseArgs({
  options: {
    ranges: { type: "string", default: "20000" },
    kills: { type: "string", default: "8" },
    seed: { type: "string", default: "1" },
    "no-collector": { type: "boolean", default: false },
    keep: { type: "boolean", default: false },
  },
});

async function migrate(stage: Stage): Promise<void> {
  const writer = await findReleaseExecutable(RELEASES.find(({ version }) => version === "0.7.0")!);
  await stage.makeCluster(10);
  await writeHistory(stage, writer, Number(values.ranges));
  const times = new Map<KnownLog, ReadonlyMap<number, number>>();
  for (const log of stage.logs) times.set(log, await log.lookUpTimes(stage.client, LOOK_UPS));
  const countRanges = async (): Promise<number> => (await stage.get(1).readMetric("weir_metadata_ranges"))!;
  const before = await countRanges();
  await underLoad(stage, async () => {
    await migrateWithKills(stage, Number(values.kills));
    const trimmed = stage.logsOf("trimmed")[0]!;
    await trimmed.deleteBelow(stage.client, Math.floor(trimmed.endOffset / 2));
  });
  await waitUntilPaged(stage, ["orders", "survivor", "spare", "payments"]);
  const after = await countRanges();
  const members = await countMembers(stage);
  stage.say(`weir_metadata_ranges: ${before} before, ${after} after. Objects in pages: ${JSON.stringify(members)}`);
  if (!(after < before)) throw new Error("pages have not made the image smaller");
  await undeleteAndPurge(stage, !values["no-collector"]);
  stage.say(await stage.checkAll());
  for (const log of stage.logs) await log.checkTimes(stage.client, times.get(log)!);
  stage.say(`${stage.logs.reduce((sum, log) => sum + times.get(log)!.size, 0)} look-ups by time agree`);
  await checkAudit(stage);
}

async function repair(stage: Stage): Promise<void> {
  await repairPages(stage);
  stage.say(await stage.checkAll());
  await checkAudit(stage);
}

const folder = new TemporaryFolder("raise-pages");
const stage = new Stage(folder.path, Number(values.seed));
try {
  await migrate(stage);
  await repair(stage);
  const ended = NODE_IDS.find((nodeId) => stage.get(nodeId).hasExited);
  if (ended !== undefined) throw new Error(`broker ${ended} has ended:\n${stage.get(ended).logTail()}`);
  stage.say("no finding");
} catch (error) {
  console.error(error);
  process.exitCode = 1;
}
await stage[Symbol.asyncDispose]();
if (values.keep) {
  writeFileSync(join(folder.path, "brokers.log"), stage.output);
  console.log(`kept ${folder.path}`);
} else folder[Symbol.dispose]();
process.exit();
