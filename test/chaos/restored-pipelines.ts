/**
 * Three applications run on three brokers while points are made: an at-least-once copier, exactly-once Kafka Streams, and a Connect source.
 *
 *   bun test/chaos/restored-pipelines.ts [--points 20]
 *
 * Then each point is restored, and the applications continue on it until they have processed new input. No input may be missing in their output.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { javaProgram, SHORT_LIVED } from "../conformance/support/clients.ts";
import { compileJava } from "../support/compile-java.ts";
import { kafkaPeerHome } from "../support/installed-tools.ts";
import { KafkaConnection } from "../support/kafka-connection.ts";
import { LineProgram } from "../support/line-program.ts";
import { askUntil } from "../support/local-brokers.ts";
import { createTopicRaw } from "../support/raw-client.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { mustRunTool, repositoryRoot } from "../support/tools.ts";
import { weirExecutable } from "../support/weir-process.ts";
import { checkStreams, type Logs, listRecords } from "./backups/checks.ts";
import { PARTITIONS } from "./backups/clients.ts";
import { PATIENCE_MS, Site } from "./backups/site.ts";

const TOPICS = ["plain", "copies", "counts", "numbers"];
const CLASSES = join(repositoryRoot, "build", "pipeline-clients");
const JVM = ["-Xmx384m", ...SHORT_LIVED];

interface ShownPoint {
  readonly time: string;
  readonly partialTransactions: readonly unknown[];
  readonly unconfirmedBrokers?: readonly unknown[];
}

/** A JVM that stays for the whole run, and takes one command at a time. */
class Jvm {
  readonly #program: LineProgram;
  #lines: string[] = [];
  #done = Promise.withResolvers<void>();

  constructor(command: readonly string[]) {
    this.#program = new LineProgram(command, (line) => (line === "done" ? this.#done.resolve() : void this.#lines.push(line)));
  }

  async run(...words: readonly string[]): Promise<readonly string[]> {
    [this.#lines, this.#done] = [[], Promise.withResolvers()];
    this.#program.writeLine(words.join("\t"));
    await Promise.race([this.#done.promise, this.#program.exited]);
    if (this.#program.hasExited) throw new Error(`${words[0]} failed: ${this.#lines.slice(-20).join("\n")}\n${this.#program.errors}`);
    return this.#lines;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#program.kill();
  }
}

async function prepareCommands() {
  const connectJars = join(kafkaPeerHome, "mirror-lib", "*");
  await compileJava(CLASSES, join(kafkaPeerHome, "streams-lib", "*"), join(import.meta.dir, "backups", "Pipelines.java"));
  await compileJava(CLASSES, connectJars, join(import.meta.dir, "backups", "NumberSource.java"));
  const services = join(CLASSES, "META-INF", "services");
  mkdirSync(services, { recursive: true });
  writeFileSync(join(services, "org.apache.kafka.connect.source.SourceConnector"), "NumberSource\n");
  const logging = `-Dlog4j2.configurationFile=${join(kafkaPeerHome, "log4j2-tools.yaml")}`;
  return {
    pipelines: javaProgram("streams", CLASSES, "Pipelines", JVM),
    connect: ["java", ...JVM, logging, "-cp", `${connectJars}:${CLASSES}`, "NumberSource"],
  };
}

async function readLogs(jvm: Jvm, { bootstrap }: Site): Promise<Logs> {
  const logs = new Map<string, Map<number, string>>();
  for (const [word, partition = "", offset, value = ""] of (await jvm.run("read", bootstrap, ...TOPICS)).map((line) => line.split(" ")))
    if (word === "record") logs.getOrInsertComputed(partition, () => new Map()).set(Number(offset), value);
  return logs;
}

/** The outputs that lack a record of the run from some partition. A partition is processed in order, so the others are past older input. */
function listBehind(logs: Logs, run: string): readonly string[] {
  return ["copies", "counts", "numbers"].filter((topic) => {
    const numbers = listRecords(logs, topic).flatMap(({ value }) => value.split(`${run}/`)[1] ?? []);
    return new Set(numbers.map((number) => Number(number) % PARTITIONS)).size < PARTITIONS;
  });
}

function checkOutputs(logs: Logs) {
  const valuesOf = (topic: string) => listRecords(logs, topic).map(({ value }) => value);
  const inputs = new Set(valuesOf("plain").filter((value) => value.startsWith("before/")));
  const toNumber = (value: string): number => Number(value.split("/")[1]);
  const sourced = valuesOf("numbers");
  const resumedAt = Math.min(...sourced.filter((value) => value.startsWith("after/")).map(toNumber));
  const missing = {
    copier: inputs.difference(new Set(valuesOf("copies"))),
    Streams: inputs.difference(new Set(valuesOf("counts").map((value) => value.split(":")[2]))),
    Connect: new Set(Array(resumedAt).keys()).difference(new Set(sourced.map(toNumber))),
  };
  const findings = Object.entries(missing).flatMap(([name, { size }]) => (size === 0 ? [] : `${name} has skipped ${size} inputs`));
  // A source that began again at 0 could skip nothing.
  if (resumedAt === 0) findings.push("Connect has lost its offset");
  return { inputs: inputs.size + resumedAt, findings: [...findings, ...checkStreams(logs)] };
}

export async function runRestoredPipelines(pointCount: number, say: (line: string) => void = () => {}) {
  const commands = await prepareCommands();
  using folder = new TemporaryFolder("pipelines");
  await using pipelines = new Jvm(commands.pipelines);
  await using connect = new Jvm(commands.connect);
  const backup = join(folder.path, "backup");
  let startCount = 0;
  /** Streams gets an empty state directory, as the manual demands. */
  const runOn = async (site: Site, run: string, meanwhile = async () => {}): Promise<Logs> => {
    const state = join(folder.path, `streams-${++startCount}`);
    await Promise.all([pipelines, connect].map((jvm) => jvm.run("start", site.bootstrap, run, state)));
    let logs: Logs = new Map();
    const readBehind = async () => {
      logs = await readLogs(pipelines, site);
      return listBehind(logs, run);
    };
    await askUntil(readBehind, ({ length }) => length === 0, PATIENCE_MS);
    await meanwhile();
    await Promise.all([pipelines, connect].map((jvm) => jvm.run("stop")));
    return logs;
  };

  const points: ShownPoint[] = [];
  {
    await using original = new Site(join(folder.path, "original"), 3);
    await original.startAll();
    using connection = await KafkaConnection.open(original.brokers[0]!.kafkaPort);
    for (const topic of TOPICS) await createTopicRaw(connection, topic, { partitions: PARTITIONS });
    await runOn(original, "before", async () => {
      // The first point is to have each application's offsets.
      await original.awaitUploads(new Map([["store-o-0", 1]]));
      while (points.length < pointCount)
        points.push(JSON.parse(await mustRunTool([weirExecutable, "backup", "create", backup, ...original.options])) as ShownPoint);
    });
  }

  const result = { restores: 0, inputs: 0, listedPoints: 0, findings: [] as string[], findingsOfListed: [] as string[] };
  for (const { time, partialTransactions, unconfirmedBrokers = [] } of points) {
    await using site = new Site(join(folder.path, "restored"), 1);
    await mustRunTool([weirExecutable, "restore", "--from", backup, "--at", time, "--accept-data-loss", ...site.options]);
    await site.startAll();
    const { inputs, findings } = checkOutputs(await runOn(site, "after"));
    const isListed = partialTransactions.length + unconfirmedBrokers.length > 0;
    result.restores += 1;
    result.inputs += inputs;
    result.listedPoints += Number(isListed);
    result[isListed ? "findingsOfListed" : "findings"].push(...findings.map((finding) => `point ${result.restores}: ${finding}`));
    say(`point ${result.restores}: ${inputs} inputs${isListed ? ", listed" : ""}; ${findings.join("; ") || "none is missing"}`);
  }
  return result;
}

if (import.meta.main) {
  const points = Number(parseArgs({ options: { points: { type: "string", default: "20" } } }).values.points);
  if (!Number.isInteger(points) || points < 1) throw new Error("--points needs a positive whole number");
  const result = await runRestoredPipelines(points, console.log);
  console.log(result);
  process.exitCode = result.findings.length === 0 ? 0 : 1;
}
