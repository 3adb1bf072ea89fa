/**
 * One process with nine clients of one library. This file offers the load and keeps the time, so a client that stalls still has work due.
 *
 *   to it     ROLE ID BYTES     a writer sends a record with the key ID, or commits an offset
 *             hurry             consumers stop keeping their lag
 *   from it   done ROLE ID      the record is acknowledged, committed or read
 *             error ROLE TEXT   an error has reached the application
 */
import { join } from "node:path";
import { javaProgram, SHORT_LIVED } from "../../conformance/support/clients.ts";
import { Meter, type Work } from "../../sim/ordinary/meter.ts";
import { compileJava } from "../../support/compile-java.ts";
import { kafkaPeerHome, python, whyNoKafkaPeer, whyNoPythonClient } from "../../support/installed-tools.ts";
import { LineProgram } from "../../support/line-program.ts";
import { repositoryRoot } from "../../support/tools.ts";

const CLASSES = join(repositoryRoot, "build", "chaos", "ordinary");
export const LIBRARIES = ["java", "librdkafka"] as const;
export const TOPICS = ["plain", "bulk", "transactions"] as const;
/** A ring of 16 MiB holds 13 to 27 s of the tuned producers' records. */
export const LAGS_MS = { memory: 6_000, bucket: 35_000 };
const TICK_MS = 100;

interface RoleShape {
  readonly name: string;
  readonly topic: (typeof TOPICS)[number];
  /** What it waits for at its leader. */
  readonly part: "wal" | "memory" | "bucket";
  /** It also waits for the WAL of a coordinator. */
  readonly isCoordinated?: boolean;
  readonly offers?: { readonly count: number; readonly bytes: number; readonly everyTicks: number };
  readonly reads?: { readonly writer: string; readonly lagMs: number };
}

const ROLES: readonly RoleShape[] = [
  { name: "producer", topic: "plain", part: "wal", offers: { count: 1, bytes: 1_000, everyTicks: 1 } },
  { name: "tuned-producer", topic: "bulk", part: "wal", offers: { count: 6, bytes: 10_000, everyTicks: 1 } },
  { name: "transactions", topic: "transactions", part: "wal", isCoordinated: true, offers: { count: 3, bytes: 1_000, everyTicks: 10 } },
  { name: "commits", topic: "plain", part: "wal", isCoordinated: true, offers: { count: 1, bytes: 1, everyTicks: 10 } },
  { name: "consumer", topic: "plain", part: "memory", reads: { writer: "producer", lagMs: 0 } },
  { name: "tuned-consumer", topic: "bulk", part: "memory", reads: { writer: "tuned-producer", lagMs: 0 } },
  { name: "from-memory", topic: "bulk", part: "memory", reads: { writer: "tuned-producer", lagMs: LAGS_MS.memory } },
  { name: "from-bucket", topic: "bulk", part: "bucket", reads: { writer: "tuned-producer", lagMs: LAGS_MS.bucket } },
  { name: "read-committed", topic: "transactions", part: "memory", isCoordinated: true, reads: { writer: "transactions", lagMs: 0 } },
];

export interface Role extends RoleShape {
  readonly title: string;
  readonly topicName: string;
  readonly meter: Meter;
  /** By id. */
  readonly open: Map<string, Work>;
  /** The ids that a consumer has read. It may read a record before its producer has the acknowledgement. */
  readonly read: Set<string>;
  lastDoneMs: number;
}

export function whyNoApplications(): string | undefined {
  return whyNoKafkaPeer() ?? whyNoPythonClient("confluent-kafka");
}

export function buildApplications(): Promise<void> {
  return compileJava(CLASSES, join(kafkaPeerHome, "streams-lib", "*"), join(import.meta.dir, "..", "java", "OrdinaryClients.java"));
}

export class Application implements AsyncDisposable {
  readonly library: (typeof LIBRARIES)[number];
  readonly roles: readonly Role[];
  readonly errors: string[] = [];
  /** It offers so many times its usual load. */
  burst = 1;
  program!: LineProgram;
  readonly #bootstrap: string;
  readonly #timer = setInterval(() => this.#offer(), TICK_MS);
  #ticks = 0;
  #nextId = 0;

  constructor(library: Application["library"], bootstrap: string) {
    this.library = library;
    this.#bootstrap = bootstrap;
    this.roles = ROLES.map((shape) => ({
      ...{ ...shape, title: `${library} ${shape.name}`, topicName: `${library}-${shape.topic}` },
      ...{ meter: new Meter(), open: new Map(), read: new Set(), lastDoneMs: 0 },
    }));
    this.start();
  }

  start(): void {
    const program =
      this.library === "java"
        ? javaProgram("streams", CLASSES, "OrdinaryClients", ["-Xmx256m", ...SHORT_LIVED])
        : [python, join(import.meta.dir, "..", "python", "ordinary_clients.py")];
    const command = [...program, this.#bootstrap, this.library, `${LAGS_MS.memory}`, `${LAGS_MS.bucket}`];
    this.program = new LineProgram(command, (line) => this.#take(line));
  }

  /** kill -9. What its writers had not finished has an unknown outcome. */
  async kill(): Promise<void> {
    await this.program.kill();
    for (const { meter, open } of this.roles.filter(({ offers }) => offers !== undefined)) {
      meter.dropOpen();
      open.clear();
    }
  }

  /** The load ends, and consumers read the rest at once. */
  finish(): void {
    clearInterval(this.#timer);
    this.program.writeLine("hurry");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#timer);
    await this.program.kill();
  }

  #offer(): void {
    this.#ticks++;
    if (this.program.hasExited) return;
    for (const { name, offers, meter, open } of this.roles) {
      if (offers === undefined || this.#ticks % offers.everyTicks !== 0) continue;
      for (let left = offers.count * this.burst; left > 0; left--) {
        const id = `${this.#nextId++}`;
        open.set(id, meter.add(performance.now(), offers.bytes));
        this.program.writeLine(`${name} ${id} ${offers.bytes}`);
      }
    }
  }

  #take(line: string): void {
    const [word, name, id = ""] = line.split(" ");
    const role = this.roles.find((each) => each.name === name);
    if (word !== "done" || role === undefined) return void this.errors.push(`${this.library}: ${line}`);
    const [nowMs, work] = [performance.now(), role.open.get(id)];
    role.lastDoneMs = nowMs;
    role.open.delete(id);
    if (role.reads !== undefined) role.read.add(id);
    if (work === undefined) return;
    work.doneMs = Math.max(nowMs, work.dueMs);
    for (const { reads, meter, open, read } of this.roles) {
      if (reads === undefined || reads.writer !== name) continue;
      const reading = meter.add(Math.max(nowMs, work.dueMs + reads.lagMs), work.bytes);
      if (read.has(id)) reading.doneMs = reading.dueMs;
      else open.set(id, reading);
    }
  }
}
