/** The applications of `../backups.ts`, and one JVM for all its readings and runs of kafka-consumer-groups.sh. */
import { join } from "node:path";
import { javaProgram, SHORT_LIVED } from "../../conformance/support/clients.ts";
import { compileJava } from "../../support/compile-java.ts";
import { kafkaPeerHome, python } from "../../support/installed-tools.ts";
import { LineProgram } from "../../support/line-program.ts";
import { repositoryRoot } from "../../support/tools.ts";
import type { Logs, Offsets } from "./checks.ts";

export const TOPICS = ["plain", "transactions", "counts"];
export const PARTITIONS = 3;

const CLASSES = join(repositoryRoot, "build", "backup-clients");
const TOOL_SESSION = join(repositoryRoot, "test", "conformance", "support", "clients", "java", "ToolSession.java");
const JVM = ["-Xmx256m", ...SHORT_LIVED];

export async function compileClients(): Promise<void> {
  const sources = ["BackupLoad.java", "BackupReader.java"].map((name) => join(import.meta.dir, name));
  await compileJava(CLASSES, join(kafkaPeerHome, "streams-lib", "*"), ...sources);
  await compileJava(CLASSES, join(kafkaPeerHome, "tools-lib", "*"), TOOL_SESSION);
}

export class Applications {
  /** By `GROUP TOPIC-PARTITION`: the offsets that the group has read. */
  readonly read = new Map<string, Set<number>>();
  readonly #programs: readonly LineProgram[];

  /** `run` becomes a part of each value. */
  constructor(bootstrap: string, run: string, folder: string) {
    const note = (line: string): void => {
      const [word, group, partition, offset] = line.split(" ");
      if (word === "read") this.read.getOrInsertComputed(`${group} ${partition}`, () => new Set()).add(Number(offset));
    };
    const args = [bootstrap, run, `${PARTITIONS}`];
    this.#programs = [
      new LineProgram([...javaProgram("streams", CLASSES, "BackupLoad", JVM), ...args, join(folder, `streams-${run}`)], note),
      new LineProgram([python, join(import.meta.dir, "backup_load.py"), ...args], note),
    ];
  }

  assertRunning(): void {
    for (const { hasExited, errors } of this.#programs) if (hasExited) throw new Error(`an application has ended:\n${errors}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#programs.map((program) => program.kill()));
  }
}

/** One call at a time. */
export class Readers {
  #lines: string[] = [];
  #exit = Promise.withResolvers<string>();
  readonly #session = new LineProgram(javaProgram("tools", CLASSES, "ToolSession", JVM), (line) => {
    if (line.startsWith("exit ")) this.#exit.resolve(line);
    else this.#lines.push(line);
  });

  async readLogs(bootstrap: string, isolation: "read_committed" | "read_uncommitted"): Promise<Logs> {
    const logs = new Map<string, Map<number, string>>();
    for (const [word, partition = "", offset, value = ""] of await this.#run("BackupReader", bootstrap, isolation, ...TOPICS))
      if (word === "record") logs.getOrInsertComputed(partition, () => new Map()).set(Number(offset), value);
    return logs;
  }

  /** The high watermarks. */
  async readEnds(bootstrap: string): Promise<Offsets> {
    const rows = await this.#run("BackupReader", bootstrap, "ends");
    return new Map(rows.filter(([word]) => word === "end").map(([, partition = "", offset]) => [partition, Number(offset)]));
  }

  /** By `GROUP TOPIC-PARTITION`. */
  async describeGroups(bootstrap: string): Promise<Offsets> {
    const options = ["--bootstrap-server", bootstrap, "--describe", "--all-groups", "--timeout", "50000"];
    const rows = await this.#run("org.apache.kafka.tools.consumer.group.ConsumerGroupCommand", ...options);
    const committed = rows.filter(([, topic = "", , offset = ""]) => TOPICS.includes(topic) && /^\d+$/.test(offset));
    return new Map(committed.map(([group, topic, partition, offset]) => [`${group} ${topic}-${partition}`, Number(offset)]));
  }

  /** The words of each line. */
  async #run(name: string, ...args: readonly string[]): Promise<readonly string[][]> {
    [this.#lines, this.#exit] = [[], Promise.withResolvers()];
    this.#session.writeLine([name, name, "", ...args].join("\t"));
    const exit = await Promise.race([this.#exit.promise, this.#session.exited.then(() => this.#session.errors)]);
    if (exit !== "exit 0") throw new Error(`${name} ${args.join(" ")}: ${exit}\n${this.#lines.slice(-20).join("\n")}`);
    return this.#lines.map((line) => line.split(/\s+/));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#session.kill();
  }
}
