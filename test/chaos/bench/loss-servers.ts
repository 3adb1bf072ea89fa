/** One broker of Weir or of Apache Kafka, with the files that hold the bench's records. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { getFreePorts } from "../../support/ports.ts";
import { mustRunTool } from "../../support/tools.ts";
import { WeirProcess, weirExecutable } from "../../support/weir-process.ts";
import { type ServerKind, startCluster } from "../cluster/brokers.ts";

type Settings = Readonly<Record<string, string>>;

export interface LossServer {
  readonly bootstrap: string;
  /** It has all that the server stores. */
  readonly dataFolder: string;
  start(): Promise<void>;
  kill(): Promise<void>;
  /** After a clean stop, Weir has uploaded everything, and Kafka does not check its segments when it starts. */
  stop(): Promise<void>;
  /** Weir's segment objects, or the topic's segments that are not empty. The oldest come first. */
  listRecordFiles(topic: string): string[];
  /** Runs a command of Weir with the broker's settings. */
  runOffline(words: readonly string[]): Promise<string>;
}

function listFiles(folder: string, isWanted: (path: string) => boolean): string[] {
  const paths = readdirSync(folder, { recursive: true, encoding: "utf8" }).map((name) => join(folder, name));
  const hasBytes = (path: string): boolean => {
    const status = statSync(path, { throwIfNoEntry: false });
    return status?.isFile() === true && status.size > 0;
  };
  return paths.filter((path) => isWanted(path) && hasBytes(path)).sort();
}

async function startWeir(folder: string, more: Settings): Promise<LossServer> {
  const [kafkaPort = 0, httpPort = 0] = getFreePorts(2);
  const dataFolder = join(folder, "data");
  const store = join(dataFolder, "store");
  await mustRunTool(["mkdir", dataFolder]);
  const settings = { "node.id": "1", wal: `file:${join(dataFolder, "wal")}?size=64MiB`, "object.store": `file:${store}`, ...more };
  const start = () => WeirProcess.start({ folder, settings, kafkaPort, httpPort, readyTimeoutMs: 90_000 });
  const overrides = Object.entries({ ...settings, cloud: "none" }).flatMap(([key, value]) => ["--override", `${key}=${value}`]);
  let broker = await start();
  return {
    bootstrap: broker.bootstrap,
    dataFolder,
    start: async () => {
      broker = await start();
    },
    kill: () => broker.kill(),
    stop: async () => void (await broker.stop()),
    listRecordFiles: () => listFiles(store, (path) => path.includes("/data/", store.length)),
    runOffline: (words) => mustRunTool([weirExecutable, ...words, ...overrides]),
  };
}

async function startKafka(folder: string, settings: Settings): Promise<LossServer> {
  const few = { "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1", "log.initial.task.delay.ms": "1000" };
  const { bootstrap, brokers } = await startCluster("kafka", { folder, brokers: 1, store: "file", settings: { ...few, ...settings } });
  const [broker, dataFolder] = [brokers[0]!, join(folder, "kafka-1", "data")];
  return {
    bootstrap,
    dataFolder,
    start: () => broker.start(),
    kill: () => broker.kill(),
    stop: async () => {
      broker.signal("SIGTERM");
      await broker.waitExit();
    },
    listRecordFiles: (topic) => listFiles(dataFolder, (path) => path.includes(topic) && path.endsWith(".log")),
    runOffline: () => Promise.reject(new Error("the server is not Weir")),
  };
}

export const startLossServer = (kind: ServerKind, folder: string, settings: Settings): Promise<LossServer> =>
  (kind === "weir" ? startWeir : startKafka)(folder, settings);
