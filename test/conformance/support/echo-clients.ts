/**
 * Five client libraries as applications that stay connected: each has an idempotent producer and a consumer, with the library's default timeouts.
 *
 *   PROGRAM BOOTSTRAP TOPIC PARTITIONS CLIENT_ID RACK
 *
 * Each line of the input is sent to every partition. The output is `acked PARTITION VALUE`, `read PARTITION VALUE` or `failed ERROR`.
 *
 * Java, librdkafka and franz-go add the offset to `acked`. With the TOPIC "-" they read nothing, and each line is `VALUE TOPIC`.
 */
import { join } from "node:path";
import { compileJava } from "../../support/compile-java.ts";
import { kafkaPeerHome, python, whyNoPythonClient } from "../../support/installed-tools.ts";
import { LineProgram } from "../../support/line-program.ts";
import { hasTool, repositoryRoot } from "../../support/tools.ts";
import { hasKafkaTools, javaProgram, noKafkaTools, onlyOnce, prepareGo, SHORT_LIVED } from "./clients.ts";

const sources = join(import.meta.dir, "clients");
const classes = join(repositoryRoot, "build", "conformance", "EchoClient");
const ECHO_TIMEOUT_MS = 60_000;

export interface EchoLibrary {
  readonly name: string;
  /** Why it cannot run here, or undefined. */
  readonly missing: string | undefined;
  /** Builds the program, and answers its command. */
  prepare(): Promise<readonly string[]>;
}

const buildJava = onlyOnce(async () => {
  await compileJava(classes, join(kafkaPeerHome, "tools-lib", "*"), join(sources, "java", "EchoClient.java"));
});

export const echoLibraries: readonly EchoLibrary[] = [
  {
    name: "java",
    missing: hasKafkaTools ? undefined : noKafkaTools,
    prepare: () => buildJava().then(() => javaProgram("tools", classes, "EchoClient", ["-Xmx256m", ...SHORT_LIVED])),
  },
  {
    name: "librdkafka",
    missing: whyNoPythonClient("confluent-kafka"),
    prepare: async () => [python, join(sources, "python", "echo_client.py")],
  },
  ...["franz-go", "sarama"].map((name) => ({
    name,
    missing: hasTool("go") ? undefined : "needs Go",
    prepare: async () => [await prepareGo(), name, "echo"],
  })),
  { name: "kafkajs", missing: undefined, prepare: async () => [process.execPath, join(sources, "kafkajs-echo.ts")] },
];

export interface EchoOptions {
  readonly bootstrap: string;
  readonly topic: string;
  readonly partitions: number;
  readonly clientId: string;
  /** `client.rack` of the consumer. */
  readonly rack?: string;
}

export class EchoClient {
  readonly sent: string[] = [];
  /** The values of each partition, in the order in which they came. */
  readonly acked: string[][];
  readonly read: string[][];
  readonly failures: string[] = [];
  readonly #program: LineProgram;

  constructor(command: readonly string[], { bootstrap, topic, partitions, clientId, rack = "" }: EchoOptions) {
    this.acked = Array.from({ length: partitions }, () => []);
    this.read = Array.from({ length: partitions }, () => []);
    this.#program = new LineProgram([...command, bootstrap, topic, `${partitions}`, clientId, rack], (line) => {
      const [event, partition, value = ""] = line.split(" ");
      if (event === "acked" || event === "read") this[event][Number(partition)]?.push(value);
      else if (event === "failed") this.failures.push(line);
    });
  }

  /** `value` has no spaces. */
  send(value: string): void {
    this.sent.push(value);
    this.#program.writeLine(value);
  }

  /** Sends a value, and resolves when every partition has acknowledged and returned it. */
  async echo(value: string): Promise<void> {
    this.send(value);
    const deadline = performance.now() + ECHO_TIMEOUT_MS;
    while (![...this.acked, ...this.read].every((values) => values.includes(value))) {
      if (this.failures.length > 0 || this.#program.hasExited || performance.now() > deadline) {
        const counts = (lists: readonly string[][]) => lists.map((values) => values.length).join(",");
        const progress = `of ${this.sent.length} values ${counts(this.acked)} are acknowledged and ${counts(this.read)} read`;
        throw new Error([progress, ...this.failures, this.#program.errors].join("\n"));
      }
      await Bun.sleep(10);
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#program.kill();
  }
}
