/**
 * Backups of three brokers under a light load of Java, librdkafka and Kafka Streams.
 *
 *   bun test/chaos/backups.ts [--points 20] [--kills 10] [--seed 1]
 *
 * Each point is restored beside the running original (`backups/checks.ts`). The kills hit a broker during a backup, and the backup command,
 * in turns. At the end the original loses its bucket and its WALs, and the applications continue on a restore. The stores are folders.
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { seededRandom } from "../support/corpus.ts";
import { KafkaConnection } from "../support/kafka-connection.ts";
import { LineProgram } from "../support/line-program.ts";
import { askUntil } from "../support/local-brokers.ts";
import { createTopicRaw } from "../support/raw-client.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { mustRunTool } from "../support/tools.ts";
import { weirExecutable } from "../support/weir-process.ts";
import * as checks from "./backups/checks.ts";
import { Applications, compileClients, PARTITIONS, Readers, TOPICS } from "./backups/clients.ts";
import { PATIENCE_MS, Site } from "./backups/site.ts";

/** Java and librdkafka read two topics, and Streams reads one. */
const GROUP_OFFSETS = 5 * PARTITIONS;

export interface BackupRun {
  readonly points: number;
  /** Fewer than `points`. */
  readonly kills: number;
  readonly seed: number;
}

interface ShownPoint {
  readonly time: string;
  readonly partialTransactions: readonly { readonly transactionalId: string | null }[];
}

class Stage {
  readonly kills = { brokers: 0, commands: 0 };
  readonly #original: Site;
  readonly #readers: Readers;
  readonly #backup: string;
  readonly #random: () => number;
  /** A kill comes within this time. It is halved if a command was faster. */
  #pointMs = 3_000;

  constructor(original: Site, readers: Readers, backup: string, seed: number) {
    this.#original = original;
    this.#readers = readers;
    this.#backup = backup;
    this.#random = seededRandom(seed);
  }

  async addPoint(hasKill: boolean, say: (line: string) => void) {
    const original = this.#original;
    const describe = () => this.#readers.describeGroups(original.bootstrap);
    const groups = await askUntil(describe, ({ size }) => size === GROUP_OFFSETS, PATIENCE_MS);
    const ends = await original.awaitUploads(await this.#readers.readEnds(original.bootstrap));
    const command = [weirExecutable, "backup", "create", this.#backup, "--keep", "30s", ...original.options];
    const killsBroker = hasKill && this.kills.brokers <= this.kills.commands;
    if (hasKill && !killsBroker) await this.#killCommand(command);
    const startMs = Date.now();
    const [created, killed] = await Promise.allSettled([mustRunTool(command), killsBroker && this.#killBroker()]);
    if (killed.status === "rejected") throw killed.reason;
    if (created.status === "rejected") throw created.reason;
    const point = JSON.parse(created.value) as ShownPoint;
    const seconds = Math.round((Date.now() - startMs) / 1000);
    say(`point of ${point.time}: ${seconds} s, kills ${JSON.stringify(this.kills)}, listed ${JSON.stringify(point.partialTransactions)}`);
    return { point, before: { ends, groups } };
  }

  async restore({ point, before }: Awaited<ReturnType<Stage["addPoint"]>>, site: Site): Promise<checks.Restore> {
    await mustRunTool([weirExecutable, "restore", "--from", this.#backup, "--at", point.time, "--accept-data-loss", ...site.options]);
    await site.startAll();
    const content = await this.read(site);
    const listed = point.partialTransactions.map(({ transactionalId }) => transactionalId);
    return { ...content, groups: await this.#readers.describeGroups(site.bootstrap), before, listed };
  }

  async read({ bootstrap }: Site): Promise<checks.Content> {
    const all = await this.#readers.readLogs(bootstrap, "read_uncommitted");
    return { all, committed: await this.#readers.readLogs(bootstrap, "read_committed") };
  }

  async #killBroker(): Promise<void> {
    await Bun.sleep(this.#random() * this.#pointMs);
    const index = this.kills.brokers++ % this.#original.brokers.length;
    await this.#original.brokers[index]!.kill();
    await this.#original.start(index);
  }

  async #killCommand(command: readonly string[]): Promise<void> {
    for (; ; this.#pointMs /= 2) {
      const program = new LineProgram(command, () => {});
      await Bun.sleep(this.#random() * this.#pointMs);
      await program.kill();
      const exitCode = await program.exited;
      if (exitCode > 0) throw new Error(`weir backup create exited with ${exitCode}: ${program.errors}`);
      if (exitCode < 0) break;
    }
    this.kills.commands += 1;
  }
}

/** Gives the findings. The applications begin again, as the manual says. */
async function continueOn(site: Site, restore: checks.Restore, readers: Readers, folder: string) {
  await using applications = new Applications(site.bootstrap, "after", folder);
  const listWaiting = async (): Promise<readonly string[]> => {
    applications.assertRunning();
    const records = checks.listRecords(await readers.readLogs(site.bootstrap, "read_committed"));
    const news = Map.groupBy(
      records.filter(({ value }) => value.includes("/after/")),
      ({ partition }) => partition,
    );
    const writers = TOPICS.flatMap((topic) => ["java", "librdkafka"].map((writer) => ({ topic, writer })));
    const silent = writers.filter(({ topic, writer }) =>
      records.every(({ partition, value }) => !(partition.startsWith(topic) && value.includes(`${writer}/after/`))),
    );
    const groups = await readers.describeGroups(site.bootstrap);
    const behind = [...restore.groups.keys()].filter(
      (name) => (groups.get(name) ?? 0) <= (news.get(name.split(" ")[1]!)?.[0]?.offset ?? Infinity),
    );
    return [...silent.map(({ topic, writer }) => `${writer} in ${topic}`), ...behind];
  };
  await askUntil(listWaiting, (waiting) => waiting.length === 0, PATIENCE_MS);
  const read = structuredClone(applications.read);
  const committed = await readers.readLogs(site.bootstrap, "read_committed");
  return { groups: checks.checkContinued(read, restore.groups, committed), streams: checks.checkStreams(committed) };
}

export async function runBackups({ points, kills, seed }: BackupRun, say: (line: string) => void = () => {}) {
  await compileClients();
  using folder = new TemporaryFolder("backups");
  await using readers = new Readers();
  await using original = new Site(join(folder.path, "original"), 3);
  await original.startAll();
  {
    using connection = await KafkaConnection.open(original.brokers[0]!.kafkaPort);
    for (const topic of TOPICS) await createTopicRaw(connection, topic, { partitions: PARTITIONS });
  }
  await using applications = new Applications(original.bootstrap, "before", folder.path);
  const stage = new Stage(original, readers, join(folder.path, "backup"), seed);
  const restores: checks.Restore[] = [];
  for (let number = 1; number < points; number++) {
    const hasKill = stage.kills.brokers + stage.kills.commands < Math.floor((number * kills) / (points - 1));
    await using site = new Site(join(folder.path, "beside"), 1);
    const restore = await stage.restore(await stage.addPoint(hasKill, say), site);
    restores.push(restore);
    applications.assertRunning();
  }

  const last = await stage.addPoint(false, say);
  const content = await stage.read(original);
  await applications[Symbol.asyncDispose]();
  await original[Symbol.asyncDispose]();
  await using site = new Site(join(folder.path, "after"), 3);
  restores.push(await stage.restore(last, site));

  const figures = {
    restores: restores.length,
    kills: stage.kills,
    records: 0,
    wholeTransactions: 0,
    listedProducers: 0,
    listedAndPartial: 0,
  };
  const findings = restores.flatMap((restore, index) => {
    const transactions = checks.checkTransactions(restore, content, PARTITIONS);
    figures.records += checks.listRecords(restore.all).length;
    figures.wholeTransactions += transactions.whole;
    figures.listedProducers += restore.listed.length;
    figures.listedAndPartial += transactions.partial;
    const found = [checks.checkRecords(restore, content), transactions.findings, checks.checkGroups(restore)];
    return found.flatMap((each) => each.slice(0, 3)).map((finding) => `point ${index + 1}: ${finding}`);
  });
  say(`the original is gone, and the applications continue; ${findings.length} findings so far`);
  const { groups, streams } = await continueOn(site, restores.at(-1)!, readers, folder.path);
  const isStreamsListed = restores.at(-1)!.listed.some((id) => id?.startsWith("streams"));
  if (isStreamsListed) figures.listedAndPartial += streams.length;
  findings.push(...groups, ...(isStreamsListed ? [] : streams));
  return { ...figures, findings };
}

if (import.meta.main) {
  const number = (value: string) => ({ type: "string", default: value }) as const;
  const { values } = parseArgs({ options: { points: number("20"), kills: number("10"), seed: number("1") } });
  const run = { points: Number(values.points), kills: Number(values.kills), seed: Number(values.seed) };
  if (!Object.values(run).every(Number.isInteger) || run.kills < 0 || run.kills >= run.points)
    throw new Error("the options need whole numbers, and fewer kills than points");
  const result = await runBackups(run, console.log);
  console.log(result);
  process.exitCode = result.findings.length === 0 ? 0 : 1;
}
