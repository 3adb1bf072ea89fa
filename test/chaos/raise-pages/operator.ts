/** What an operator does with a paged cluster: audits, repairs and deletions. No load runs meanwhile. */
import { existsSync, rmSync } from "node:fs";
import { type PlacedRange, walkPages } from "../../../src/audit/page-walk.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { mustRunTool } from "../../support/tools.ts";
import { weirExecutable } from "../../support/weir-process.ts";
import type { KnownLog } from "./known-log.ts";
import { NODE_IDS, type Stage } from "./stage.ts";
import { HURRIED } from "./upgrade.ts";

const KAFKA_STORAGE_ERROR = 56;

/** Answers all that the command has printed. */
async function expectRun(stage: Stage, command: string, exitCode: number, ...texts: readonly string[]): Promise<string> {
  const result = await stage.runOnBucket(command);
  const output = result.stderr + result.stdout;
  if (result.exitCode === exitCode && texts.every((text) => output.includes(text))) return output.trim();
  throw new Error(
    `weir ${command} should exit with ${exitCode} and print ${texts.join(", ")}. It exited with ${result.exitCode}:\n${output.slice(-3000)}`,
  );
}

const findLine = (output: string, text: string): string => output.split("\n").find((line) => line.includes(text))!;

/** What a killed broker has left is an orphan until its sweep. */
export async function checkAudit(stage: Stage): Promise<void> {
  await askUntil(
    () => stage.runOnBucket("audit --skip-live-bytes"),
    ({ exitCode }) => exitCode === 0,
  );
  stage.say(`audit --scrub: ${(await expectRun(stage, "audit --scrub --rate 1GiB", 0)).split("\n").at(-1)}`);
}

async function listRanges(stage: Stage, { topic, partition }: KnownLog): Promise<readonly PlacedRange[]> {
  const found: PlacedRange[] = [];
  await walkPages(await stage.readCluster(), {
    visit: (placed) => void (placed.log !== undefined && found.push(placed)),
    isWanted: (log) => log.topic.name === topic && log.partition === partition,
  });
  return found;
}

/** The oldest page that lists segment objects, and one of those. */
async function choosePage(stage: Stage, log: KnownLog) {
  const ranges = (await listRanges(stage, log)).toSorted((left, right) => left.range.baseOffset - right.range.baseOffset);
  const members = ranges.filter(({ range, pages }) => pages.length > 0 && range.object.page === undefined);
  if (members.length === 0) throw new Error(`${log.name} has no page`);
  const { key } = members[0]!.pages.at(-1)!;
  const member = stage.random.pick(members.filter(({ pages }) => pages.at(-1)!.key === key)).range;
  return { page: ranges.find(({ range }) => range.object.key === key)!.range, member };
}

export async function repairPages(stage: Stage): Promise<void> {
  // Forks share this page.
  const shared = stage.logsOf("orders")[0]!;
  const { page, member } = await choosePage(stage, shared);
  const { key } = page.object;
  const missing = `missing ${(await stage.readCluster()).clusterId}/${key}`;
  await expectRun(stage, `object inspect ${key}`, 0, member.object.key, "orders-0");
  await expectRun(stage, `object inspect ${member.object.key}`, 0, key, "orders");
  await expectRun(stage, "object repair", 0, "All pages can be read.");
  rmSync(stage.pathOf(key));
  // Brokers have pages and records in their caches.
  await stage.restart(NODE_IDS, weirExecutable, HURRIED);
  for (const offset of [page.baseOffset, page.endOffset - 1]) {
    const { errorCode, nextOffset } = await stage.client.read(shared, offset, 1 << 20, KAFKA_STORAGE_ERROR);
    if (errorCode !== KAFKA_STORAGE_ERROR)
      throw new Error(`offset ${offset} of a lost page: error ${errorCode}, and then offset ${nextOffset}`);
  }
  for (const offset of [page.baseOffset - 1, page.endOffset]) await shared.checkFetch(stage.client, offset, 1 << 20);
  stage.say(
    `a page is removed, and only its offsets answer error 56. audit: ${findLine(await expectRun(stage, "audit", 1, missing), key)}`,
  );
  await expectRun(stage, "object repair --dry-run", 0, key);
  await expectRun(stage, "audit --skip-live-bytes", 1, missing);
  stage.say(`repair: ${(await expectRun(stage, "object repair", 0, "Pages repaired: 1.")).replaceAll("\n", " ")}`);
  stage.say(await stage.checkAll(stage.logs.filter(({ topic }) => topic.startsWith("orders"))));
  await cutLostMember(stage, stage.logsOf("survivor")[0]!);
}

/** No broker has read the log since its start. */
async function cutLostMember(stage: Stage, log: KnownLog): Promise<void> {
  const { page, member } = await choosePage(stage, log);
  for (const { object } of [page, member]) rmSync(stage.pathOf(object.key));
  const lost = `${log.name} offsets ${member.baseOffset} to ${member.endOffset - 1}`;
  await expectRun(stage, "object repair", 2, lost, "--accept-data-loss");
  stage.say(`repair: ${(await expectRun(stage, "object repair --accept-data-loss", 0, lost, "Pages repaired: 1.")).replaceAll("\n", " ")}`);
  log.records = log.records.filter(({ offset }) => offset < member.baseOffset || offset >= member.endOffset);
  const kcat = ["kcat", "-C", "-b", stage.bootstrap, "-t", log.topic, "-o", "beginning", "-e", "-q", "-f", "%o\n"];
  const offsets = await mustRunTool(kcat, { timeoutMs: 60_000 });
  if (offsets !== log.records.map(({ offset }) => `${offset}\n`).join("")) throw new Error(`kcat has read other offsets of ${log.name}`);
  stage.say(`kcat gets past the cut offsets, and reads the other ${log.records.length}`);
}

/** `awaitsCollector`: until the purged objects, and all other garbage of that moment, have left the bucket. */
export async function undeleteAndPurge(stage: Stage, awaitsCollector: boolean): Promise<void> {
  const log = stage.logsOf("spare")[0]!;
  await stage.run("topic delete spare");
  await stage.run("topic undelete spare");
  stage.say(`deleted and undeleted: ${await stage.checkAll([log])}`);
  const paged = (await listRanges(stage, log)).filter(({ range, pages }) => pages.length > 0 || range.object.page !== undefined);
  if (paged.length === 0) throw new Error(`${log.name} has no page`);
  await stage.run("topic delete spare --purge");
  stage.forget("spare");
  if (!awaitsCollector) return;
  const garbage = [...(await stage.readCluster()).log.image.garbage.values()];
  const keys = new Set([...paged.map(({ range }) => range), ...garbage].map(({ object }) => object.key));
  const countLeft = async (): Promise<number> => [...keys].filter((key) => existsSync(stage.pathOf(key))).length;
  await askUntil(countLeft, (count) => count === 0, 240_000);
  stage.say(`purged: its ${paged.length} pages and members have left the bucket, and ${keys.size - paged.length} other dead objects`);
}
