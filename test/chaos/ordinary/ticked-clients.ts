/**
 * Clients of seven libraries on one topic, whose partition N is led from zone N. Apart from its mode and its login, each has its library's
 * default settings. The programs are in `ticked/`, and end with their stdin:
 *
 *   PROGRAM LIBRARY MODE NAME BOOTSTRAP TOPIC PARTITIONS AUTHORITY_FILE USER PASSWORD
 *
 * A tick is a line on stdin with the time of the wall clock. A producer then writes a record to each partition, with its name as the key and
 * the tick as the value. A consumer reads in a group of its own, and commits after each poll. The programs print these lines:
 *
 *   done PARTITION TICK          a record was acknowledged, or read and committed
 *   failed PARTITION TICK TEXT   a producer has given a record up
 *   error TEXT                   another error has reached the application
 */
import { join } from "node:path";
import { javaProgram, SHORT_LIVED } from "../../conformance/support/clients.ts";
import { compileJava } from "../../support/compile-java.ts";
import { kafkaPeerHome, python } from "../../support/installed-tools.ts";
import { LineProgram } from "../../support/line-program.ts";
import { mustRunTool, repositoryRoot } from "../../support/tools.ts";
import { KAFKA_PORT } from "../hosts/host.ts";
import { ZONES } from "../hosts/hosts.ts";
import { FILES, findNodeId, LOGIN, type OrdinaryCluster, OWN_LOGIN } from "./cluster.ts";

const SOURCES = join(import.meta.dir, "ticked");
const [CLASSES, GO_PROGRAM] = [join(repositoryRoot, "build/chaos/ticked"), join(repositoryRoot, "build/chaos/ticked-clients")];
const IN_PYTHON = [python, join(SOURCES, "ticked_client.py")];
const COMMANDS = {
  Java: javaProgram("tools", CLASSES, "TickedClient", ["-Xmx256m", ...SHORT_LIVED]),
  librdkafka: IN_PYTHON,
  "kafka-python": IN_PYTHON,
  aiokafka: IN_PYTHON,
  KafkaJS: [process.execPath, join(SOURCES, "kafkajs-client.ts")],
  "franz-go": [GO_PROGRAM],
  Sarama: [GO_PROGRAM],
};

export type Library = keyof typeof COMMANDS;
export const LIBRARIES = Object.keys(COMMANDS) as readonly Library[];
/** Only librdkafka has `no-retries` and `idempotent`. Only it and Java have `transactional`. */
export type Mode = "producer" | "unsequenced" | "no-retries" | "idempotent" | "transactional" | "consumer";

/** What is wrong in one partition with the records of one producer. */
export interface Harm {
  doubled: number;
  /** Records that are stored behind a newer one. */
  overtaken: number;
  failed: number;
  /** Records that were acknowledged, and are not stored. */
  lost: number;
}

export class TickedClient {
  readonly library: Library;
  readonly mode: Mode;
  readonly name: string;
  readonly program: LineProgram;
  /** By partition: the newest tick that is done or has failed. */
  readonly newest = ZONES.map(() => 0);
  /** These three begin again with each round. The keys of `outcomes` are "PARTITION TICK". */
  readonly outcomes = new Map<string, string>();
  readonly errors = new Set<string>();
  longestWaitMs = 0;

  constructor(library: Library, mode: Mode, wrapper: readonly string[], bootstrap: string, topic: string) {
    [this.library, this.mode, this.name] = [library, mode, `${topic}-${library}-${mode}`];
    const args = [library, mode, this.name, bootstrap, topic, `${ZONES.length}`, FILES.authority, LOGIN.user, LOGIN.password];
    this.program = new LineProgram([...wrapper, ...COMMANDS[library], ...args], (line) => this.#take(line));
  }

  get title(): string {
    return `${this.library} ${this.mode}`;
  }

  #take(line: string): void {
    const [word = "", partition, tick, ...text] = line.split(" ");
    if (word !== "done") this.errors.add((word === "failed" ? text.join(" ") : line).replace(/\d+/g, "N").slice(0, 160));
    if (word !== "done" && word !== "failed") return;
    const at = Number(partition);
    // A consumer reads each tick once for each producer. The first one shows its wait.
    if (this.mode !== "consumer" || Number(tick) > this.newest[at]!)
      this.longestWaitMs = Math.max(this.longestWaitMs, Date.now() - Number(tick));
    this.newest[at] = Math.max(this.newest[at]!, Number(tick));
    this.outcomes.set(`${partition} ${tick}`, word);
  }
}

let topicCount = 0;

export class TickedClients implements Disposable {
  readonly all: TickedClient[] = [];
  readonly topic = `ticked-${topicCount++}`;
  readonly #cluster: OrdinaryCluster;
  #timer: Timer | undefined;
  /** Of this round. */
  #ticks: number[] = [];

  private constructor(cluster: OrdinaryCluster) {
    this.#cluster = cluster;
  }

  /** The clients run in the first zone. They bootstrap from all present hosts. */
  static async start(cluster: OrdinaryCluster, kinds: readonly (readonly [Library, Mode])[]): Promise<TickedClients> {
    await compileJava(CLASSES, join(kafkaPeerHome, "tools-lib", "*"), join(SOURCES, "TickedClient.java"));
    await mustRunTool(["go", "build", "-p", "2", "-buildvcs=false", "-o", GO_PROGRAM, "."], { cwd: SOURCES, timeoutMs: 600_000 });
    const clients = new TickedClients(cluster);
    await cluster.weir("topic", "create", clients.topic, "--partitions", `${ZONES.length}`);
    await clients.spread();
    const { wrapper } = cluster.hosts.clientsIn(ZONES[0]);
    for (const [library, mode] of kinds) clients.all.push(new TickedClient(library, mode, wrapper, clients.#bootstrap, clients.topic));
    return clients;
  }

  [Symbol.dispose](): void {
    this.pause();
    for (const { program } of this.all) program.end();
  }

  /** Gives each partition to the first host of its zone. Returns whether one had to move. */
  async spread(): Promise<boolean> {
    const cluster = this.#cluster;
    const findWanted = (partition: number): number => findNodeId(cluster.hostIn(ZONES[partition]!));
    const leaders = await cluster.clients.tell("leaders");
    const misplaced = leaders.filter(({ topic, partition, nodeId }) => topic === this.topic && nodeId !== findWanted(partition));
    for (const leader of misplaced) await cluster.move([leader], findWanted(leader.partition));
    return misplaced.length > 0;
  }

  tickEvery(intervalMs: number): void {
    this.pause();
    this.#timer = setInterval(() => {
      const tick = Math.max(Date.now(), (this.#ticks.at(-1) ?? 0) + 1);
      this.#ticks.push(tick);
      for (const { mode, program } of this.all) if (mode !== "consumer") program.writeLine(`${tick}`);
    }, intervalMs);
  }

  pause(): void {
    clearInterval(this.#timer);
  }

  beginRound(): void {
    this.#ticks = [];
    for (const client of this.all) {
      client.outcomes.clear();
      client.errors.clear();
      client.longestWaitMs = 0;
    }
  }

  /** The clients that have not acknowledged or read a tick after `sinceMs` in every partition. */
  listBehind(sinceMs: number): TickedClient[] {
    const works = ({ newest, outcomes }: TickedClient): boolean =>
      newest.every((tick, partition) => tick > sinceMs && outcomes.get(`${partition} ${tick}`) === "done");
    return this.all.filter((client) => !works(client));
  }

  waitWorking(sinceMs = Date.now()): Promise<unknown> {
    return this.#waitFor("works", () => this.listBehind(sinceMs));
  }

  /** Stops the ticks, and reads the round's records from outside the zones. The result has a harm for each producer and partition. */
  async endRound(): Promise<Map<TickedClient, Harm[]>> {
    this.pause();
    const hasEnded = ({ outcomes }: TickedClient): boolean =>
      this.#ticks.every((tick) => ZONES.every((_, partition) => outcomes.has(`${partition} ${tick}`)));
    await this.#waitFor("has an outcome for each record", () => this.all.filter((client) => !hasEnded(client)));
    const stored = await this.#readStored();
    return new Map(
      this.all.map((client) => [client, ZONES.map((_, at) => this.#findHarm(client, at, stored.get(`${client.name} ${at}`) ?? []))]),
    );
  }

  #findHarm({ outcomes }: TickedClient, partition: number, stored: readonly number[]): Harm {
    const harm = { doubled: 0, overtaken: 0, failed: 0, lost: 0 };
    const seen = new Set<number>();
    let newest = 0;
    for (const tick of stored.filter((each) => each >= this.#ticks[0]!)) {
      if (seen.has(tick)) harm.doubled++;
      else if (tick < newest) harm.overtaken++;
      seen.add(tick);
      newest = Math.max(newest, tick);
    }
    for (const tick of this.#ticks) {
      if (outcomes.get(`${partition} ${tick}`) === "failed") harm.failed++;
      else if (!seen.has(tick)) harm.lost++;
    }
    return harm;
  }

  /** The ticks in the order of the log, by "NAME PARTITION". */
  async #readStored(): Promise<Map<string, number[]>> {
    const settings = [...OWN_LOGIN, "isolation.level=read_uncommitted"].flatMap((setting) => ["-X", setting]);
    const read = ["-C", "-e", "-q", "-b", this.#bootstrap, "-t", this.topic, "-o", `s@${this.#ticks[0]! - 1_000}`, "-f", "%k %p\t%s\n"];
    const lines = (await mustRunTool([...this.#cluster.hosts.clients.wrapper, "kcat", ...read, ...settings])).trim().split("\n");
    const stored = new Map<string, number[]>();
    for (const [key = "", tick] of lines.map((line) => line.split("\t"))) stored.getOrInsert(key, []).push(Number(tick));
    return stored;
  }

  get #bootstrap(): string {
    return this.#cluster.hosts.present.map(({ address }) => `${address}:${KAFKA_PORT}`).join();
  }

  #waitFor(what: string, listLate: () => readonly TickedClient[]): Promise<unknown> {
    return this.#cluster.waitUntil(`every client ${what}`, async () => {
      const late = listLate().map(({ title, errors, program }) => `${title} ${[...errors]} ${program.errors.slice(-500)}`);
      if (late.length > 0) throw new Error(late.join("; "));
      return true;
    });
  }
}
