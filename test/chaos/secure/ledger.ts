/** The application in a secured cluster's runs (`../python/ledger.py` or `Ledger.java`): deployed again with other settings, its history judged as that of the load. */
import { join } from "node:path";
import { javaProgram, kafkaPeerHome, SHORT_LIVED } from "../../conformance/support/clients.ts";
import { compileJava } from "../../support/compile-java.ts";
import { python, whyNoPythonClient } from "../../support/installed-tools.ts";
import { LineProgram } from "../../support/line-program.ts";
import { repositoryRoot } from "../../support/tools.ts";
import { checkGroup, checkReread, type Run } from "../cluster/check-history.ts";

export const LIBRDKAFKA_LEDGER = [python, join(import.meta.dir, "..", "python", "ledger.py")];
const partitions = 4;
const deadlineMs = 60_000;

const missing = whyNoPythonClient("confluent-kafka");
export const hasLedger = missing === undefined;
export const noLedger = missing ?? "";

/** Compiles the application on Java, and resolves with its command. */
export async function prepareJavaLedger(): Promise<readonly string[]> {
  const classes = join(repositoryRoot, "build", "conformance", "Ledger");
  await compileJava(classes, join(kafkaPeerHome, "tools-lib", "*"), join(import.meta.dir, "Ledger.java"));
  return javaProgram("tools", classes, "Ledger", ["-Xmx256m", ...SHORT_LIVED]);
}

interface Partition {
  readonly acknowledged: Run[];
  readonly failed: Run[];
  readonly group: Run[];
  end: number;
  read: number;
}

export class Ledger {
  readonly topic: string;
  readonly #command: readonly string[];
  /** The longest time without a write or a read in one partition, within one run of the program. */
  readonly #pausesMs = { wrote: 0, read: 0 };
  readonly #lastMs = new Map<string, number>();
  readonly #partitions: Partition[] = Array.from({ length: partitions }, () => ({
    acknowledged: [],
    failed: [],
    group: [],
    end: 0,
    read: 0,
  }));
  readonly #errors: string[] = [];
  #next = Array.from({ length: partitions }, () => 0).join(",");
  #running: LineProgram | undefined;
  #isReady = Promise.withResolvers<void>();

  constructor(topic = "ledger", command: readonly string[] = LIBRDKAFKA_LEDGER) {
    this.topic = topic;
    this.#command = command;
  }

  get figures() {
    const count = (list: "acknowledged" | "failed" | "group"): number =>
      this.#partitions.flatMap((partition) => partition[list]).reduce((sum, run) => sum + run.count, 0);
    const pauses = { writePauseMs: Math.round(this.#pausesMs.wrote), readPauseMs: Math.round(this.#pausesMs.read) };
    return { acknowledged: count("acknowledged"), read: count("group"), failed: count("failed"), reports: this.#errors.length, ...pauses };
  }

  /** Ends the running one in order first. */
  async deploy(settings: Readonly<Record<string, string>>): Promise<void> {
    await this.#stop();
    await this.#start(settings, this.#next);
  }

  /** Resolves when it can be ended in order, or has ended. */
  async #start(settings: Readonly<Record<string, string>>, next: string): Promise<void> {
    this.#isReady = Promise.withResolvers();
    this.#lastMs.clear();
    this.#running = new LineProgram([...this.#command, this.topic, JSON.stringify(settings), next], (line) => this.#take(line));
    await Promise.race([this.#isReady.promise, this.#running.exited]);
  }

  /** Resolves when `count` records of each partition, written from now on, have been read. */
  async waitWorking(count = 1): Promise<void> {
    const ends = this.#partitions.map(({ end }) => end + count);
    await this.#waitRead(ends);
  }

  async #waitRead(ends: readonly number[]): Promise<void> {
    const started = performance.now();
    while (this.#partitions.some(({ read }, index) => read < (ends[index] ?? 0))) {
      if (performance.now() - started > deadlineMs) throw new Error(`the application of ${this.topic} does not work: ${this.#describe()}`);
      await Bun.sleep(20);
    }
  }

  /** Ends it when all has been read; answers what it reported, and what is wrong with its history. */
  async finish(settings: Readonly<Record<string, string>>): Promise<readonly string[]> {
    await this.#stop();
    await this.#start(settings, "");
    await this.#waitRead(this.#partitions.map(({ end }) => end));
    await this.#stop();
    const findings = this.#partitions.flatMap((partition, index) => checkGroup(index, partition));
    return [...this.#errors, ...findings].map((finding) => `${this.topic}: ${finding}`);
  }

  async kill(): Promise<void> {
    await this.#running?.kill();
  }

  #describe(): string {
    const progress = this.#partitions.map(({ read, end }) => `read ${read} of ${end}`);
    return [...progress, ...this.#errors.slice(-10), this.#running?.errors].join("\n");
  }

  async #stop(): Promise<void> {
    const code = await this.#running?.stop(deadlineMs);
    if (code !== undefined && code !== 0) this.#errors.push(`ended with ${code}: ${this.#running?.errors}`);
  }

  #notePause(kind: "wrote" | "read", key: string): void {
    const nowMs = performance.now();
    this.#pausesMs[kind] = Math.max(this.#pausesMs[kind], nowMs - (this.#lastMs.get(key) ?? nowMs));
    this.#lastMs.set(key, nowMs);
  }

  #take(line: string): void {
    const [kind, index, number, detail] = line.split(" ");
    const partition = this.#partitions[Number(index)];
    if (kind === "wrote" || kind === "read") this.#notePause(kind, `${kind} ${index}`);
    if (kind === "ready") this.#isReady.resolve();
    else if (kind === "next") this.#next = index ?? "";
    else if (kind === "wrote" && partition !== undefined) {
      partition.end = Number(detail) + 1;
      add(partition.acknowledged, Number(number), Number(detail));
    } else if (kind === "read" && partition !== undefined) {
      // A successor may read again what was not committed.
      if (Number(detail) < partition.read) {
        this.#errors.push(...checkReread(Number(index), partition.group, Number(number), Number(detail)));
        return;
      }
      partition.read = Number(detail) + 1;
      add(partition.group, Number(number), Number(detail));
    } else {
      if (kind === "lost" && partition !== undefined) add(partition.failed, Number(number), -1);
      this.#errors.push(line);
    }
  }
}

/** Numbers and offsets grow together, so that a history is few runs. */
function add(runs: Run[], counter: number, offset: number): void {
  const last = runs.at(-1);
  if (last !== undefined && offset >= 0 && counter === last.counter + last.count && offset === last.offset + last.count) {
    runs[runs.length - 1] = { ...last, count: last.count + 1 };
  } else runs.push({ counter, offset, count: 1 });
}
