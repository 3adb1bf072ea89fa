/** The real jobs over a fake log and files in memory, with the worker in this process. It also plays the committer. */
import { Trouble } from "../../../../src/base/trouble.ts";
import type { TableMode } from "../../../../src/config/table-config.ts";
import type { ProcessListener, StreamingProcess } from "../../../../src/machine/confined-process.ts";
import { loadAddon } from "../../../../src/native/load-addon.ts";
import { readStoredBatch } from "../../../../src/partition/batch/batch-layout.ts";
import type { PartitionLog } from "../../../../src/partition/partition-log.ts";
import { setInt64Number, viewOf } from "../../../../src/protocol/big-endian.ts";
import { compress } from "../../../../src/protocol/compression.ts";
import { type BatchOptions, buildBatch, type RecordInput } from "../../../../src/protocol/records.ts";
import type { RegistryAnswer } from "../../../../src/protocol/registry-request.ts";
import type { RowGroup } from "../../../../src/schema/columns/row-group.ts";
import type { ColumnType, TableSchema } from "../../../../src/schema/columns/table-schema.ts";
import type { DataFile } from "../../../../src/table/files/data-file.ts";
import type { TableFiles } from "../../../../src/table/files/table-files.ts";
import { ClusterJobs, type ClusterJobsParts } from "../../../../src/table/jobs/cluster-jobs.ts";
import type { ConvertJob, JobResult, JobTable, MergeJob, PartitionStart, TableJob } from "../../../../src/table/jobs/table-job.ts";
import { loadParquetFiles } from "../../../../src/table/parquet/load-parquet.ts";
import type { ParquetFiles, ReadableFile, WrittenFile } from "../../../../src/table/parquet/parquet-files.ts";
import { FIRST_SCHEMA } from "../../../../src/table/rows/kafka-columns.ts";
import type { WorkerTools } from "../../../../src/table/worker/worker-tools.ts";
import { ApiHarness, NO_PEERS } from "../../support/api-harness.ts";
import type { FakeStream } from "../../support/fake-storage.ts";
import { startInProcessWorker } from "../../support/in-process-worker.ts";
import { onBug } from "../../support/on-bug.ts";
import { NO_METRICS } from "../../support/recording-telemetry.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { endTransaction } from "../../support/transactions.ts";

const addon = loadAddon();
const parquet = loadParquetFiles();
export const NEVER = new AbortController().signal;
export const TIME_MS = 1_700_000_000_000;

type Text = string | Uint8Array | null;
/** A value alone, or a key and a value with more. */
export type Sent = string | readonly [key: Text, value: Text, more?: Partial<RecordInput>];

export interface Row {
  readonly partition: number;
  readonly offset: number;
  readonly timestampMs: number | null;
  readonly key: string | null;
  readonly value: string | null;
  readonly error: string | null;
}

const toBytes = (text: Text): Uint8Array | null => (typeof text === "string" ? Buffer.from(text) : text);

export function makeBatch(sent: readonly Sent[], options: Partial<BatchOptions> = {}, codec = 0): Uint8Array {
  const records = sent.map((each): RecordInput => {
    const [key, value, more] = typeof each === "string" ? [null, each, {}] : each;
    return { timestamp: BigInt(TIME_MS), key: toBytes(key), value: toBytes(value), ...more };
  });
  return buildBatch({ records, ...options, codec: { id: codec, compress: (bytes) => compress(codec, bytes, addon) } }, addon.crc32c);
}

export class JobRig {
  readonly api: ApiHarness;
  readonly jobs: ClusterJobs;
  readonly stored = new Map<string, Uint8Array>();
  /** What the worker gets in place of the real thing. */
  tools: Partial<WorkerTools> = {};
  wrapWorker = (start: (listener: ProcessListener) => StreamingProcess, listener: ProcessListener): StreamingProcess => start(listener);
  /** Called before each request to the table's store. */
  onStore: (verb: "read" | "write") => Promise<void> | void = () => {};
  startCount = 0;
  killCount = 0;
  table: JobTable;
  files: DataFile[] = [];
  keys: ConvertJob["keys"];
  accepted: ConvertJob["accepted"];
  readonly starts: PartitionStart[];
  /** By the hash of a file. */
  readonly #rows = new Map<unknown, Row[]>();

  constructor(mode: TableMode = "append", { partitions = 1, configs = {}, settings = {}, parts = {} as Partial<ClusterJobsParts> } = {}) {
    this.api = new ApiHarness(settings);
    this.api.clock.defer = (callback) => void setImmediate(callback);
    const { topicId } = this.api.metadata.addTopic("t", partitions, configs);
    this.table = { location: "s3://b/t-1", access: {}, topicId, mode, uuid: "u-1", schema: FIRST_SCHEMA, sequenceNumber: 7 };
    this.starts = Array.from({ length: partitions }, (_, partition) => ({ partition, from: undefined }));
    const { clock, logger, metadata, services } = this.api;
    const { config, registry, topicRules } = services;
    this.jobs = new ClusterJobs({
      ...{ clock, logger, metadata, config, registry, topicRules, onBug, partitions: this.api.partitions, crc32c: addon.crc32c },
      nodeId: 1,
      metrics: NO_METRICS,
      random: new SeededRandom(1),
      peers: { ...NO_PEERS, tell: () => {} },
      workerCount: 1,
      limits: { memoryBytes: 512 * 1024 ** 2, recordMs: 5_000 },
      openFiles: async () => this.#openFiles(),
      startTableWorker: (listener) => this.#startWorker(listener),
      ...parts,
    });
  }

  async open(partition = 0): Promise<{ log: PartitionLog; stream: FakeStream }> {
    const log = (await this.api.partitions.open(this.table.topicId, partition)) as PartitionLog;
    return { log, stream: log.stream as FakeStream };
  }

  /** As a link or a recovery does, without validation. */
  async store(bytes: Uint8Array, partition = 0, skippedOffsets = 0): Promise<void> {
    const { log, stream } = await this.open(partition);
    stream.nextOffset += skippedOffsets;
    setInt64Number(bytes, 0, stream.nextOffset);
    const batch = readStoredBatch(viewOf(bytes), 0);
    stream.append({ ...batch, leaderEpoch: 0, source: bytes }, { bytes: 0, release: () => {} });
    log.replayBatch(batch, bytes, TIME_MS);
    this.api.storage.release();
  }

  /** One batch, which is uploaded. */
  async produce(sent: readonly Sent[], partition = 0): Promise<void> {
    await this.store(makeBatch(sent), partition);
    await this.upload(partition);
  }

  produceInTransaction(producerId: number, sent: readonly Sent[]): Promise<void> {
    return this.store(makeBatch(sent, { producerId: BigInt(producerId), producerEpoch: 0, baseSequence: 0, transactional: true }));
  }

  async endTransaction(producerId: number, isCommit: boolean): Promise<void> {
    endTransaction(this.api, (await this.open()).log, { producerId, producerEpoch: 0, isCommit, transactionVersion: 1 });
  }

  async upload(partition = 0): Promise<void> {
    const { stream } = await this.open(partition);
    stream.committedEndOffset = stream.nextOffset;
    this.api.metadata.setPartition(this.table.topicId, partition, { committedEndOffset: stream.nextOffset });
  }

  /** Runs `act` once, during the read with this number. */
  async duringRead(number: number, act: () => unknown, partition = 0): Promise<void> {
    const { stream } = await this.open(partition);
    const read = stream.read.bind(stream);
    let count = 0;
    stream.read = async (from, limits) => {
      const slice = await read(from, limits);
      if (++count === number) await act();
      return slice;
    };
  }

  get nextJob(): ConvertJob {
    const { table, keys, accepted } = this;
    return { kind: "convert", table, partitions: [...this.starts], files: table.mode === "append" ? [] : this.files, keys, accepted };
  }

  /** Runs a job, and accepts its result. */
  async run(job: TableJob = this.nextJob): Promise<JobResult> {
    const result = await this.jobs.run(1, job, NEVER);
    for (const { partition, to, mark } of result.partitions) this.starts[partition] = { partition, from: to, mark };
    this.files = [...this.files.filter(({ path }) => !result.removed.includes(path)), ...result.added];
    this.keys = result.keys ?? this.keys;
    if (result.wantedSchema !== undefined) {
      this.table = { ...this.table, schema: { ...result.wantedSchema, "schema-id": this.table.schema["schema-id"] + 1 } };
    }
    return result;
  }

  async catchUp(): Promise<JobResult[]> {
    const results = [await this.run()];
    while (results.at(-1)!.partitions.some(({ hasMore }) => hasMore)) results.push(await this.run());
    return results;
  }

  merge(merged: readonly DataFile[]): Promise<JobResult> {
    const { table, files } = this.nextJob;
    return this.run({ kind: "merge", table, partition: table.mode === "append" ? undefined : 0, merged, files } satisfies MergeJob);
  }

  async fail(job: TableJob = this.nextJob): Promise<Trouble> {
    const error = await this.run(job).catch((caught: unknown) => caught);
    if (error instanceof Trouble) return error;
    throw new Error(`the job has not failed with a Trouble: ${Bun.inspect(error)}`);
  }

  /** What a reader gets, by partition and offset. */
  get rows(): Row[] {
    const dead = this.files.filter(({ content }) => content === "deletes").map((file) => parquet.readDeletes(this.#toReadable(file)));
    const live = this.files.flatMap(({ path, content }) =>
      content === "rows" ? this.#getRows(path).filter((_, position) => !dead.some((each) => each.get(path)?.includes(position))) : [],
    );
    return live.sort((left, right) => left.partition - right.partition || left.offset - right.offset);
  }

  get values(): (string | null)[] {
    return this.rows.map(({ value }) => value);
  }

  #getRows(path: string): Row[] {
    return this.#rows.get(Bun.hash(this.stored.get(path)!))!;
  }

  #toReadable(file: DataFile): ReadableFile {
    return { ...file, read: (start, end) => this.stored.get(file.path)!.subarray(start, end) };
  }

  #openFiles(): TableFiles {
    return {
      write: async (path, bytes) => {
        await this.onStore("write");
        this.stored.set(path, bytes.slice());
      },
      read: async (path, range) => {
        await this.onStore("read");
        return this.stored.get(path)!.slice(range?.start, range?.end);
      },
    } as TableFiles;
  }

  #startWorker(listener: ProcessListener): StreamingProcess {
    this.startCount += 1;
    const tools = { parquet: this.#watchParquet(), ...this.tools };
    const worker = this.wrapWorker((wrapped) => startInProcessWorker(wrapped, { tools }), listener);
    const kill = (): void => {
      this.killCount += 1;
      worker.kill();
    };
    return { ...worker, kill };
  }

  /** Notes the rows of each file, because only other programs can read them back. */
  #watchParquet(): ParquetFiles {
    const note = (file: WrittenFile, rows: Row[]): WrittenFile => {
      this.#rows.set(Bun.hash(file.bytes), rows);
      return file;
    };
    return {
      ...parquet,
      createWriter: (schema) => {
        const writer = parquet.createWriter(schema);
        const groups: Row[][] = [];
        return {
          get sizeBytes() {
            return writer.sizeBytes;
          },
          add: (group) => {
            groups.push(readRows(schema, group));
            writer.add(group);
          },
          finish: () => note(writer.finish(), groups.flat()),
        };
      },
      merge: (files, dead) => {
        const merged = parquet.merge(files, dead);
        const rows = files.flatMap(({ path }) => this.#getRows(path).filter((_, position) => !dead.get(path)?.includes(position)));
        return merged && note(merged, rows);
      },
    };
  }
}

function countLeaves(type: ColumnType): number {
  if (typeof type === "string") return 1;
  if (type.type === "struct") return type.fields.reduce((sum, field) => sum + countLeaves(field.type), 0);
  return type.type === "list" ? countLeaves(type.element) : countLeaves(type.key) + countLeaves(type.value);
}

function readRows(schema: TableSchema, { rowCount, leaves }: RowGroup): Row[] {
  const read = <Value>(name: string, take: (values: Buffer, index: number, ends: Uint32Array) => Value): (Value | null)[] => {
    const before = schema.fields.slice(
      0,
      schema.fields.findIndex((field) => field.name === `_kafka_${name}`),
    );
    const { definitionLevels, values, ends } = leaves[countLeaves({ type: "struct", fields: before })]!;
    const bytes = Buffer.from(values);
    let index = 0;
    return Array.from(definitionLevels, (level) => (level === 0 ? null : take(bytes, index++, ends!)));
  };
  const text = (values: Buffer, index: number, ends: Uint32Array): string => values.toString("latin1", ends[index - 1] ?? 0, ends[index]);
  const long = (values: Buffer, index: number): number => Number(values.readBigInt64LE(8 * index));
  const partitions = read("partition", (values, index) => values.readInt32LE(4 * index));
  const [offsets, times] = [read("offset", long), read("timestamp", (values, index) => long(values, index) / 1000)];
  const [keys, values, errors] = [read("key", text), read("value", text), read("error", text)];
  return Array.from({ length: rowCount }, (_, row) => ({
    partition: partitions[row]!,
    offset: offsets[row]!,
    timestampMs: times[row]!,
    key: keys[row]!,
    value: values[row]!,
    error: errors[row]!,
  }));
}

/** So large that each batch of it is a read of its own. */
export const large = (value: string): string => value.padEnd(300_000, ".");
export const strip = (value: string | null): string | undefined => value?.replace(/\.+$/, "");

/** Lets all promises settle that wait for no timer. */
export const quiesce = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** At the registry of the rig's broker. */
export async function askRegistry({ api }: JobRig, method: string, target: string, sent?: object) {
  const body = Buffer.from(sent === undefined ? "" : JSON.stringify(sent));
  let answer: RegistryAnswer | undefined;
  void api.services.registry.ask({ method, target, body }, "broker").then((answered) => (answer = answered));
  for (await quiesce(); answer === undefined; await quiesce()) await api.clock.advance(10);
  if (answer.status !== 200) throw new Error(Buffer.from(answer.body).toString());
  return JSON.parse(Buffer.from(answer.body).toString());
}

/** Resolves with its id. Any schema may follow any other. */
export async function register(rig: JobRig, subject: string, schema: string, more: object = {}): Promise<number> {
  await askRegistry(rig, "PUT", `/config/${subject}`, { compatibility: "NONE" });
  return (await askRegistry(rig, "POST", `/subjects/${subject}/versions`, { schema, ...more })).id;
}
