/** The application on librdkafka in a secured cluster's runs (`../python/ledger.py`): deployed again with other settings, its history judged as that of the load. */
import { join } from "node:path";
import { python, whyNoPythonClient } from "../../support/installed-tools.ts";
import { LineProgram } from "../../support/line-program.ts";
import { checkGroup, checkReread, type Run } from "../cluster/check-history.ts";

const program = join(import.meta.dir, "..", "python", "ledger.py");
const partitions = 4;
const deadlineMs = 60_000;

const missing = whyNoPythonClient("confluent-kafka");
export const hasLedger = missing === undefined;
export const noLedger = missing ?? "";

interface Partition {
  readonly acknowledged: Run[];
  readonly failed: Run[];
  readonly group: Run[];
  end: number;
  read: number;
}

export class Ledger {
  readonly topic = "ledger";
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

  /** Ends the running one in order first. */
  async deploy(settings: Readonly<Record<string, string>>): Promise<void> {
    await this.#stop();
    await this.#start(settings, this.#next);
  }

  /** Resolves when it can be ended in order, or has ended. */
  async #start(settings: Readonly<Record<string, string>>, next: string): Promise<void> {
    this.#isReady = Promise.withResolvers();
    this.#running = new LineProgram([python, program, this.topic, JSON.stringify(settings), next], (line) => this.#take(line));
    await Promise.race([this.#isReady.promise, this.#running.exited]);
  }

  /** Resolves when records written from now on have been read. */
  async waitWorking(): Promise<void> {
    const ends = this.#partitions.map(({ end }) => end + 1);
    await this.#waitRead(ends);
  }

  async #waitRead(ends: readonly number[]): Promise<void> {
    const started = performance.now();
    while (this.#partitions.some(({ read }, index) => read < (ends[index] ?? 0))) {
      if (performance.now() - started > deadlineMs)
        throw new Error(`the application on librdkafka does not work: ${this.#running?.errors}`);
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
    return [...this.#errors, ...findings].map((finding) => `librdkafka: ${finding}`);
  }

  async kill(): Promise<void> {
    await this.#running?.kill();
  }

  async #stop(): Promise<void> {
    const code = await this.#running?.stop(deadlineMs);
    if (code !== undefined && code !== 0) this.#errors.push(`ended with ${code}: ${this.#running?.errors}`);
  }

  #take(line: string): void {
    const [kind, index, number, detail] = line.split(" ");
    const partition = this.#partitions[Number(index)];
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
