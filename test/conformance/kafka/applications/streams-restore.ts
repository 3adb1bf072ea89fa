/**
 * A Kafka Streams application that has lost its state folder, and reads its table again from the changelog (streams/StreamsRestore.java). The table must be the one
 * that its inputs make: no key is missing, none is old, and none that was deleted is back.
 */
import { rmSync } from "node:fs";
import type { LineProgram } from "../../../support/line-program.ts";
import { startStreams } from "./streams-program.ts";

export interface Updates {
  readonly keys: number;
  /** Updates of each key. */
  readonly rounds: number;
}

export type Guarantee = "at_least_once" | "exactly_once_v2";

export interface ApplicationOptions {
  readonly bootstrap: string;
  readonly guarantee: Guarantee;
  readonly stateFolder: string;
  /** Settings of its changelog. */
  readonly topicConfigs: Readonly<Record<string, string>>;
  readonly updates: Updates;
  readonly jvmOptions?: readonly string[];
}

export interface Restored {
  /** From the start of the application until its state is RUNNING. */
  readonly ms: number;
  readonly records: number;
  readonly readBytes: number;
  /** Of the application. */
  readonly cpuMs: number;
  readonly table: { readonly right: number; readonly wrong: number; readonly returned: number; readonly missing: number };
}

export const INPUT_TOPIC = "in";
/** As in StreamsRestore.java. */
const KEYS_OF_INPUT = 100;

const STUCK_MS = 120_000;
const CLOSE_MS = 60_000;
const POLL_MS = 20;

export async function produceInputs(bootstrap: string, { keys, rounds }: Updates): Promise<void> {
  const producer = startStreams("StreamsRestore", ["produce", bootstrap, String(keys), String(rounds)], () => {});
  if ((await producer.exited) !== 0) throw new Error(producer.errors);
}

/** Each run of the application: what it has said last of each kind. */
class Application {
  readonly #program: LineProgram;
  readonly #said = new Map<string, readonly number[]>();

  constructor({ bootstrap, guarantee, stateFolder, topicConfigs, updates, jvmOptions }: ApplicationOptions) {
    const configs = Object.entries(topicConfigs).map(([name, value]) => `${name}=${value}`);
    const args = [
      "run",
      bootstrap,
      getApplicationId(guarantee),
      guarantee,
      stateFolder,
      String(updates.keys),
      String(updates.rounds),
      ...configs,
    ];
    const take = (line: string): void => {
      const [kind = "", ...numbers] = line.split(" ");
      this.#said.set(kind, numbers.map(Number));
    };
    this.#program = startStreams("StreamsRestore", args, take, jvmOptions);
  }

  /** The last line of this kind, once it is as wanted. Gives up when no line has come for long. */
  async until(kind: string, isWanted: (first: number) => boolean = () => true): Promise<readonly number[]> {
    let before: readonly number[] | undefined;
    for (let deadline = performance.now() + STUCK_MS; performance.now() < deadline; await Bun.sleep(POLL_MS)) {
      const numbers = this.#said.get(kind);
      if (numbers !== undefined && isWanted(numbers[0] ?? 0)) return numbers;
      if (this.#program.hasExited) break;
      if (numbers !== before) deadline = performance.now() + STUCK_MS;
      before = numbers;
    }
    throw new Error(`the application says ${kind} ${before}\n${this.#program.errors}`);
  }

  async compare(): Promise<Restored["table"]> {
    this.#said.delete("table");
    this.#program.writeLine("compare");
    const [right = 0, wrong = 0, returned = 0, missing = 0] = await this.until("table");
    return { right, wrong, returned, missing };
  }

  /** Leaves its group. */
  async close(): Promise<void> {
    this.#program.end();
    const timer = setTimeout(() => void this.#program.kill(), CLOSE_MS);
    const code = await this.#program.exited;
    clearTimeout(timer);
    if (code !== 0) throw new Error(`the application ended with ${code}: ${this.#program.errors}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#program.kill();
  }
}

export function getApplicationId(guarantee: Guarantee): string {
  return `restore-${guarantee}`;
}

export function getChangelog(guarantee: Guarantee): string {
  return `${getApplicationId(guarantee)}-table-changelog`;
}

const countInputs = ({ keys, rounds }: Updates): number => Math.ceil(keys / KEYS_OF_INPUT) * rounds;

/** Runs the application until it has taken all inputs. */
export async function fillTable(options: ApplicationOptions): Promise<Restored["table"]> {
  await using application = new Application(options);
  await application.until("inputs", (count) => count === countInputs(options.updates));
  const table = await application.compare();
  await application.close();
  return table;
}

/** The same for exactly once, with a kill after a third of the inputs: the changelog has an aborted transaction then. */
export async function fillTableDespiteKill(options: ApplicationOptions): Promise<Restored["table"]> {
  {
    await using killed = new Application(options);
    await killed.until("inputs", (count) => count >= countInputs(options.updates) / 3);
  }
  await using application = new Application(options);
  await application.until("running");
  let table = await application.compare();
  // Nobody knows how many inputs were committed before the kill.
  for (const deadline = performance.now() + STUCK_MS; !isRight(table) && performance.now() < deadline; await Bun.sleep(POLL_MS)) {
    table = await application.compare();
  }
  await application.close();
  return table;
}

const isRight = ({ wrong, returned, missing }: Restored["table"]): boolean => wrong + returned + missing === 0;

/** Deletes the application's state folder and runs it until it has its table again. */
export async function restoreTable(options: ApplicationOptions): Promise<Restored> {
  rmSync(options.stateFolder, { recursive: true });
  await using application = new Application(options);
  const [ms = 0, records = 0, readBytes = 0, cpuMs = 0] = await application.until("running");
  const table = await application.compare();
  await application.close();
  return { ms, records, readBytes, cpuMs, table };
}
