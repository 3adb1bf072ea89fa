/** The rolling upgrade that migrates the cluster, and the paging that follows, under load and with kills. */
import { walkPages } from "../../../src/audit/page-walk.ts";
import { SERVED_FORMAT } from "../../../src/metadata/cluster-format.ts";
import { listUnsweptEpochs } from "../../../src/metadata/maps/settled-counts.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { weirExecutable } from "../../support/weir-process.ts";
import { writeRound } from "./history.ts";
import { NODE_IDS, type Settings, type Stage } from "./stage.ts";

/** Merging, sweeps and the collector do a day's work in seconds. Brokers get them with the upgrade, so that the history is still whole then. */
export const HURRIED: Settings = { "merge.interval.ms": "2000", "sweep.interval.ms": "3000", "replaced.object.retention.ms": "2000" };

const LOAD_PAUSE_MS = 500;
/** So long a kill waits for its broker to write a page. */
const FIRST_PAGE_MS = 60_000;
const NEXT_PAGE_MS = 3000;
/** Of the ranges. The kills are spread over the time in which so many leave the image. */
const SHARE_WITH_KILLS = 0.6;
/** Longer than the intervals of merging and sweeps. */
const REST_MS = 4000;

/** Producers write to all logs and a consumer checks random offsets until `body` ends. */
export async function underLoad(stage: Stage, body: () => Promise<void>): Promise<void> {
  await using consumer = stage.newClient();
  let isOver = false;
  const repeat = async (pauseMs: number, step: () => Promise<unknown>): Promise<void> => {
    for (; !isOver; await Bun.sleep(pauseMs)) await step();
  };
  const consume = (): Promise<unknown> => {
    const log = stage.random.pick(stage.logs);
    return log.checkFetch(consumer, stage.random.pick(log.records).offset, 100_000);
  };
  const end = (): void => {
    isOver = true;
  };
  await Promise.all([body().finally(end), repeat(LOAD_PAUSE_MS, () => writeRound(stage, stage.logs)), repeat(50, consume)]).finally(end);
}

/** Every second kill hits the controller. The first two meet the copying of shared objects. Each later one waits for the image to shrink. */
export async function migrateWithKills(stage: Stage, kills: number): Promise<void> {
  await stage.restart([1], weirExecutable);
  const { image } = (await stage.readCluster()).log;
  const unswept = listUnsweptEpochs(image);
  if (image.formatLevel !== SERVED_FORMAT) throw new Error(`the first upgraded broker has left the cluster at format ${image.formatLevel}`);
  if (unswept.length === 0) throw new Error("all ended epochs were swept before the migration");
  stage.say(`migrated beside two brokers of 0.7.0, with ${unswept.length} unswept epochs`);
  await stage.restart(NODE_IDS.toReversed(), weirExecutable, HURRIED);
  const countRanges = async (): Promise<number> => (await stage.readCluster()).log.image.countRanges();
  const before = await countRanges();
  for (let kill = 0; kill < kills; kill++) {
    const goal = kill < 2 ? Number.POSITIVE_INFINITY : before * (1 - (SHARE_WITH_KILLS * (kill - 1)) / kills);
    for (const endMs = performance.now() + FIRST_PAGE_MS; (await countRanges()) > goal && performance.now() < endMs;) await Bun.sleep(100);
    const controller = await stage.findController();
    const candidates = NODE_IDS.filter((nodeId) => (nodeId === controller) === (kill % 2 === 0));
    const paging = await waitForPage(stage, candidates, kill === 0 ? FIRST_PAGE_MS : NEXT_PAGE_MS);
    const victim = paging ?? stage.random.pick(candidates);
    await stage.get(victim).kill();
    const ranges = await countRanges();
    const who = `${victim === controller ? "the controller" : "an owner"}${paging === undefined ? "" : " that was paging out"}`;
    stage.say(`killed ${who}, at ${ranges} ranges`);
    await stage.start(victim, weirExecutable, HURRIED);
  }
}

/** Answers the first of these brokers that writes a page. */
async function waitForPage(stage: Stage, nodeIds: readonly number[], timeoutMs: number): Promise<number | undefined> {
  const read = () => Promise.all(nodeIds.map((nodeId) => stage.get(nodeId).readMetric("weir_pages_written_total")));
  const before = await read();
  for (const endMs = performance.now() + timeoutMs; performance.now() < endMs; await Bun.sleep(100)) {
    const at = (await read()).findIndex((count, index) => count !== before[index]);
    if (at >= 0) return nodeIds[at];
  }
  return undefined;
}

/** Until `topics` have pages, the ended epochs are swept, and the image rests. */
export async function waitUntilPaged(stage: Stage, topics: readonly string[]): Promise<void> {
  let [last, changedMs] = ["", 0];
  const look = async () => {
    const { image } = (await stage.readCluster()).log;
    const hasPage = (topic: string): boolean =>
      [...image.getPartitionState(image.getTopic(topic)!.topicId, 0)!.ranges].some(({ object }) => object.page !== undefined);
    const size = `${image.countRanges()} ranges, ${[...image.objects()].length} objects`;
    if (size !== last) [last, changedMs] = [size, performance.now()];
    const waitsFor = [...topics.filter((topic) => !hasPage(topic)), ...listUnsweptEpochs(image)];
    return { size, waitsFor, isResting: performance.now() - changedMs >= REST_MS };
  };
  await askUntil(look, ({ waitsFor, isResting }) => waitsFor.length === 0 && isResting, 300_000);
}

/** Answers the number of objects that pages list for each topic. */
export async function countMembers(stage: Stage): Promise<Record<string, number>> {
  const counts = Object.fromEntries(stage.logs.map(({ topic }) => [topic, 0]));
  const lost = await walkPages(await stage.readCluster(), {
    visit({ log, pages }) {
      if (log !== undefined && pages.length > 0) counts[log.topic.name] = (counts[log.topic.name] ?? 0) + 1;
    },
  });
  if (lost.length > 0) throw new Error(`page ${lost[0]!.range.object.key} is lost`);
  return counts;
}
