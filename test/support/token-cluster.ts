/** Brokers of one cluster that take tokens and the password of the user `admin`. They need not become ready, and keep their ports. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { askUntil } from "./local-brokers.ts";
import { getFreePorts } from "./ports.ts";
import { basicLogin, passwordOf } from "./secured-broker.ts";
import { TemporaryFolder } from "./temporary.ts";
import { mustRunTool } from "./tools.ts";
import { WeirProcess, weirExecutable } from "./weir-process.ts";

const ADMIN = "admin";

const AS_ADMIN = { headers: { authorization: basicLogin(ADMIN) } };

export class TokenCluster {
  readonly #folder = new TemporaryFolder("token-cluster");
  readonly #brokers = new Map<number, WeirProcess>();

  /** Starts the broker, or starts it again. Resolves when it serves connections. */
  async start(id: number, more: Readonly<Record<string, string>>): Promise<WeirProcess> {
    const former = this.#brokers.get(id);
    const [kafkaPort = 0, httpPort = 0] = former === undefined ? getFreePorts(2) : [former.kafkaPort, former.httpPort];
    const settings = {
      "node.id": String(id),
      "cluster.brokers": "many",
      wal: `file:${join(this.#folder.path, `wal-${id}`)}?size=64MiB`,
      listeners: `SASL_PLAINTEXT://127.0.0.1:${kafkaPort}`,
      "sasl.enabled.mechanisms": "SCRAM-SHA-512,OAUTHBEARER",
      ...more,
    };
    const args = ["--add-scram", `SCRAM-SHA-512=[name=${ADMIN},password-file=${this.writeFile("password", passwordOf(ADMIN))}]`];
    const broker = WeirProcess.spawn({ folder: this.#folder.path, kafkaPort, httpPort, settings, args });
    this.#brokers.set(id, broker);
    await broker.waitForLog("broker.started", 60_000);
    return broker;
  }

  get(id: number): WeirProcess {
    return this.#brokers.get(id)!;
  }

  /** Returns the file's path. */
  writeFile(name: string, text: string): string {
    const path = join(this.#folder.path, name);
    writeFileSync(path, text, { mode: 0o600 });
    return path;
  }

  async readReadiness(id: number): Promise<{ status: number; text: string }> {
    const answer = await fetch(`http://127.0.0.1:${this.get(id).httpPort}/readyz`, AS_ADMIN);
    return { status: answer.status, text: await answer.text() };
  }

  /** Waits until the broker passes `/readyz?strict`, and has no mark. */
  async waitUntilWhole(id: number): Promise<void> {
    const broker = this.get(id);
    await askUntil(async () => (await broker.isReady()) && (await broker.readMetric("weir_broker_mark", AS_ADMIN)) === 0, Boolean, 60_000);
  }

  /** The ids of the brokers that lead partitions of the topic, in order, as broker 1 knows them. */
  async listLeaders(topic: string): Promise<readonly number[]> {
    const url = `http://127.0.0.1:${this.get(1).httpPort}/api/v1/topics/${topic}/partitions`;
    const answer = await fetch(url, { headers: { authorization: basicLogin(ADMIN) } });
    const { items } = (await answer.json()) as { items: readonly { owner: number }[] };
    return [...new Set(items.map(({ owner }) => owner))].sort();
  }

  /** Runs a verb of `weir` against one broker, with the token or else with the password. */
  run(
    id: number,
    words: readonly string[],
    { token = "", stdin = "" }: { token?: string | undefined; stdin?: string } = {},
  ): Promise<string> {
    const module = "org.apache.kafka.common.security.scram.ScramLoginModule";
    const login =
      token === ""
        ? ["sasl.mechanism=SCRAM-SHA-512", `sasl.jaas.config=${module} required username="${ADMIN}" password="${passwordOf(ADMIN)}";`]
        : ["sasl.mechanism=OAUTHBEARER", `sasl.oauthbearer.token.endpoint.url=file://${this.writeFile("token", token)}`];
    const file = this.writeFile("client.properties", ["security.protocol=SASL_PLAINTEXT", ...login].join("\n"));
    return mustRunTool([weirExecutable, ...words, "--bootstrap-server", this.get(id).bootstrap, "--command-config", file], { stdin });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#brokers.values()].map((broker) => broker.kill()));
    this.#folder[Symbol.dispose]();
  }
}
