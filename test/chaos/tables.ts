/**
 * Three brokers take transactions while they are killed and their partitions move. Then each reader must find in an append table exactly
 * what a `read_committed` consumer gets, and in an upsert table each key's last value.
 *
 *   bun test/chaos/tables.ts [--records 1000000] [--kills 30] [--moves 100] [--readers duckdb,pyiceberg,spark] [--seed 1] [--outside] [--logs]
 *
 * The tables are turned on after a tenth of the records, and the schema changes after half of them. The upsert topic is compacted all the time.
 * Half of the faults hit the committer. With --outside, the tables are in Iceberg's own REST catalog.
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { seededRandom } from "../support/corpus.ts";
import { KafkaConnection } from "../support/kafka-connection.ts";
import { keepLogs } from "../support/keep-logs.ts";
import { startOutsideCatalog } from "../support/lake/outside-catalog.ts";
import { exportTables, READERS, type Reader, readRows } from "../support/lake/readers.ts";
import { lakeOf, registerSchema, runVerb, waitForOffsets } from "../support/lake/table-rig.ts";
import { LineProgram } from "../support/line-program.ts";
import { askUntil } from "../support/local-brokers.ts";
import { getFreePorts } from "../support/ports.ts";
import { createTopicRaw, readMetadata } from "../support/raw-client.ts";
import { movePartition } from "../support/registry-rig.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { WeirProcess } from "../support/weir-process.ts";
import { CLIENTS, COLUMNS, compareRows, consume, keepLastValues } from "./tables/compare.ts";
import { OpenWaits } from "./tables/open-waits.ts";

const BROKERS = [1, 2, 3];
const PATIENCE_MS = 120_000;
const COMPACTED = { "cleanup.policy": "compact", "segment.ms": "1000", "min.cleanable.dirty.ratio": "0.01", "delete.retention.ms": "1000" };
const TOPICS = [
  { topic: "orders", partitions: 6, mode: "append", configs: {} },
  { topic: "accounts", partitions: 3, mode: "upsert", configs: COMPACTED },
] as const;

/** A broker keeps its ports when it is started again. */
class Brokers {
  /** Also those that have ended. */
  readonly processes: WeirProcess[] = [];
  readonly folder = new TemporaryFolder("tables");
  readonly waits = new OpenWaits();
  readonly #running = new Map<number, WeirProcess>();
  readonly #ports = getFreePorts(2 * BROKERS.length);
  readonly #settings: Readonly<Record<string, string>>;

  constructor(settings: Readonly<Record<string, string>>) {
    this.#settings = settings;
  }

  get bootstrap(): string {
    return BROKERS.map((id) => this.get(id).bootstrap).join();
  }

  get(id: number): WeirProcess {
    return this.#running.get(id)!;
  }

  async start(id: number): Promise<void> {
    const settings = {
      "node.id": `${id}`,
      "cluster.brokers": "many",
      "upload.interval.ms": "200",
      "log.cleaner.backoff.ms": "500",
      wal: `file:${join(this.folder.path, `wal-${id}`)}?size=256MiB`,
      ...this.#settings,
    };
    const [kafkaPort, httpPort] = this.#ports.slice(2 * id - 2) as [number, number];
    const starting = WeirProcess.start({ folder: this.folder.path, settings, kafkaPort, httpPort, readyTimeoutMs: PATIENCE_MS });
    const weir = await this.waits.track(`the start of broker ${id}`, starting);
    this.processes.push(weir);
    this.#running.set(id, weir);
  }

  /** When all partitions have one, and `isWanted` accepts them. */
  waitForOwners(asked: number, topic: string, isWanted: (owners: number[], brokers: number) => boolean): Promise<number[]> {
    let brokers = 0;
    const ask = async (): Promise<number[]> => {
      using connection = await KafkaConnection.open(this.get(asked).kafkaPort);
      const answer = await readMetadata(connection, [topic]);
      brokers = answer.brokers.length;
      return answer.topics[0]!.partitions.toSorted((left, right) => left.partitionIndex - right.partitionIndex).map(
        (each) => each.leaderId,
      );
    };
    const asking = askUntil(ask, (owners) => owners.length > 0 && owners.every((id) => id > 0) && isWanted(owners, brokers), PATIENCE_MS);
    return this.waits.track(`the leaders of ${topic} at broker ${asked}`, asking);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.processes.map((weir) => weir.kill()));
    this.folder[Symbol.dispose]();
  }
}

async function startWriter(brokers: Brokers, seed: number) {
  const fields = [
    { name: "n", type: "long" },
    { name: "note", type: "string", default: "" },
  ];
  const ids: number[] = [];
  for (const { topic, partitions, configs } of TOPICS) {
    using connection = await KafkaConnection.open(brokers.get(1).kafkaPort);
    await createTopicRaw(connection, topic, { partitions, configs });
    for (const index of [0, 1]) {
      const schema = JSON.stringify({ type: "record", name: "Entry", fields: fields.slice(0, index + 1) });
      ids[index] = await registerSchema(brokers.get(1), `${topic}-value`, "AVRO", schema);
    }
  }
  let answer = Promise.withResolvers<Record<string, number>>();
  const program = new LineProgram([...CLIENTS, "write", brokers.bootstrap, ...[seed, ...ids].map(String)], (line) =>
    answer.resolve(JSON.parse(line)),
  );
  return {
    writeUntil(until: number, isEvolved: boolean): Promise<Record<string, number>> {
      answer = Promise.withResolvers();
      program.writeLine(JSON.stringify({ until, isEvolved }));
      const ended = program.exited.then(() => Promise.reject(new Error(`the writer has ended: ${program.errors}`)));
      return brokers.waits.track(`the writer to reach record ${Math.round(until)}`, Promise.race([answer.promise, ended]));
    },
    [Symbol.asyncDispose]: () => program.kill(),
  };
}

async function inflict(brokers: Brokers, isKill: boolean, random: () => number): Promise<string> {
  const pick = <Item>(items: readonly Item[]): Item => items[Math.floor(random() * items.length)]!;
  const { topic, partitions } = pick(TOPICS);
  const partition = random() < 0.5 ? 0 : Math.floor(random() * partitions);
  const owner = (await brokers.waitForOwners(1, topic, (_, count) => count === BROKERS.length))[partition]!;
  const other = pick(BROKERS.filter((id) => id !== owner));
  // Spreads the faults over the phases of a table's interval.
  await Bun.sleep(random() * 600);
  if (!isKill) {
    const move = `move of ${topic}-${partition} from broker ${owner} to ${other}`;
    await brokers.waits.track(`the ${move}`, movePartition(brokers.get(other), topic, partition, other));
    return move;
  }
  await brokers.waits.track(`the end of broker ${owner}`, brokers.get(owner).kill());
  const isTakenOver = random() < 0.5;
  if (isTakenOver) await brokers.waitForOwners(other, topic, (owners) => !owners.includes(owner));
  await brokers.start(owner);
  return `kill -9 of broker ${owner}, which owns ${topic}-${partition} and ${isTakenOver ? "is taken over" : "restarts at once"}`;
}

export interface TableRunOptions {
  readonly records: number;
  readonly kills: number;
  readonly moves: number;
  readonly readers: readonly Reader[];
  readonly seed: number;
  readonly outside?: boolean;
  /** Keeps the brokers' logs also when nothing is found. */
  readonly logs?: boolean;
  /** A run that lasts so long says what it waits for, and keeps the brokers' logs. It then goes on. */
  readonly overdueMs?: number;
}

async function writeUnderFaults(brokers: Brokers, { records, kills, moves, seed }: TableRunOptions, say: (line: string) => void) {
  await using writer = await brokers.waits.track("the topics and their schemas", startWriter(brokers, seed));
  let counts = await writer.writeUntil(records / 10, false);
  for (const { topic, mode } of TOPICS) {
    const setting = runVerb(brokers.get(1), "config", "set", "topic", topic, `weir.table=${mode}`, "weir.table.interval.ms=1000");
    await brokers.waits.track(`the table settings of ${topic}`, setting);
  }
  const [random, faults] = [seededRandom(seed), kills + moves];
  for (let fault = 1; fault <= faults; fault++) {
    const isKill = Math.floor((fault * kills) / faults) > Math.floor(((fault - 1) * kills) / faults);
    const written = writer.writeUntil(records * (0.1 + (0.9 * fault) / faults), fault > faults / 2);
    const [about, after] = await Promise.all([inflict(brokers, isKill, random), written]);
    counts = after;
    say(`${fault}/${faults} ${about}`);
  }
  return counts;
}

/** A test's timeout runs no clean-up, and names no place. So this reports shortly before it. */
function reportWhenOverdue({ waits, processes }: Brokers, overdueMs: number, say: (line: string) => void): Disposable {
  const timer = setTimeout(() => {
    say(`the run has not ended after ${overdueMs / 1000} s`);
    for (const line of waits.describe()) say(line);
    say(`logs of the brokers: ${keepLogs(processes, "tables")}`);
  }, overdueMs);
  return { [Symbol.dispose]: () => clearTimeout(timer) };
}

export async function runTableFaults(options: TableRunOptions, say: (line: string) => void) {
  await using catalog = options.outside ? await startOutsideCatalog() : undefined;
  await using brokers = new Brokers(catalog === undefined ? {} : { "table.catalog.uri": catalog.uri });
  using _report = options.overdueMs === undefined ? undefined : reportWhenOverdue(brokers, options.overdueMs, say);
  const { waits } = brokers;
  const findings: string[] = [];
  const counts: Record<string, number> = {};
  try {
    for (const id of BROKERS) await brokers.start(id);
    Object.assign(counts, await writeUnderFaults(brokers, options, say));
    const expected: (readonly string[])[] = [];
    for (const { topic, mode } of TOPICS) {
      const { lines, ends } = await waits.track(`the consumer of ${topic}`, consume(brokers.bootstrap, topic));
      expected.push(mode === "append" ? lines : keepLastValues(lines));
      counts[`${topic}: records of the consumer`] = lines.length;
      const { table } = await waits.track(`the table of ${topic} to have all records`, waitForOffsets(brokers.get(1), topic, ends));
      counts[`${topic}: files`] = table!.files!;
    }
    const queries = TOPICS.map(({ topic }) => ({ table: topic, columns: COLUMNS }));
    for (const reader of options.readers) {
      const exporting = exportTables(reader, catalog ?? lakeOf(brokers.get(2)), queries, brokers.folder.path);
      const outcomes = await waits.track(`${reader} to read the tables`, exporting);
      for (const [index, { topic }] of TOPICS.entries()) {
        const rows = readRows(outcomes[index]!);
        counts[`${topic}: rows in ${reader}`] = rows.length;
        findings.push(...compareRows(expected[index]!, rows).map((finding) => `${topic} in ${reader}: ${finding}`));
      }
    }
  } catch (error) {
    findings.push(`the run broke off: ${error}`);
  }
  for (const weir of brokers.processes)
    findings.push(...(weir.log().match(/ (?:broker\.crashed|request\.failed|table\.stopped) .*/g) ?? []));
  if (findings.length > 0 || options.logs) say(`logs of the brokers: ${keepLogs(brokers.processes, "tables")}`);
  return { findings, counts };
}

if (import.meta.main) {
  const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
  const flag = { type: "boolean", default: false } as const;
  const sizes = { records: text("1000000"), kills: text("30"), moves: text("100"), seed: text("1") };
  const { values } = parseArgs({ options: { ...sizes, readers: text(READERS.join()), outside: flag, logs: flag } });
  const [records, kills, moves, seed] = [values.records, values.kills, values.moves, values.seed].map(Number) as [
    number,
    number,
    number,
    number,
  ];
  const options = { ...values, records, kills, moves, seed, readers: values.readers.split(",") as Reader[] };
  const { findings, counts } = await runTableFaults(options, console.log);
  console.table(counts);
  console.log([...findings.slice(0, 20), `${findings.length} findings`].join("\n"));
  process.exit(findings.length === 0 ? 0 : 1);
}
