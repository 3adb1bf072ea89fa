/**
 * Applications with Java's clients, librdkafka and franz-go at their defaults. Each has a topic of its own and several roles. The role
 * `producer` writes a record to each partition in every interval, and `consumer` reads them in a group. An application prints these lines:
 *
 *   done ROLE PARTITION MADE_MS NOW_MS   a record was acknowledged, read or committed. Both times are those of the wall clock.
 *   error ROLE TEXT                      an error has reached the application, or a member has lost its partitions
 *   ended ROLE TEXT                      the same, and the role does nothing more
 *   committed ROLE                       a member of a group has committed its offsets, which a line on stdin asks for
 *
 * Those with Java and librdkafka end with their stdin.
 */
import { join } from "node:path";
import { javaProgram, SHORT_LIVED } from "../../conformance/support/clients.ts";
import { compileJava } from "../../support/compile-java.ts";
import { kafkaPeerHome, python, whyNoKafkaPeer, whyNoPythonClient } from "../../support/installed-tools.ts";
import { LineProgram } from "../../support/line-program.ts";
import { repositoryRoot } from "../../support/tools.ts";
import { buildLoadClients, hasLoadClients, loadExecutable, noLoadClients } from "../cluster/load-clients.ts";
import { waitUntil } from "../cluster/stage.ts";
import type { Hosts } from "./hosts.ts";
import type { Machine } from "./machine.ts";

export const PARTITIONS = 12;

const chaosFolder = join(import.meta.dir, "..");
const classes = join(repositoryRoot, "build", "chaos", "connected");

export interface Library {
  readonly name: string;
  readonly writers: readonly string[];
  /** The roles that read the producer's records in a group. */
  readonly members: readonly string[];
  readonly whyNot: () => string | undefined;
  readonly build?: () => Promise<unknown>;
  readonly command: (bootstrap: string, topic: string, intervalMs: number) => readonly string[];
  /** The arguments for timeouts of 5 s. */
  readonly shortTimeouts: readonly string[];
}

const SIMPLE_ROLES = { writers: ["producer"], members: ["consumer"] };

function javaLibrary(program: string): Library {
  return {
    name: "Java",
    ...SIMPLE_ROLES,
    whyNot: whyNoKafkaPeer,
    build: () => {
      const sources = join(chaosFolder, "java");
      const jars = join(kafkaPeerHome, "streams-lib", "*");
      return compileJava(classes, jars, join(sources, `${program}.java`));
    },
    command: (bootstrap, topic, intervalMs) => [
      ...javaProgram("streams", classes, program, ["-Xmx256m", "-Djava.io.tmpdir=tmp", ...SHORT_LIVED]),
      ...[bootstrap, topic, `${PARTITIONS}`, `${intervalMs}`],
    ],
    shortTimeouts: ["request.timeout.ms=5000", "socket.connection.setup.timeout.ms=5000", "socket.connection.setup.timeout.max.ms=5000"],
  };
}

export const java = javaLibrary("ConnectedClient");

/** The numbers are those of the KIPs that define `group.protocol=consumer` and `group.protocol=streams`. */
export const everyJavaClient: Library = {
  ...javaLibrary("EveryJavaClient"),
  writers: ["producer", "transactions", "long-transactions"],
  members: ["consumer", "consumer-848", "streams", "streams-1071"],
};

export const librdkafka: Library = {
  name: "librdkafka",
  ...SIMPLE_ROLES,
  whyNot: () => whyNoPythonClient("confluent-kafka"),
  command: (bootstrap, topic, intervalMs) => [
    ...[python, join(chaosFolder, "python", "connected_client.py")],
    ...[bootstrap, topic, `${PARTITIONS}`, `${intervalMs}`],
  ],
  shortTimeouts: ["socket.timeout.ms=5000", "request.timeout.ms=5000", "socket.connection.setup.timeout.ms=5000"],
};

export const franzGo: Library = {
  name: "franz-go",
  ...SIMPLE_ROLES,
  whyNot: () => (hasLoadClients ? undefined : noLoadClients),
  build: buildLoadClients,
  command: (bootstrap, topic, intervalMs) => [
    loadExecutable,
    ...[`-bootstrap=${bootstrap}`, `-connected=${topic}`, `-partitions=${PARTITIONS}`, `-interval=${intervalMs}ms`],
  ],
  shortTimeouts: ["-timeout=5s"],
};

export interface ApplicationOptions {
  readonly title: string;
  readonly topic: string;
  readonly intervalMs: number;
  readonly args?: readonly string[];
  /** The default is the clients' machine. */
  readonly machine?: Pick<Machine, "wrapper">;
}

/** What a role has done with the records that were made since `begin`. */
export class Progress {
  /** Partition -> how long after `begin` its first record was done. */
  readonly firstMs = new Map<number, number>();
  /** Partition -> when its newest record was made. */
  readonly newestMs = new Map<number, number>();
  /** "PARTITION MADE_MS" of each record. */
  readonly records = new Set<string>();
  /** The partition of each record that came a second time, and of each other one that came after a newer one. */
  readonly doubled: number[] = [];
  readonly overtaken: number[] = [];
  /** The record that has waited longest. */
  longest = { waitMs: 0, partition: 0, madeMs: 0 };
}

export class Application {
  readonly title: string;
  readonly topic: string;
  readonly library: Library;
  /** "ROLE TEXT" of each error since the start. */
  readonly errors: string[] = [];
  readonly #program: LineProgram;
  readonly #progress = new Map<string, Progress>();
  readonly #committed = new Set<string>();
  readonly #ended = new Set<string>();
  /** By the wall clock, which the machines share. */
  #sinceMs = 0;

  private constructor({ title, topic }: ApplicationOptions, library: Library, command: readonly string[]) {
    this.title = title;
    this.topic = topic;
    this.library = library;
    this.begin();
    this.#program = new LineProgram(command, (line) => this.#take(line));
  }

  /** The library must be built. The application ends with its machine. */
  static async start(hosts: Hosts, library: Library, options: ApplicationOptions): Promise<Application> {
    const { topic, machine = hosts.clients } = options;
    for (const name of library.writers.length > 1 ? [topic, `${topic}-out`] : [topic]) {
      await hosts.weir(["topic", "create", name, "--partitions", `${PARTITIONS}`, "--bootstrap-server", hosts.bootstrap]);
    }
    return Application.run(library, hosts.bootstrap, { ...options, machine });
  }

  /** The topic must exist. */
  static run(
    library: Library,
    bootstrap: string,
    options: ApplicationOptions & Required<Pick<ApplicationOptions, "machine">>,
  ): Application {
    const { topic, intervalMs, args = [], machine } = options;
    return new Application(options, library, [...machine.wrapper, ...library.command(bootstrap, topic, intervalMs), ...args]);
  }

  [Symbol.dispose](): void {
    this.#program.end();
  }

  /** By role. */
  get progress(): ReadonlyMap<string, Progress> {
    return this.#progress;
  }

  /** Only records that are made from now on count. */
  begin(): void {
    this.#sinceMs = Date.now();
    for (const role of [...this.library.writers, ...this.library.members]) this.#progress.set(role, new Progress());
  }

  /** Resolves when every role has done a record of every partition that was made after `madeMs`. */
  waitWorking(madeMs = 0, limitMs?: number): Promise<void> {
    const isBehind = ({ newestMs }: Progress): boolean => newestMs.size < PARTITIONS || Math.min(...newestMs.values()) < madeMs;
    const listLate = () => [...this.#progress].filter(([, each]) => isBehind(each)).map(([role]) => role);
    return this.#waitFor("uses every partition", listLate, limitMs);
  }

  /** Resolves when every member has committed its offsets. That proves that it reaches its coordinator, and is still in its group. */
  commit(): Promise<void> {
    this.#committed.clear();
    this.#program.writeLine("commit");
    return this.#waitFor("commits", () => this.library.members.filter((role) => !this.#committed.has(role)));
  }

  async #waitFor(what: string, listLate: () => readonly string[], limitMs?: number): Promise<void> {
    const isDone = async (): Promise<boolean> => {
      if (this.#program.hasExited) throw new Error(`it has ended: ${this.#program.errors}`);
      const late = listLate().filter((role) => !this.#ended.has(role));
      if (late.length > 0) throw new Error(`it waits for ${late.join(", ")}`);
      return true;
    };
    await waitUntil(`${this.title} ${what}`, isDone, limitMs === undefined ? {} : { limitMs });
  }

  #take(line: string): void {
    const [word, role = "", ...rest] = line.split(" ");
    if (word === "ended") this.#ended.add(role);
    if (word === "error" || word === "ended") this.errors.push([role, ...rest].join(" "));
    if (word === "committed") this.#committed.add(role);
    const [partition = 0, madeMs = 0, nowMs = 0] = rest.map(Number);
    const progress = this.#progress.get(role);
    if (word !== "done" || progress === undefined || madeMs <= this.#sinceMs) return;
    if (!progress.firstMs.has(partition)) progress.firstMs.set(partition, nowMs - this.#sinceMs);
    const newestMs = progress.newestMs.get(partition) ?? 0;
    if (progress.records.has(`${partition} ${madeMs}`)) progress.doubled.push(partition);
    else if (madeMs < newestMs) progress.overtaken.push(partition);
    progress.newestMs.set(partition, Math.max(newestMs, madeMs));
    progress.records.add(`${partition} ${madeMs}`);
    if (nowMs - madeMs > progress.longest.waitMs) progress.longest = { waitMs: nowMs - madeMs, partition, madeMs };
  }
}
