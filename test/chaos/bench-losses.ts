/**
 * Destroys records that `weir bench` has written and its group has read, or deletes them as the settings allow. Each case has its own broker.
 *
 *   bun test/chaos/bench-losses.ts [--server weir|kafka] [WORDS OF A CASE ...]
 *
 * It prints the verdict of each case. The exit code is 1 if a case has another result than it should.
 */
import { cpSync, readFileSync, renameSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import type { BenchResult } from "../../src/bench/bench-result.ts";
import { describeVerdict } from "../../src/bench/result-words.ts";
import { alterClientQuotasApi, newAlterClientQuotasRequest } from "../../src/protocol/messages/alter-client-quotas.ts";
import { deleteRecordsApi, newDeleteRecordsRequest } from "../../src/protocol/messages/delete-records.ts";
import { listOffsetsApi, newListOffsetsPartition, newListOffsetsRequest } from "../../src/protocol/messages/list-offsets.ts";
import { type BenchEnd, BenchProcess, summarize } from "../support/bench-process.ts";
import { KafkaConnection } from "../support/kafka-connection.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { mustRunTool } from "../support/tools.ts";
import { weirExecutable } from "../support/weir-process.ts";
import { type LossServer, startLossServer } from "./bench/loss-servers.ts";
import { parseServerKind, type ServerKind } from "./cluster/brokers.ts";
import { waitUntil } from "./cluster/stage.ts";

const [EARLIEST, LATEST] = [-2n, -1n];
const LOAD = ["--duration", "1h", "--rate", "100", "--partitions", "2"];
const SHORT_SEGMENTS = ["--topic-config", "segment.ms=1000"];
const COMMON = { "log.retention.check.interval.ms": "500" };
const OFTEN = { "upload.interval.ms": "500" };

/** A running bench, and what a case may do to it. */
class Scene {
  readonly server: LossServer;
  readonly kind: ServerKind;
  readonly topic: string;

  constructor(server: LossServer, kind: ServerKind, topic: string) {
    this.server = server;
    this.kind = kind;
    this.topic = topic;
  }

  run(...words: string[]): Promise<string> {
    return mustRunTool([weirExecutable, ...words, "--bootstrap-server", this.server.bootstrap]);
  }

  /** Of partition 0. It is -1 while the partition has no leader. */
  async readOffset(timestamp: bigint): Promise<number> {
    using connection = await this.#connect();
    const topics = [{ name: this.topic, partitions: [newListOffsetsPartition({ timestamp })] }];
    const response = await connection.request(listOffsetsApi, 2, newListOffsetsRequest({ replicaId: -1, topics }));
    return Number(response.topics[0]!.partitions[0]!.offset);
  }

  async awaitRecords(count: number): Promise<void> {
    await waitUntil("the partition has a leader", async () => (await this.readOffset(LATEST)) >= 0, { everyMs: 250 });
    const end = (await this.readOffset(LATEST)) + count;
    await waitUntil("more records are written", async () => (await this.readOffset(LATEST)) >= end, { everyMs: 250 });
  }

  async awaitDeletion(offset = 0): Promise<void> {
    await waitUntil("retention has deleted records", async () => (await this.readOffset(EARLIEST)) > offset, { everyMs: 250 });
  }

  async deleteRecords(offset: bigint): Promise<void> {
    using connection = await this.#connect();
    const topics = [{ name: this.topic, partitions: [{ partitionIndex: 0, offset }] }];
    const response = await connection.request(deleteRecordsApi, 1, newDeleteRecordsRequest({ topics, timeoutMs: 30_000 }));
    if (response.topics[0]!.partitions[0]!.errorCode !== 0) throw new Error("the records were not deleted");
  }

  async setQuotas(bytesPerSecond: number): Promise<void> {
    using connection = await this.#connect();
    const ops = ["producer_byte_rate", "consumer_byte_rate"].map((key) => ({ key, value: bytesPerSecond, remove: false }));
    const entries = [{ entity: [{ entityType: "client-id", entityName: "weir-bench" }], ops }];
    await connection.request(alterClientQuotasApi, 0, newAlterClientQuotasRequest({ entries }));
  }

  /** The restart also empties the broker's memory. */
  async whileDown(end: "kill" | "stop", body: () => unknown): Promise<void> {
    await this.server[end]();
    await body();
    await this.server.start();
  }

  listFiles(): string[] {
    const files = this.server.listRecordFiles(this.topic);
    if (files.length === 0) throw new Error("no file has records");
    return files;
  }

  #connect(): Promise<KafkaConnection> {
    return KafkaConnection.open(Number(this.server.bootstrap.split(":")[1]));
  }
}

export interface LossCase {
  readonly name: string;
  readonly fails: boolean;
  readonly only?: ServerKind;
  /** Of both servers, and of Weir alone. */
  readonly settings?: Readonly<Record<string, string>>;
  readonly weirSettings?: Readonly<Record<string, string>>;
  readonly words?: readonly string[];
  act(scene: Scene): Promise<unknown>;
  /** What the result must show beside its verdict. */
  shows?(result: BenchResult, kind: ServerKind): boolean;
}

const has = ({ violations }: BenchResult, kind: string): boolean => violations.some((each) => each.kind === kind);
const hasExpired = ({ secondReading }: BenchResult): boolean => secondReading.deleted > 0;

function damage(path: string): void {
  const bytes = readFileSync(path);
  for (let at = 200; at < bytes.length; at += 500) bytes[at]! ^= 0x10;
  writeFileSync(path, bytes);
}

export const LOSS_CASES: readonly LossCase[] = [
  {
    name: "a lost WAL",
    fails: true,
    weirSettings: { "upload.interval.ms": "600000" },
    // Kafka has no WAL. After a power cut, it lacks the ends of its segments.
    act: (scene) =>
      scene.whileDown("kill", async () => {
        if (scene.kind === "kafka") for (const path of scene.listFiles()) truncateSync(path, statSync(path).size >> 1);
        else {
          rmSync(join(scene.server.dataFolder, "wal"));
          await scene.server.runOffline(["restore", "--accept-data-loss"]);
        }
      }),
    shows: (result, kind) => (kind === "kafka" ? has(result, "lost") : has(result, "data-loss") && result.violationCount > 1),
  },
  {
    name: "deleted objects",
    fails: true,
    weirSettings: OFTEN,
    words: SHORT_SEGMENTS,
    act: (scene) => scene.whileDown("stop", () => rmSync(scene.listFiles()[1]!)),
  },
  {
    name: "deleted objects of a broker that keeps running",
    fails: true,
    only: "weir",
    weirSettings: { ...OFTEN, "ring.capacity.bytes": "16MiB" },
    words: ["--record-size", "50000"],
    act: async (scene) => {
      await waitUntil("objects are uploaded", async () => scene.server.listRecordFiles(scene.topic).length > 2, { everyMs: 250 });
      for (const path of scene.listFiles()) rmSync(path);
      // These 100 MB replace the older records in the memory and in the WAL.
      await scene.awaitRecords(1_000);
    },
  },
  {
    name: "missing objects that expire before the end",
    fails: true,
    only: "weir",
    weirSettings: OFTEN,
    words: ["--topic-config", "retention.ms=50s"],
    act: async (scene) => {
      await scene.whileDown("stop", () => rmSync(scene.listFiles()[1]!));
      await scene.awaitRecords(100);
      await scene.awaitDeletion(await scene.readOffset(LATEST));
    },
    shows: ({ failure }) => failure?.includes("until those records were deleted") === true,
  },
  {
    name: "damaged objects",
    fails: true,
    weirSettings: OFTEN,
    words: SHORT_SEGMENTS,
    act: (scene) => scene.whileDown("stop", () => damage(scene.listFiles()[1]!)),
  },
  {
    name: "a disk that is set back",
    fails: true,
    weirSettings: OFTEN,
    act: async (scene) => {
      const [folder, snapshot] = [scene.server.dataFolder, `${scene.server.dataFolder}-snapshot`];
      await scene.whileDown("stop", () => cpSync(folder, snapshot, { recursive: true }));
      await scene.awaitRecords(100);
      await scene.whileDown("kill", () => {
        rmSync(folder, { recursive: true });
        renameSync(snapshot, folder);
      });
    },
    shows: (result) => has(result, "lost"),
  },
  {
    name: "deleted records",
    fails: true,
    act: (scene) => scene.deleteRecords(50n),
    shows: ({ violations }) =>
      JSON.stringify(violations.map(({ kind, offset, records }) => [kind, offset, records])) === '[["deleted",0,50]]',
  },
  {
    name: "records that are deleted early, and would have expired by the end",
    fails: true,
    words: ["--topic-config", "retention.ms=10min", ...SHORT_SEGMENTS],
    weirSettings: OFTEN,
    act: async (scene) => {
      await scene.deleteRecords(50n);
      await scene.awaitRecords(100);
      await scene.run("config", "set", "topic", scene.topic, "retention.ms=1000", "--accept-data-loss");
      await scene.awaitRecords(100);
    },
    shows: (result) => has(result, "deleted"),
  },
  {
    name: "compaction that is turned on, which it cannot judge",
    fails: true,
    only: "kafka",
    settings: { "log.cleaner.backoff.ms": "500" },
    words: ["--keys", "10", ...SHORT_SEGMENTS],
    act: async (scene) => {
      await scene.run("config", "set", "topic", scene.topic, "cleanup.policy=compact", "--accept-data-loss");
      const readFirst = () =>
        scene.run("consume", scene.topic, "--partition", "0", "--from", "beginning", "--max-messages", "1", "--format", "%o");
      await waitUntil("the log is compacted", async () => Number(await readFirst()) > 0, { everyMs: 1_000 });
    },
    shows: ({ verdict, failure }) => verdict === "incomplete" && failure?.includes("compact") === true,
  },
  {
    name: "a kill",
    fails: false,
    act: (scene) => scene.whileDown("kill", () => {}),
    shows: ({ secondReading, records }) => secondReading.atOffsets === records.acknowledged,
  },
  {
    name: "a short retention.ms, with transactions",
    fails: false,
    weirSettings: OFTEN,
    words: ["--topic-config", "retention.ms=4000", "--transactions", "--producers", "2", ...SHORT_SEGMENTS],
    act: (scene) => scene.awaitDeletion(),
    shows: (result) => hasExpired(result) && result.secondReading.readFarBehind > 0,
  },
  {
    name: "a retention.ms that is lowered and raised again",
    fails: false,
    weirSettings: OFTEN,
    words: SHORT_SEGMENTS,
    act: async (scene) => {
      await scene.run("config", "set", "topic", scene.topic, "retention.ms=2000", "--accept-data-loss");
      await scene.awaitDeletion();
      await scene.run("config", "set", "topic", scene.topic, "retention.ms=3600000");
    },
    shows: (result) => hasExpired(result) && result.retention.settings.some(({ retentionMs }) => retentionMs === 2_000),
  },
  {
    name: "the broker's log.retention.bytes",
    fails: false,
    settings: { "log.retention.bytes": "150000" },
    weirSettings: OFTEN,
    words: SHORT_SEGMENTS,
    act: (scene) => scene.awaitDeletion(),
    shows: (result) => hasExpired(result) && result.retention.settings[0]?.retentionBytes === 150_000,
  },
  {
    name: "quotas",
    fails: false,
    act: async (scene) => {
      await scene.setQuotas(50_000);
      await scene.awaitRecords(200);
    },
    shows: ({ errors }) => errors.some(({ code }) => code === "throttling-quota-exceeded"),
  },
];

export const listLossCases = (kind: ServerKind): LossCase[] => LOSS_CASES.filter(({ only = kind }) => only === kind);

async function runCase(kind: ServerKind, { settings, weirSettings, words = [], act }: LossCase): Promise<BenchEnd> {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(new TemporaryFolder("bench-losses")).path;
  const server = await startLossServer(kind, folder, { ...COMMON, ...settings, ...(kind === "weir" && weirSettings) });
  stack.defer(() => server.kill());
  const bench = stack.use(new BenchProcess(server.bootstrap, [...LOAD, ...words]));
  const scene = new Scene(server, kind, await bench.awaitLoad());
  await scene.awaitRecords(200);
  await act(scene);
  await bench.interrupt();
  return await bench.ended;
}

/** Resolves with what was wrong, or with nothing. */
export async function checkLossCase(kind: ServerKind, each: LossCase, say: (line: string) => void): Promise<string | undefined> {
  const end = await runCase(kind, each);
  const { exitCode, result, stderr } = end;
  if (result === undefined) return `there is no result: ${stderr}`;
  const kinds = [...new Set(result.violations.map((violation) => violation.kind))];
  say(`${each.name} | ${kind} | exit code ${exitCode} | ${result.verdict} ${kinds} | ${describeVerdict(result)}`);
  if (exitCode === (each.fails ? 1 : 0) && each.shows?.(result, kind) !== false) return undefined;
  return JSON.stringify({ ...summarize(end), secondReading: result.secondReading, retention: result.retention, errors: result.errors });
}

if (import.meta.main) {
  const { values, positionals } = parseArgs({ options: { server: { type: "string", default: "weir" } }, allowPositionals: true });
  const kind = parseServerKind(values.server);
  for (const each of listLossCases(kind)) {
    if (positionals.length > 0 && !positionals.some((words) => each.name.includes(words))) continue;
    const finding = await checkLossCase(kind, each, console.log).catch(String);
    if (finding === undefined) continue;
    console.log(`${each.name} has the wrong result: ${finding}`);
    process.exitCode = 1;
  }
}
