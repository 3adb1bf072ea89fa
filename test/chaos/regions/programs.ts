/** The programs of `programs/`, which are built on first use. */
import { join } from "node:path";
import { rawArguments } from "../../bench/raw-load.ts";
import { LineProgram } from "../../support/line-program.ts";
import { mustRunTool, repositoryRoot } from "../../support/tools.ts";
import { waitUntil } from "../cluster/stage.ts";

const executable = join(repositoryRoot, "build", "chaos", "region-programs");

export async function buildPrograms(): Promise<void> {
  await mustRunTool(["go", "build", "-buildvcs=false", "-o", executable, "."], { cwd: join(import.meta.dir, "programs") });
}

export interface Stored {
  readonly partition: number;
  readonly offset: number;
  /** No two records of a run have the same. */
  readonly number: number;
}

/** Times are those of the wall clock. */
export interface Seen extends Stored {
  readonly sentAtMs: number;
  /** When it was acknowledged, committed or read. */
  readonly atMs: number;
}

type Flags = Readonly<Record<string, string | number>>;

/** A producer or a consumer. */
export class Client implements AsyncDisposable {
  readonly records: Seen[] = [];
  /** By partition. */
  readonly firsts = new Map<number, Seen>();
  readonly #title: string;
  readonly #program: LineProgram;

  constructor(verb: "produce" | "consume", flags: Flags) {
    this.#title = `${verb} ${flags.topic}`;
    this.#program = new LineProgram([executable, verb, ...rawArguments(flags)], (line) => {
      const [partition = 0, offset = 0, number = 0, sentAtMs = 0, atMs = 0] = line.split(" ").map(Number);
      const record = { partition, offset, number, sentAtMs, atMs };
      this.records.push(record);
      this.firsts.getOrInsert(partition, record);
    });
  }

  /** Throws if the client ends first. */
  async waitUntil(what: string, condition: () => boolean): Promise<void> {
    await waitUntil(`${this.#title} ${what}`, async () => {
      if (this.#program.hasExited) throw new Error(`${this.#title} has ended: ${this.#program.errors}`);
      return condition();
    });
  }

  /** Answers when the last of the partitions had its first record. */
  async awaitPartitions(count: number): Promise<number> {
    await this.waitUntil("has a record of each partition", () => this.firsts.size === count);
    return Math.max(...this.firsts.values().map(({ atMs }) => atMs));
  }

  /** A producer waits for its answers, and a group member commits and leaves. */
  async stop(): Promise<void> {
    this.#program.writeLine("stop");
    await this.#waitForExit();
  }

  /** It ends at once, with its region. */
  async abandon(): Promise<void> {
    this.#program.end();
    await this.#program.exited;
  }

  async #waitForExit(): Promise<void> {
    await waitUntil(`${this.#title} ends`, async () => this.#program.hasExited);
    if ((await this.#program.exited) !== 0) throw new Error(`${this.#title} has failed: ${this.#program.errors}`);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#program.kill();
  }
}

/** `routes`: from the proxy's port to a broker's. */
export async function startNetwork(routes: ReadonlyMap<number, number>, roundTripMs: number): Promise<LineProgram> {
  const ready = Promise.withResolvers<unknown>();
  const flags = { routes: [...routes].map((ports) => ports.join(":")).join(), "round-trip": `${roundTripMs}ms` };
  const network = new LineProgram([executable, "network", ...rawArguments(flags)], ready.resolve);
  network.exited.then(() => ready.reject(new Error(`the network has ended: ${network.errors}`)));
  await ready.promise;
  return network;
}
