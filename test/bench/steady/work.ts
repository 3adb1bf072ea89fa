/** The work that `steady.ts` runs beside its producer. */

import { setConfigs } from "../../conformance/kafka/admin/config-requests.ts";
import { HttpRecords } from "../../support/http-records.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { runVerb } from "../../support/lake/table-rig.ts";
import { produceBatch } from "../../support/raw-client.ts";
import { mustRunTool } from "../../support/tools.ts";
import { KeyedBatches } from "../keyed-batches.ts";
import { buildRawLoad, type RawFlags, type RawResult, rawArguments } from "../raw-load.ts";
import { fillOrders, PARTITIONS as ORDER_PARTITIONS, turnOn } from "./orders.ts";
import { ON_IDLE_CORES, type Server } from "./stage.ts";

export interface Work {
  /** Writes its input, before the broker is restarted. */
  readonly fill?: (server: Server) => Promise<unknown>;
  /** The work needs a broker of its own, with these settings. */
  readonly settings?: Readonly<Record<string, string>>;
  /** Before its first window. */
  readonly prepare?: (server: Server) => Promise<unknown>;
  /** Within one window. Resolves to the MB/s of a load. */
  readonly run?: (server: Server, seconds: number, window: number) => Promise<number | undefined>;
  /** After its last window. */
  readonly end?: (server: Server) => Promise<unknown>;
  /** It must rise in each window. */
  readonly proof?: string;
  /** A broker does it only once, so it has one window. */
  readonly isOnce?: boolean;
}

const TOPIC_RESOURCE = 2;
export const MEASURED = { topic: "measured", partitions: 6, conns: 4 };
export const OLD = { topic: "old", partitions: 100 };
export const BULK = { topic: "bulk", partitions: 12 };
const KEYED_PARTITIONS = 4;
const KEYED_MEGABYTES = 150;
/** With the default pause between two looks of log compaction at all partitions. */
const LARGE_CLUSTER = { "log.cleaner.backoff.ms": "15000" };
const READ_BYTES = "weir_store_received_bytes_total";

const program = await buildRawLoad();

export const toCommand = ({ bootstrap }: Server, flags: RawFlags): string[] => [program, ...rawArguments({ addr: bootstrap, ...flags })];

export async function runLoad(server: Server, flags: RawFlags, wrapper: readonly string[] = []): Promise<RawResult> {
  const output = await mustRunTool([...wrapper, ...toCommand(server, flags)], { timeoutMs: 600_000 });
  return output.trim() === "" ? {} : (JSON.parse(output) as RawResult);
}

export const createTopic = (server: Server, topic: string, partitions: number) => runLoad(server, { mode: "create", topic, partitions });

export async function waitForUploads({ weir }: Server): Promise<void> {
  if (weir === undefined) return;
  while (/^weir_upload_(waiting_bytes|parts) [^0]/m.test(await weir.metrics())) await Bun.sleep(500);
}

export const fillOld = (server: Server) => runLoad(server, { ...OLD, conns: 2, records: 16, megabytes: 700 });

const beside =
  (flags: RawFlags): NonNullable<Work["run"]> =>
  async (server, seconds) =>
    (await runLoad(server, { ...flags, seconds }, ON_IDLE_CORES))["MB/s"];

async function connect({ bootstrap }: Server): Promise<KafkaConnection> {
  return KafkaConnection.open(Number(bootstrap.split(":")[1]));
}

/** A topic for each window. Compaction removes about half of it. */
async function fillKeyed(server: Server, windows: number): Promise<void> {
  using connection = await connect(server);
  const batches = new KeyedBatches({ recordCount: 16, valueBytes: 1_000, timestampMs: Date.now() });
  for (let window = 0; window < windows; window++) {
    await createTopic(server, `keyed-${window}`, KEYED_PARTITIONS);
    const send = async (_: unknown, at: number): Promise<void> => {
      const batch = batches.make(() => Math.floor(Math.random() * KEYED_MEGABYTES * 150));
      const { errorCode } = await produceBatch(connection, `keyed-${window}`, at % KEYED_PARTITIONS, batch);
      if (errorCode !== 0) throw new Error(`Produce answered error ${errorCode}`);
    };
    for (let bytes = 0; bytes < KEYED_MEGABYTES * 1e6; bytes += 40 * 16_000) await Promise.all(Array.from({ length: 40 }, send));
  }
}

async function configure(server: Server, topic: string, configs: Readonly<Record<string, string>>): Promise<undefined> {
  using connection = await connect(server);
  const errorCode = await setConfigs(connection, TOPIC_RESOURCE, topic, configs);
  if (errorCode !== 0) throw new Error(`IncrementalAlterConfigs answered error ${errorCode}`);
}

async function scrape(server: Server, seconds: number): Promise<undefined> {
  for (let second = 0; second < seconds; second++) {
    const pause = Bun.sleep(1_000);
    await server.weir?.metrics();
    await mustRunTool([...ON_IDLE_CORES, "kcat", "-L", "-b", server.bootstrap]);
    await pause;
  }
}

/** Loads the page, and makes the first call of the API. */
async function openConsole({ weir }: Server): Promise<undefined> {
  if (weir === undefined) return;
  await Bun.sleep(200);
  for (const path of ["/", "/api/v1/session"]) {
    const response = await fetch(`http://${weir.host}:${weir.httpPort}${path}`);
    if (!response.ok) throw new Error(`GET ${path} answered status ${response.status}`);
    await response.arrayBuffer();
  }
}

/** For a text that no record has, in the old records. */
async function search({ weir }: Server, seconds: number): Promise<number | undefined> {
  if (weir === undefined) return undefined;
  let [cursor, bytes] = ["", 0];
  for (const endMs = performance.now() + 1_000 * seconds; performance.now() < endMs;) {
    const page = await new HttpRecords(weir).read(
      OLD.topic,
      `order=newest&decode=true&scanMs=500&scanBytes=33554432&filter=refunded${cursor}`,
    );
    cursor = page.remaining === "0" ? "" : `&cursor=${page.cursor}`;
    bytes += page.scanned.bytes;
  }
  return bytes / 1e6 / seconds;
}

async function fillOrderTopic(server: Server, windows: number): Promise<void> {
  await createTopic(server, "orders", ORDER_PARTITIONS);
  await fillOrders(server.weir!, "orders", "JSON", 200 + 500 * windows);
}

async function turnTableOn({ weir }: Server): Promise<void> {
  await turnOn(weir!, "orders");
  // The broker loads the code of tables, and starts a worker.
  while ((await weir!.readMetric(READ_BYTES))! < 25e6) await Bun.sleep(500);
}

async function createManyPartitions(server: Server): Promise<void> {
  if ((await runVerb(server.weir!, "topic", "list")).includes("many-99")) return;
  for (let topic = 0; topic < 100; topic++) await createTopic(server, `many-${topic}`, 1_000);
}

/** A snapshot is due when the metadata log since the last one has as many bytes as that. */
async function causeSnapshots(server: Server, seconds: number): Promise<undefined> {
  const name = "leader.replication.throttled.replicas";
  const replicas = Array.from({ length: 1_400 }, (_, at) => `${1e9 + at}:${1e9}`).join();
  for (let slot = 0, endMs = performance.now() + 1_000 * seconds; performance.now() < endMs; slot++)
    await Promise.all([0, 1].map((topic) => configure(server, `many-${topic}`, { [name]: `${replicas},${slot}:1` })));
}

const PRODUCER = { ...BULK, conns: 2, records: 100, rate: 500 };
const READER = { ...OLD, mode: "catch-up" };

export function listWork(windows: number): Readonly<Record<string, Work>> {
  return {
    alone: {},
    scrapes: { run: scrape },
    json: { run: beside(PRODUCER) },
    lz4: { run: beside({ ...PRODUCER, codec: "lz4" }) },
    reader: { fill: fillOld, run: beside({ ...READER, "read-megabytes": 100 }), proof: READ_BYTES },
    "fast-reader": { fill: fillOld, run: beside(READER), proof: READ_BYTES },
    compaction: {
      fill: (server) => fillKeyed(server, windows),
      run: (server, _, window) =>
        configure(server, `keyed-${window}`, { "cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0.01" }),
      proof: READ_BYTES,
    },
    console: { run: openConsole, isOnce: true },
    search: { fill: fillOld, run: search, proof: READ_BYTES },
    // A producer of 20 MB/s on 100 partitions keeps it supplied with small ranges.
    merging: {
      settings: { "merge.interval.ms": "5000", "upload.interval.ms": "1000" },
      run: beside({ ...OLD, conns: 2, records: 16, "per-request": 5, rate: 250 }),
      proof: "weir_merge_objects_total",
    },
    table: {
      fill: (server) => fillOrderTopic(server, windows),
      settings: {},
      prepare: turnTableOn,
      end: ({ weir }) => turnOn(weir!, "orders", "off"),
      proof: READ_BYTES,
    },
    "100000-partitions": { settings: LARGE_CLUSTER, prepare: createManyPartitions },
    snapshot: { settings: LARGE_CLUSTER, prepare: createManyPartitions, run: causeSnapshots, proof: "weir_metadata_snapshot_slot" },
  };
}
