/**
 * The servers of the rows with the light load program. Each is started and warmed up when a row first asks for it, and serves all later rows.
 * Neighbours: `../rows/light.ts` and `../rows/catch-up.ts` are the rows.
 */
import { join } from "node:path";
import { hasKafkaTools } from "../../conformance/support/clients.ts";
import { mustRunTool } from "../../support/tools.ts";
import { measureUsage } from "../measure.ts";
import type { BenchOptions } from "../options.ts";
import { setSessionNice } from "../process-usage.ts";
import { buildRawLoad, holdRawLoad, type RawFlags, rawArguments } from "../raw-load.ts";
import type { Run } from "../row.ts";
import { type BenchServer, KafkaServer, OWN_SESSION, type ServerName, WEIR_WAL_LAP_BYTES, WeirServer } from "../servers.ts";
import { lightFigures, type StoreBytes } from "./figures.ts";
import { startFloor } from "./floor.ts";
import { ReplicatedKafka } from "./replicated-kafka.ts";

/** A load without `topic` goes to a topic that all loads with as many partitions share. */
export type Load = RawFlags & { readonly partitions: number };

const RETENTION_CHECK_MS = 5000;
/** The default ring of a machine with 4 GiB or more. */
export const RING_BYTES = 512 * 2 ** 20;
export const LIGHT_WEIR_SETTINGS = {
  "ring.capacity.bytes": String(RING_BYTES),
  // Less than a catch-up reads, so that each of its passes is cold.
  "block.cache.bytes": "128MiB",
  "log.retention.check.interval.ms": String(RETENTION_CHECK_MS),
};
const KAFKA_SETTINGS = [`log.retention.check.interval.ms=${RETENTION_CHECK_MS}`, "log.segment.delete.delay.ms=100"];
/** Without it, a whole benchmark would fill the disk. */
const SHORT_RETENTION = "retention.bytes=200000000,segment.bytes=100000000";

/** Many small requests, because a just-in-time compiler counts calls. */
const WARM_UP_LOADS: readonly Load[] = [
  { partitions: 6, conns: 100, size: 100 },
  { partitions: 6, conns: 8, "per-request": 6, size: 100, groups: 1 },
  { partitions: 6, conns: 8, records: 16, size: 100, codec: "lz4" },
  { partitions: 6, conns: 4, rate: 5000 },
];
/** Weir's code is compiled in this share of the time that Kafka's needs. */
const WEIR_WARM_UP_SHARE = 1 / 8;

export const isKafka = (name: ServerName): boolean => name.startsWith("kafka");
export const isFloor = (name: ServerName): boolean => name.startsWith("floor");

export class LightBench {
  readonly #options: BenchOptions;
  readonly #folder: string;
  readonly #progress: (text: string) => void;
  /** Known before they serve, so that one that is still starting is stopped too. */
  readonly #servers = new Map<string, Promise<BenchServer>>();
  readonly #topics = new Map<BenchServer, Set<string>>();
  #program: Promise<string> | undefined;

  constructor(options: BenchOptions, folder: string, progress: (text: string) => void) {
    this.#options = options;
    this.#folder = folder;
    this.#progress = progress;
  }

  /** The servers that the options ask for and that can run here. */
  get chosen(): readonly ServerName[] {
    const { servers, kafka, against } = this.#options;
    const names = servers.filter((name) => !isKafka(name) || (hasKafkaTools && kafka !== "none"));
    return against === undefined ? names : [...names, "weir-other"];
  }

  /** `isPaced` is for the floor. Weir finds out by itself whether clients wait for its acknowledgements. */
  async servers(names: readonly ServerName[], isPaced = false): Promise<BenchServer[]> {
    const servers: BenchServer[] = [];
    for (const name of names) {
      const key = isFloor(name) && isPaced ? `${name}-paced` : name;
      const known = this.#servers.get(key);
      const starting = known ?? this.#start(name, isPaced);
      this.#servers.set(key, starting);
      const server = await starting;
      if (known === undefined) await this.#warmUp(server);
      servers.push(server);
    }
    return servers;
  }

  #start(name: ServerName, isPaced: boolean): Promise<BenchServer> {
    const folder = join(this.#folder, `light-${name}`);
    if (isFloor(name)) return startFloor(name, join(this.#folder, "floor"), isPaced);
    if (name === "kafka-as-shipped") return KafkaServer.start(name, folder, () => KAFKA_SETTINGS);
    if (name === "kafka-3-replicas") return ReplicatedKafka.start(folder, KAFKA_SETTINGS);
    const settings = name === "weir-plain" ? { ...LIGHT_WEIR_SETTINGS, "segment.zstd.level": "0" } : LIGHT_WEIR_SETTINGS;
    const executable = name === "weir-other" ? this.#options.against : undefined;
    return WeirServer.start(folder, this.#options.store, { name, settings, executable });
  }

  async #warmUp(server: BenchServer): Promise<void> {
    const { nice, warmUpSeconds } = this.#options;
    for (const pid of [server.pid, ...(server.otherPids ?? [])]) setSessionNice(pid, nice);
    this.#progress(`${server.name} serves on ${server.bootstrap}, process ${server.pid}`);
    if (warmUpSeconds === 0 || isFloor(server.name)) return;
    if (server instanceof WeirServer) await this.fill(server, WEIR_WAL_LAP_BYTES);
    const seconds = (warmUpSeconds * (isKafka(server.name) ? 1 : WEIR_WARM_UP_SHARE)) / WARM_UP_LOADS.length;
    for (const load of WARM_UP_LOADS) await this.run(server, { ...load, seconds });
  }

  /** Writes batches of 1 MB. */
  async fill(server: BenchServer, bytes: number, topic: Load = { partitions: 6 }): Promise<void> {
    await this.run(server, { ...topic, conns: 2, records: 1000, megabytes: Math.ceil(bytes / 1e6) });
  }

  /** A run that is not measured. */
  async run(server: BenchServer, load: Load): Promise<void> {
    await mustRunTool(await this.#prepare(server, load));
  }

  /** Every server first has a run that does not count, so that its code is compiled for this load. */
  async rehearse(runs: readonly (readonly [BenchServer, Load])[]): Promise<void> {
    const { seconds, warmUpSeconds } = this.#options;
    for (const [server, load] of warmUpSeconds === 0 ? [] : runs) {
      if (isFloor(server.name)) continue;
      await this.run(server, { ...load, seconds: isKafka(server.name) ? 2 * seconds : seconds });
    }
    for (const [server] of runs) await server.settle();
  }

  async measure(server: BenchServer, load: Load): Promise<Pick<Run, "figures" | "raw">> {
    await using held = await holdRawLoad(await this.#prepare(server, { ...load, seconds: this.#options.seconds }));
    setSessionNice(held.pid, this.#options.nice);
    const before = await readStoreBytes(server);
    const { answer, usage } = await measureUsage(server, held, () => held.run());
    const after = await readStoreBytes(server);
    // Or the kernel would write Kafka's pages during the run of the next server.
    if (isKafka(server.name)) await mustRunTool(["sync", "--file-system", this.#folder]);
    const store = before && after && { uploaded: after.uploaded - before.uploaded, received: after.received - before.received };
    return { figures: lightFigures(answer, usage, store), raw: { ...answer, ...usage, store } };
  }

  /** Creates the topic if it is new, and returns the command. */
  async #prepare(server: BenchServer, load: Load): Promise<string[]> {
    this.#program ??= buildRawLoad();
    const topic = String(load.topic ?? `light-${load.partitions}`);
    const command = [...OWN_SESSION, await this.#program, ...rawArguments({ addr: server.bootstrap, ...load, topic })];
    const topics = this.#topics.get(server) ?? new Set();
    if (!isFloor(server.name) && !topics.has(topic)) {
      const replicas = 1 + (server.otherPids?.length ?? 0);
      const configs = load.topic === undefined ? SHORT_RETENTION : "";
      await mustRunTool([...command, ...rawArguments({ mode: "create", replicas, configs })]);
      this.#topics.set(server, topics.add(topic));
    }
    return command;
  }

  async stop(): Promise<void> {
    await Promise.allSettled([...this.#servers.values()].map(async (starting) => await (await starting).stop()));
  }
}

async function readStoreBytes(server: BenchServer): Promise<StoreBytes | undefined> {
  if (!(server instanceof WeirServer)) return undefined;
  return {
    uploaded: await server.readMetric("weir_upload_object_bytes_total"),
    received: await server.readMetric("weir_store_received_bytes_total"),
  };
}
