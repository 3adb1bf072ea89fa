/** The clients of a cluster run, as a process of their own (`load/main.go`, built on first use): told what to do by lines, answering in JSON. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { LineProgram } from "../../support/line-program.ts";
import { hasTool, mustRunTool, repositoryRoot } from "../../support/tools.ts";
import {
  type CopyHistory,
  checkCopy,
  checkEpochRises,
  checkHistory,
  type EpochRise,
  type PartitionHistory,
  type Retention,
  type Run,
} from "./check-history.ts";

const buildFolder = join(repositoryRoot, "build", "chaos");
export const loadExecutable = join(buildFolder, "cluster-load");

export const loadTopic = "cluster";
export const valueBytes = 1000;
/** With the key, the record's own fields, and the header of a batch that holds nothing else. */
export const largestRecordBytes = valueBytes + 12 + 16 + 61;

/** With `LoadOptions.light`, all partitions are written together, this many times a second. */
export const lightWritesPerSecond = 10;
const lightFlags = [`-interval=${1000 / lightWritesPerSecond}ms`, "-steps=1", "-loop-interval=2s"];

export const hasLoadClients = hasTool("go");
export const noLoadClients = "needs Go";

export async function buildLoadClients(): Promise<void> {
  mkdirSync(buildFolder, { recursive: true });
  await mustRunTool(["go", "build", "-p", "2", "-o", loadExecutable, "."], { cwd: join(import.meta.dir, "load"), timeoutMs: 600_000 });
}

/** What clients saw since `begin`, in ms. */
export interface LoadFigures {
  /** Partitions that acknowledged a record which was due after the fault. */
  readonly accepting: number;
  /** From `begin` until the last of them did. */
  readonly acceptedMs: number;
  /** The longest time that a record waited for its acknowledgement: of the worst partition, and of the 99th percentile of partitions. */
  readonly pauseMs: number;
  readonly pauseP99Ms: number;
  /** The longest time that a consumer group got nothing new of a partition. */
  readonly groupPauseMs: number;
  /** Partitions that each group follows. */
  readonly following: number;
  /** Each group has got something new of every partition since the fault. */
  readonly groupsReadOn: boolean;
  /** What producers could not send, after all retries: text and number of records. */
  readonly errors: Readonly<Record<string, number>>;
  readonly acknowledged: number;
}

export interface ClusterView {
  readonly brokers: readonly number[];
  /** Node id -> HOST:PORT. */
  readonly addresses: Readonly<Record<string, string>>;
  readonly controller: number;
  /** Node id -> partitions that it leads. */
  readonly leaders: Readonly<Record<string, number>>;
  readonly leaderOf: Readonly<Record<string, number>>;
  readonly leaderless: number;
  /** Partitions with replicas that are not in sync. */
  readonly incomplete: number;
}

/** TOPIC:PARTITION -> the address of its leader's host, or "", and its leader epoch. */
export type Owners = Readonly<Record<string, { readonly host: string; readonly epoch: number }>>;

interface LoadHistory {
  readonly partitions: readonly PartitionHistory[];
  /** Empty without an exactly-once loop. */
  readonly copies: readonly CopyHistory[];
  readonly findings: readonly string[];
  readonly reread: number;
  readonly epochRises: readonly EpochRise[];
  /** The errors that producers, consumers and transactions received in the whole run, after all retries: text and count. */
  readonly clientErrors: Readonly<Record<string, number>>;
}

export interface LoadOptions {
  readonly bootstrap: string;
  readonly partitions: number;
  readonly rate: number;
  readonly seed: number;
  /** Also run a loop that consumes, transforms and produces in transactions. */
  readonly transactions: boolean;
  /** Clients are set up as in an application, not to measure pauses (`load/patient.go`). */
  readonly patient: boolean;
  /** Of patient clients, in place of franz-go's five minutes. */
  readonly metadataMaxAgeMs?: number;
  /** Also run a consumer group with the protocol of KIP-848. */
  readonly bothProtocols?: boolean;
  /** `probe` will be called. It needs a single bootstrap address. */
  readonly probes?: boolean;
  /** Few requests and few transactions, so that the load takes little CPU. */
  readonly light?: boolean;
  /** Put before the program, to run it on another machine. */
  readonly wrapper?: readonly string[];
  /** Name -> the file of its network namespace. Each zone gets a producer, a member of each group, a copier and a reader of the copies. */
  readonly zones?: Readonly<Record<string, string>>;
  /** `takeLatencies` will be called. Each write to a partition is then one batch of 64 KiB. */
  readonly measured?: {
    readonly topic: string;
    /** For each partition, the index of its producer's zone. */
    readonly writers: readonly number[];
    /** Producers choose the partitions themselves, in their own zone unless records have keys (`load/application.go`). */
    readonly application?: { readonly protocol: "consumer" | "share"; readonly hasKeys: boolean } | undefined;
  };
}

/** Counted from the time at which a record was due. */
interface Latency {
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** Of keys and values. */
  readonly bytes: number;
}

export interface Latencies {
  readonly acknowledged: Latency;
  /** Of Produce requests, counted from when they were sent. */
  readonly requests: Omit<Latency, "bytes">;
  readonly read: Latency;
  readonly meanBatchBytes: number;
}

/** So many records fill a batch of 64 KiB. */
const BATCH_RECORDS = 64;

function listZoneFlags({ zones = {}, measured, partitions, rate }: LoadOptions): string[] {
  const flags = Object.entries(zones).map(([name, file]) => `-zone=${name}=${file}`);
  if (flags.length > 0) flags.push(`-producers=${flags.length}`, `-members=${flags.length}`);
  if (measured === undefined) return flags;
  const { application } = measured;
  const interval = `-interval=${Math.floor((1e9 * partitions * BATCH_RECORDS * valueBytes) / rate)}ns`;
  return [
    ...flags,
    "-latencies",
    ...(application === undefined ? [] : [`-application=${application.protocol}`, `-keys=${application.hasKeys}`]),
    `-topic=${measured.topic}`,
    `-writers=[${measured.writers}]`,
    interval,
    `-steps=${partitions}`,
  ];
}

/** What a broker answered after others had taken over from it. */
export interface StaleVerdict {
  readonly findings: readonly string[];
  /** Name of the request -> its error code, or "none". */
  readonly answers: Readonly<Record<string, string>>;
}

export interface LoadVerdict {
  readonly findings: readonly string[];
  readonly clientErrors: readonly string[];
  readonly acknowledged: number;
  /** Records that the exactly-once loop had to copy. */
  readonly copied: number;
  /** New epochs and ids of the idempotent producers, also the excused ones. */
  readonly epochRises: number;
}

export class LoadClients {
  private readonly program: LineProgram;
  private readonly waiting: PromiseWithResolvers<unknown>[] = [];

  private constructor(options: LoadOptions) {
    const flags = ["bootstrap", "partitions", "rate", "seed", "transactions", "patient"] as const;
    const { wrapper = [], bothProtocols = false, probes = false } = options;
    const command = [
      ...[...wrapper, loadExecutable, `-record-bytes=${valueBytes}`, `-both-protocols=${bothProtocols}`, `-probes=${probes}`],
      ...(options.light === true ? lightFlags : []),
      ...listZoneFlags(options),
      ...(options.metadataMaxAgeMs === undefined ? [] : [`-metadata-max-age=${options.metadataMaxAgeMs}ms`]),
      ...flags.map((flag) => `-${flag}=${options[flag]}`),
    ];
    this.program = new LineProgram(command, (line) => this.take(JSON.parse(line)));
    this.program.exited.then((code) => {
      for (const answer of this.waiting.splice(0)) answer.reject(new Error(`the clients ended with ${code}: ${this.program.errors}`));
    });
  }

  /** Clients that produce and consume. */
  static async start(options: LoadOptions): Promise<LoadClients> {
    await buildLoadClients();
    const clients = new LoadClients(options);
    await clients.answer();
    return clients;
  }

  /** The end of what the clients complained about. */
  get errors(): string {
    return this.program.errors;
  }

  private answer(): Promise<unknown> {
    const answer = Promise.withResolvers<unknown>();
    this.waiting.push(answer);
    return answer.promise;
  }

  private take(answer: { readonly error?: string }): void {
    const waiting = this.waiting.shift();
    if (answer.error === undefined) waiting?.resolve(answer);
    else waiting?.reject(new Error(answer.error));
  }

  private ask(command: string): Promise<unknown> {
    if (this.program.hasExited) throw new Error(`the clients have ended: ${this.program.errors}`);
    const answer = this.answer();
    this.program.writeLine(command);
    return answer;
  }

  /** A window of measurement begins. */
  async begin(): Promise<void> {
    await this.ask("begin");
  }

  /** The fault is complete: only what is acknowledged of later records shows that a partition accepts writes. */
  async markFault(): Promise<void> {
    await this.ask("fault");
  }

  figures(): Promise<LoadFigures> {
    return this.ask("figures") as Promise<LoadFigures>;
  }

  /** Since the last call. */
  takeLatencies(): Promise<Latencies> {
    return this.ask("latencies") as Promise<Latencies>;
  }

  /** As the broker at `address` tells it, or any broker. */
  describe(address = ""): Promise<ClusterView> {
    return this.ask(`describe ${address}`) as Promise<ClusterView>;
  }

  /** Of all topics, as the broker at `address` tells them. */
  readOwners(address: string): Promise<Owners> {
    return this.ask(`owners ${address}`) as Promise<Owners>;
  }

  /** Records a second, for each partition. */
  async setRates(rates: readonly number[]): Promise<void> {
    await this.ask(`rates ${rates.join(",")}`);
  }

  /** Until `endOutage`, a failed connection is no error of a client. A failed send still is. */
  async beginOutage(): Promise<void> {
    await this.ask("outage on");
  }

  /** Answers the errors that were excused: text and count. */
  async endOutage(): Promise<Readonly<Record<string, number>>> {
    return ((await this.ask("outage off")) as { readonly excused: Record<string, number> }).excused;
  }

  /** Resolves when a new client can use every partition. Rejects with the last obstacle after `limitMs`. */
  async probe(limitMs: number): Promise<void> {
    await this.ask(`probe ${Math.ceil(limitMs)}`);
  }

  /** Preferred leaders lead again. */
  async electPreferred(): Promise<void> {
    await this.ask("elect");
  }

  /** Every partition moves to the next broker. Answers how many did. */
  async move(): Promise<number> {
    return ((await this.ask("move")) as { readonly moved: number }).moved;
  }

  /** Finds a partition and a group of this broker, and opens connections to it for `askSleeping`. */
  async prepareQuestion(nodeId: number): Promise<void> {
    await this.ask(`prepare ${nodeId}`);
  }

  /** Commits another offset of that group to its new coordinator, and sends the questions of `load/stale.go` to the old one. */
  async askSleeping(): Promise<void> {
    await this.ask("pose");
  }

  /** Waits up to 5 s for the answers. */
  judgeWoken(): Promise<StaleVerdict> {
    return this.ask("judge") as Promise<StaleVerdict>;
  }

  /** Replaces every client, one by one, by one that logs in over TLS. The file holds its settings (`load/secure.go`). */
  async secure(file: string): Promise<void> {
    await this.ask(`secure ${file}`);
  }

  /** Ends the load, reads everything once more, and judges the history. */
  async finish(retention: Retention): Promise<LoadVerdict> {
    let history: LoadHistory;
    try {
      history = (await this.ask("finish")) as LoadHistory;
    } catch (error) {
      return { findings: [`no history: ${error}`], clientErrors: [], acknowledged: 0, copied: 0, epochRises: 0 };
    }
    return {
      findings: [
        ...history.findings,
        ...history.partitions.flatMap((partition, index) => checkHistory(index, partition, retention)),
        ...history.copies.flatMap((copy, index) => checkCopy(index, copy)),
        ...checkEpochRises(history.epochRises),
      ],
      clientErrors: Object.entries(history.clientErrors).map(([text, count]) => `${count} times at a client: ${text}`),
      acknowledged: countAcknowledged(history.partitions),
      copied: countAcknowledged(history.copies),
      epochRises: history.epochRises.length,
    };
  }

  async end(): Promise<void> {
    await this.program.kill();
  }
}

function countAcknowledged(histories: readonly { readonly acknowledged: readonly Run[] | null }[]): number {
  return histories.flatMap(({ acknowledged }) => acknowledged ?? []).reduce((sum, run) => sum + run.count, 0);
}
