/** Committers of several brokers on the real `IcebergTables`, under the simulator's clock. Metadata, catalog, files and jobs are fakes. */
import { drainMicrotasks } from "bun:jsc";
import { withDeadline } from "../../../../src/base/waits/deadline.ts";
import type { OutsideCatalogConfig } from "../../../../src/config/table-config.ts";
import { TABLE_POINTERS } from "../../../../src/metadata/maps/table-pointers.ts";
import { type PeerNetwork, unreachable } from "../../../../src/peer/peer-network.ts";
import type { TableFields } from "../../../../src/protocol/tables/table-report.ts";
import type { Catalog } from "../../../../src/table/catalog/catalog.ts";
import { Committers } from "../../../../src/table/commit/committers.ts";
import type { StatusRequest } from "../../../../src/table/commit/status-call.ts";
import { IcebergTables } from "../../../../src/table/iceberg/iceberg-tables.ts";
import { Content } from "../../../../src/table/iceberg/manifests/manifest-format.ts";
import type { TableChange, TableVersion } from "../../../../src/table/iceberg/tables.ts";
import type { JobResult, TableJob } from "../../../../src/table/jobs/table-job.ts";
import type { Series } from "../../../../src/telemetry/telemetry.ts";
import { SimProcess } from "../../../sim/world/process.ts";
import { Scheduler } from "../../../sim/world/scheduler.ts";
import { FakeCatalog } from "../../support/fake-catalog.ts";
import { NO_METRICS, RecordingLogger } from "../../support/recording-telemetry.ts";
import { Lake, NAME } from "../iceberg/lake.ts";
import { FakeCluster, MetadataView } from "./fake-cluster.ts";
import { FakeJobs, listOffsets, RECORD_BYTES, type Rows } from "./fake-jobs.ts";

export const SECOND = 1_000;
export const MINUTE = 60 * SECOND;
export const HOUR = 60 * MINUTE;
/** The topic of most tests. It is also its id and the name of its table. */
export const TOPIC = NAME;
const REQUEST_MS = 10;

export interface RigOptions {
  readonly seed?: number;
  readonly brokers?: number;
  readonly workers?: number;
  readonly isOutside?: boolean;
}

export interface CommitRecord {
  readonly nodeId: number;
  readonly atMs: number;
  readonly change: TableChange;
  /** The code of a Trouble, or "done" or "conflict". */
  outcome?: string;
}

export interface RigBroker {
  readonly process: SimProcess;
  readonly metadata: MetadataView;
  readonly committers: Committers;
  /** Undefined: it has no series for the topic. */
  readMetric(name: string, topic?: string): number | undefined;
}

export class CommitRig {
  readonly scheduler: Scheduler;
  /** What is outside the brokers. */
  readonly world: SimProcess;
  readonly cluster: FakeCluster;
  /** Only for its files, and to read the table of `TOPIC`. */
  readonly lake = new Lake();
  readonly catalog: FakeCatalog;
  readonly jobs: FakeJobs;
  readonly logger = new RecordingLogger();
  readonly brokers = new Map<number, RigBroker>();
  readonly commits: CommitRecord[] = [];
  readonly sweepsMs: number[] = [];
  /** Runs in a broker's commit, before the catalog has it. It may wait or throw. */
  beforeCommit: (nodeId: number, send: () => Promise<unknown>) => unknown = () => undefined;
  readonly #options: RigOptions;
  #processCount = 0;
  #bug: { readonly error: unknown } | undefined;

  constructor(options: RigOptions = {}) {
    const nodeIds = Array.from({ length: options.brokers ?? 1 }, (_, index) => index + 1);
    this.#options = options;
    this.scheduler = new Scheduler(options.seed ?? 1);
    this.world = this.#startProcess("world");
    this.cluster = new FakeCluster(nodeIds);
    const { clock, random } = this.world;
    this.catalog = Object.assign(new FakeCatalog(this.lake.files, clock, random), { tables: this.lake.catalog.tables });
    this.catalog.knowsChanges = options.isOutside !== true;
    this.jobs = new FakeJobs(this.cluster, this.lake.files, clock, random, options.workers ?? 2);
    for (const nodeId of nodeIds) this.start(nodeId);
  }

  get nowMs(): number {
    return this.scheduler.nowMs;
  }

  /** The requests that the catalog and the store have had. */
  get requestCount(): number {
    return [...Object.values(this.catalog.calls), ...Object.values(this.lake.files.calls)].reduce((sum, count) => sum + count);
  }

  /** Those of rows that have succeeded. */
  get rowCommits(): readonly CommitRecord[] {
    return this.commits.filter(({ change, outcome }) => outcome === "done" && change.offsets !== undefined);
  }

  broker(nodeId = 1): RigBroker {
    return this.brokers.get(nodeId)!;
  }

  /** A former process of that broker is killed. */
  start(nodeId: number, identity = this.catalog.identity, home = "s3://first"): RigBroker {
    const former = this.brokers.get(nodeId);
    former?.process.kill("restart");
    if (former) this.cluster.editBroker(nodeId, { brokerEpoch: this.cluster.image.getBroker(nodeId)!.brokerEpoch + 1, isFenced: false });
    const process = this.#startProcess(`broker ${nodeId}`);
    const { clock, random } = process;
    const metadata = Object.assign(new MetadataView(this.cluster, process), { isController: nodeId === 1 });
    const series = new Map<string, () => Iterable<Series>>();
    const catalog = this.#options.isOutside ? ({ uri: "http://127.0.0.1:1", warehouse: "w" } as OutsideCatalogConfig) : undefined;
    const committers = new Committers({
      ...{ nodeId, clock, random, metadata, logger: this.logger, onBug: (error) => process.bug(error) },
      home: catalog && home,
      config: { namespace: "kafka", workers: this.#options.workers ?? 2, catalog },
      tables: this.#openTables(nodeId, process, metadata, identity),
      jobs: { run: (target, job, signal) => this.#runJob(process, target, job, signal) },
      peers: { request: this.#makeRequest(process) },
      metrics: { ...NO_METRICS, observedSeries: (name, _help, _labels, read) => void series.set(name, read) },
    });
    const readMetric = (name: string, topic = TOPIC) => [...series.get(name)!()].find(({ labels }) => labels.topic === topic)?.value;
    const broker = { process, metadata, committers, readMetric };
    this.brokers.set(nodeId, broker);
    committers.start();
    return broker;
  }

  createTopic(owners: readonly number[], configs: Record<string, string> = {}, name = TOPIC, topicId = name): void {
    this.cluster.createTopic(name, owners, { "weir.table": "append", ...configs }, topicId);
  }

  upload(records: number, only?: readonly number[], { topicId = TOPIC, timestampMs = this.world.clock.wallMs() } = {}): void {
    this.cluster.upload(topicId, records, { recordBytes: RECORD_BYTES, timestampMs }, only);
  }

  /** What the built-in catalog does for `weir table drop` and for a deleted topic. */
  dropTable(name = TOPIC): void {
    this.catalog.tables.delete(name);
    this.#publishPointer(name);
  }

  run(forMs: number): void {
    let isOver = false;
    this.scheduler.post(undefined, forMs, "end", () => (isOver = true));
    drainMicrotasks();
    while (!isOver) this.#step();
  }

  /** Returns how long it took. */
  runUntil(isReached: () => boolean, withinMs: number): number {
    const startedMs = this.nowMs;
    drainMicrotasks();
    while (!isReached()) {
      if (this.nowMs - startedMs > withinMs || !this.#step()) throw new Error(`not reached within ${withinMs} ms: ${isReached}`);
    }
    return this.nowMs - startedMs;
  }

  wait<Result>(work: Promise<Result>): Result {
    work.catch(() => {});
    this.runUntil(() => Bun.peek.status(work) !== "pending", HOUR);
    if (Bun.peek.status(work) === "rejected") throw Bun.peek(work);
    return Bun.peek(work) as Result;
  }

  /** It is no request. */
  getOffsets(name = TOPIC): readonly number[] {
    return (this.catalog.tables.get(name)?.metadata.properties["weir.offsets"] ?? "").split(",").map(Number);
  }

  isCurrent(topicId = TOPIC, name = topicId): boolean {
    const offsets = this.getOffsets(name);
    const { partitions } = this.cluster.image.getTopicOrHidden(topicId)!;
    return partitions.every(({ committedEndOffset }, partition) => (offsets[partition] ?? 0) === committedEndOffset);
  }

  /** Returns how long it took. */
  catchUp(withinMs = 10 * MINUTE, topicId = TOPIC, name = topicId): number {
    let seen: unknown;
    return this.runUntil(() => {
      const isNew = seen !== (this.catalog.tables.get(name) ?? null);
      seen = this.catalog.tables.get(name) ?? null;
      return isNew && this.isCurrent(topicId, name);
    }, withinMs);
  }

  describe(topicId = TOPIC, at = 1): TableFields | undefined {
    const { committers, metadata } = this.broker(at);
    metadata.catchUp();
    return this.wait(committers.list([metadata.image.getTopicById(topicId)!], true))[0];
  }

  listLogged(event: string) {
    return this.logger.events.filter((logged) => logged.event === event);
  }

  listFiles() {
    if (this.lake.metadata["current-snapshot-id"] === undefined) return [];
    return this.wait(this.lake.readEntries()).map(({ data_file: file }) => ({
      path: file.file_path,
      content: file.content === Content.rows ? ("rows" as const) : ("deletes" as const),
      sizeBytes: file.file_size_in_bytes,
    }));
  }

  /** What a query returns, in the order of offsets, with neighbours joined. A row that is there twice is not joined. */
  readRows(): Rows[] {
    const files = this.listFiles();
    const dead = this.jobs.readDeletes(files);
    const live = files
      .filter(({ content }) => content === "rows")
      .flatMap(({ path }) => this.jobs.read<Rows[]>(path).filter((_, position) => !dead[path]?.includes(position)));
    return joinRows(live);
  }

  /** What `readRows` must return for the table's offsets, if the topic has deleted nothing. */
  expectRows(): Rows[] {
    const whole = this.getOffsets().flatMap((to, partition): Rows[] => (to > 0 ? [[partition, 0, to]] : []));
    if (this.lake.metadata.properties["weir.mode"] === "append") return whole;
    const keepNewest = (rows: Rows) => [...new Map(listOffsets([rows]).map((offset) => [this.jobs.getKey(offset), offset])).values()];
    const isRow = (offset: number) => !this.jobs.isTombstone(offset);
    return joinRows(
      whole.flatMap((rows) =>
        keepNewest(rows)
          .filter(isRow)
          .map((offset): Rows => [rows[0], offset, offset + 1]),
      ),
    );
  }

  #step(): boolean {
    const hasStepped = this.scheduler.step();
    if (this.#bug !== undefined) throw this.#bug.error;
    return hasStepped;
  }

  #startProcess(name: string): SimProcess {
    const number = ++this.#processCount;
    const onBug = (error: unknown): void => {
      this.#bug ??= { error };
    };
    return new SimProcess({ number, name, host: "", scheduler: this.scheduler, seed: 1_000 * (this.#options.seed ?? 1) + number, onBug });
  }

  #publishPointer(name: string): void {
    if (this.#options.isOutside) return;
    const metadataFile = this.catalog.tables.get(name)?.metadataLocation;
    const pointer = metadataFile === undefined ? undefined : { topicId: "", location: "", metadataFile };
    for (const change of TABLE_POINTERS.planChanges(this.cluster.image, [[name, pointer]])) this.cluster.alter(change);
  }

  /** A request and its answer take time in the broker's process, so a pause or a kill can fall before and after each. */
  #openTables(nodeId: number, process: SimProcess, metadata: MetadataView, identity: string): IcebergTables {
    const { clock, random } = process;
    const shared = this.catalog;
    const call = async <Result>(name: string, request: () => Promise<Result>): Promise<Result> => {
      await clock.sleep(REQUEST_MS);
      return request().finally(async () => {
        this.#publishPointer(name);
        await clock.sleep(REQUEST_MS);
      });
    };
    const catalog: Catalog = {
      identity,
      get maintains() {
        return shared.maintains;
      },
      load: (name) => call(name, () => shared.load(name)),
      create: (name, topicId, table) => call(name, () => shared.create(name, topicId, table)),
      commit: async (base, updates) => {
        const send = () => shared.commit(base, updates).finally(() => this.#publishPointer(base.name));
        await this.beforeCommit(nodeId, send);
        return call(base.name, send);
      },
      // A broker knows only what its image shows.
      isStale: (table) => metadata.delayMs < SECOND && shared.isStale(table),
    };
    const tables = new IcebergTables({ catalog, openFiles: this.lake.files.open, clock, random, logger: this.logger });
    const [commit, maintain] = [tables.commit.bind(tables), tables.maintain.bind(tables)];
    tables.commit = (version, change, lifetimes) => {
      const record: CommitRecord = { nodeId, atMs: this.nowMs, change };
      this.commits.push(record);
      const outcome = commit(version, change, lifetimes);
      const note = (next: TableVersion | "conflict") => (next === "conflict" ? next : "done");
      void outcome.then(note, (error) => String(error.code)).then((text) => (record.outcome = text));
      return outcome;
    };
    tables.maintain = (...call) => {
      this.sweepsMs.push(this.nowMs);
      return maintain(...call);
    };
    return tables;
  }

  /** A broker that is paused or dead does not answer. */
  async #runJob(from: SimProcess, nodeId: number, job: TableJob, signal: AbortSignal): Promise<JobResult> {
    const { process } = this.broker(nodeId);
    await reach(process);
    return this.jobs.run(nodeId, job, signal).finally(async () => {
      await reach(process);
      await reach(from);
    });
  }

  #makeRequest(from: SimProcess): PeerNetwork["request"] {
    return (nodeId, _call, request, deadlineMs) => {
      const { process, committers } = this.broker(nodeId);
      const reply = reach(process).then(() => committers.report(request as StatusRequest) as never);
      return withDeadline(from.clock, deadlineMs, reply, (): never => {
        throw unreachable(nodeId, "it has not answered");
      });
    };
  }
}

/** A message arrives. The clock of a paused process may stand still, so it is not used. */
function reach(process: SimProcess): Promise<void> {
  return new Promise((resolve) => process.post(1, "message", resolve));
}

function joinRows(all: readonly Rows[]): Rows[] {
  const joined: Rows[] = [];
  for (const [partition, from, to] of all.toSorted((left, right) => left[0] - right[0] || left[1] - right[1])) {
    const last = joined.at(-1);
    if (last?.[0] === partition && last[2] === from) joined[joined.length - 1] = [partition, last[1], to];
    else joined.push([partition, from, to]);
  }
  return joined;
}
