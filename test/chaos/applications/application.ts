/**
 * An application of real clients, and what its instances have seen. The instances of one library share a process, unless they must be
 * killed or paused.
 *
 * Such a process reads the lines `start ID KEY=VALUE...` and `stop ID`, with tabs between the words. A key is a setting of the client, or
 * `@` and a field of `Behaviour`. It prints `ID EVENT DETAIL`, and ends with its input.
 */
import { join } from "node:path";
import { hasKafkaTools, javaProgram, noKafkaTools, SHORT_LIVED } from "../../conformance/support/clients.ts";
import { compileJava } from "../../support/compile-java.ts";
import { kafkaPeerHome, python, whyNoPythonClient } from "../../support/installed-tools.ts";
import { LineProgram } from "../../support/line-program.ts";
import { repositoryRoot } from "../../support/tools.ts";

export type Library = "Java" | "librdkafka" | "KafkaJS";
export type Settings = Readonly<Record<string, string | number | boolean>>;

/** The details of `read`, `poison` and a consumer's `committed` are "PARTITION OFFSET". Those of `wrote` and `assigned` are a partition. */
export type Event = "started" | "ended" | "error" | "assigned" | "joined" | "lost" | "read" | "poison" | "wrote" | "committed" | "state";

export interface Behaviour {
  /** Only Java has the last three. */
  readonly role: "consumer" | "producer" | "share" | "streams" | "monitor";
  readonly topic?: string;
  /** The topic that Streams writes. */
  readonly output?: string;
  /** It calls assign() with all partitions. */
  readonly assigns?: true;
  /** It commits by itself: the offset of the next record, or that of the last one. */
  readonly commits?: "next" | "last";
  /** It commits its first batch, and then at this interval. */
  readonly commitMs?: number;
  /** It collects records for so long before it processes them. */
  readonly batchMs?: number;
  /** The duration of each batch but the first, or of each transaction. */
  readonly workMs?: number;
  /** It processes a record only when that has this age, as the consumer of a retry topic does. Only librdkafka. */
  readonly delayMs?: number;
  /** How it spends `workMs` or `delayMs`. By default it blocks. `seek` fetches the record again and again. Only librdkafka. */
  readonly waits?: "pause" | "seek";
  /** What it does at a record that is not JSON. */
  readonly onPoison?: "exit" | "seek";
  /** Only Java. */
  readonly exitsAtEnd?: true;
  /** A producer sends `records` records, and then pauses for `everyMs`. */
  readonly records?: number;
  readonly everyMs?: number;
  /** With `one`, 49 of 50 records have the same key. */
  readonly keys?: "many" | "one";
  readonly timestamps?: "seconds";
}

const CLASSES = join(repositoryRoot, "build", "chaos", "applications");
const COMMANDS: Readonly<Record<Library, readonly string[]>> = {
  // A paused process gets SIGHUP when the shell that has started the run in the background ends.
  Java: ["nohup", ...javaProgram("streams", CLASSES, "Instances", ["-Xmx512m", ...SHORT_LIVED])],
  librdkafka: [python, join(import.meta.dir, "instances.py")],
  KafkaJS: [process.execPath, join(import.meta.dir, "kafkajs-instances.ts")],
};

export function whyNoApplications(): string | undefined {
  return hasKafkaTools ? whyNoPythonClient("confluent-kafka") : noKafkaTools;
}

export function buildApplications(): Promise<void> {
  return compileJava(CLASSES, join(kafkaPeerHome, "streams-lib", "*"), join(import.meta.dir, "Instances.java"));
}

export interface Instance {
  /** Also if its process is killed. */
  readonly ended: Promise<unknown>;
  stop(): Promise<unknown>;
}

export class ClientProcess {
  readonly program: LineProgram;
  readonly #listeners = new Map<string, (event: Event, detail: string) => void>();

  constructor(library: Library) {
    this.program = new LineProgram(COMMANDS[library], (line) => {
      const [id = "", event, detail = ""] = line.split("\t");
      this.#listeners.get(id)?.(event as Event, detail);
    });
  }

  start(behaviour: Behaviour, settings: Settings, onEvent: (event: Event, detail: string) => void): Instance {
    const id = String(this.#listeners.size);
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#listeners.set(id, (event, detail) => {
      onEvent(event, detail);
      if (event === "ended") resolve();
    });
    const toWords = (fields: object, prefix = "") => Object.entries(fields).map(([key, value]) => `${prefix}${key}=${value}`);
    this.program.writeLine(["start", id, ...toWords(behaviour, "@"), ...toWords(settings)].join("\t"));
    const ended = Promise.race([promise, this.program.exited]);
    const stop = () => {
      this.program.writeLine(`stop\t${id}`);
      return ended;
    };
    return { ended, stop };
  }
}

export class Application {
  /** Event -> detail -> how often. */
  readonly #seen = new Map<Event, Map<string, number>>();
  readonly name: string;
  readonly #behaviour: Behaviour;
  readonly #settings: Settings;
  readonly #getSharedProcess: () => ClientProcess;

  constructor(name: string, behaviour: Behaviour, settings: Settings, getSharedProcess: () => ClientProcess) {
    this.name = name;
    this.#behaviour = behaviour;
    this.#settings = settings;
    this.#getSharedProcess = getSharedProcess;
  }

  start(settings: Settings = {}, process = this.#getSharedProcess()): Instance {
    return process.start(this.#behaviour, { ...this.#settings, ...settings }, (event, detail) => {
      const details = this.#seen.get(event) ?? new Map<string, number>();
      this.#seen.set(event, details.set(detail, (details.get(detail) ?? 0) + 1));
    });
  }

  /** Over all instances. */
  count(event: Event, detail = /(?:)/): number {
    return [...(this.#seen.get(event) ?? [])].reduce((sum, [text, count]) => sum + (detail.test(text) ? count : 0), 0);
  }

  /** The count of the event's most frequent detail. */
  countCommonest(event: Event): number {
    return [...(this.#seen.get(event)?.values() ?? [])].reduce((most, count) => Math.max(most, count), 0);
  }

  describe(): string {
    const counts = [...this.#seen.keys()].map((event) => `${event} ${this.count(event)}`);
    const errors = [...(this.#seen.get("error")?.keys() ?? [])].slice(0, 3).map((error) => ` [${error.slice(0, 160)}]`);
    return `${this.name}: ${counts.join(", ")}${errors.join("")}`;
  }
}
