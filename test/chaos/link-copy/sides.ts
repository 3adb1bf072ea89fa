/** Apache Kafka and Weir beside each other, and the ways in which a scenario asks them. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { makeClient, readSettingsOf } from "../../../src/cli/remote/broker-session.ts";
import { createTopic } from "../../../src/client/admin/topic-changes.ts";
import type { KafkaClient } from "../../../src/client/kafka-client.ts";
import { ClientView } from "../../../src/client/links/cluster-view.ts";
import type { Verification } from "../../../src/client/links/verify-link.ts";
import type { LinkStatus } from "../../../src/protocol/links/link-reports.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { mustRunTool, repositoryRoot, runTool } from "../../support/tools.ts";
import { weirExecutable } from "../../support/weir-process.ts";
import { startStore } from "../../support/weir-store.ts";
import { type Cluster, startAll } from "../cluster/brokers.ts";
import { weirBrokersIn } from "../cluster/weir-brokers.ts";
import { startKafka } from "./kafka-source.ts";

export const LINK = "old";
const POLL_MS = 250;
const MOST_POLLS = 600;

export function say(line: string): void {
  console.log(`${new Date().toISOString().slice(11, 19)} ${line}`);
}

/** Asks until the answer is true. It counts tries and not time, so a busy machine gets more time. */
export async function until(what: string, ask: () => Promise<unknown>): Promise<void> {
  for (let polls = 0; ; polls++, await Bun.sleep(POLL_MS)) {
    const answer = await ask().catch(String);
    if (answer === true) return;
    if (polls === MOST_POLLS) throw new Error(`gave up waiting until ${what}: ${JSON.stringify(answer)}`);
  }
}

/** Only scenarios with faults need to control the brokers. */
export interface Addressed {
  readonly bootstrap: string;
  readonly brokers: readonly unknown[];
}

export class Side<Brokers extends Addressed = Cluster> {
  readonly name: "Kafka" | "Weir";
  readonly cluster: Brokers;
  readonly client: KafkaClient;
  readonly view: ClientView;

  constructor(name: Side["name"], cluster: Brokers) {
    this.name = name;
    this.cluster = cluster;
    this.client = makeClient(readSettingsOf({ bootstrapServer: cluster.bootstrap, commandProperty: [] }, "--command-config"));
    this.view = new ClientView(name, this.client);
  }

  /** For clients that take only one. */
  get firstAddress(): string {
    return this.cluster.bootstrap.split(",")[0]!;
  }

  #toCommand(line: string): readonly string[] {
    return [weirExecutable, ...line.split(" "), "--bootstrap-server", this.cluster.bootstrap];
  }

  /** A command of `weir`, with this cluster's address. Throws if it fails. */
  run(line: string, stdin = ""): Promise<string> {
    return mustRunTool(this.#toCommand(line), { stdin });
  }

  tryRun(line: string) {
    return runTool(this.#toCommand(line));
  }

  async createTopic(name: string, partitions: number, settings: Readonly<Record<string, string>> = {}): Promise<void> {
    const wanted = { name, partitions, replicationFactor: this.cluster.brokers.length, settings: Object.entries(settings) };
    await until(`${name} is created`, () => createTopic(this.client, wanted).then(() => true));
    await until(`${name} has leaders`, () => this.view.readBounds(name).then(({ length }) => length === partitions));
  }

  async readStatus(): Promise<LinkStatus> {
    return JSON.parse(await this.run(`link status ${LINK} --output json`)).links[0];
  }

  async verify(options = ""): Promise<Verification & { readonly exitCode: number }> {
    const { exitCode, stdout, stderr } = await this.tryRun(`link verify ${LINK} --output json ${options}`.trim());
    if (stdout === "") throw new Error(`verify exited with ${exitCode}: ${stderr}`);
    return { ...JSON.parse(stdout), exitCode };
  }

  [Symbol.dispose](): void {
    this.client.close();
  }
}

export interface Sides {
  readonly folder: string;
  readonly kafka: Side;
  readonly weir: Side;
  /** What went wrong. A run with one fails. */
  readonly findings: string[];
}

const SETTINGS = { "offsets.topic.num.partitions": "3", "group.initial.rebalance.delay.ms": "0", "log.cleaner.backoff.ms": "3000" };

/** Runs a scenario, and answers its findings. If it has any, the brokers' logs are kept in build/chaos. */
export async function withSides(release: string, brokers: number, scenario: (sides: Sides) => Promise<void>): Promise<readonly string[]> {
  using temporary = new TemporaryFolder("link-copy");
  await using stack = new AsyncDisposableStack();
  const folder = temporary.path;
  const adopt = (name: Side["name"], cluster: Cluster): Side => {
    stack.defer(() => cluster.stop());
    return stack.use(new Side(name, cluster));
  };
  const options = { folder, brokers, settings: SETTINGS, store: "file" };
  const kafka = adopt("Kafka", await startKafka(release, options));
  const ownOf = (nodeId: number) => ({
    settings: {
      wal: `file:${join(folder, `wal-${nodeId}`)}?size=64MiB`,
      "upload.interval.ms": "2000",
      "log.retention.check.interval.ms": "3000",
    },
  });
  const surroundings = { store: await startStore("file", folder), hostOf: () => "127.0.0.1", wrapperOf: () => [], ownOf };
  const weir = adopt("Weir", await startAll(weirBrokersIn(options, surroundings)));
  say(`Kafka ${release} at ${kafka.cluster.bootstrap}, Weir at ${weir.cluster.bootstrap}`);
  const findings: string[] = [];
  await scenario({ folder, kafka, weir, findings }).catch((error: Error) => findings.push(error.stack ?? error.message));
  if (findings.length > 0) keepLogs(release, [kafka, weir]);
  return findings;
}

function keepLogs(release: string, sides: readonly Side[]): void {
  const folder = join(repositoryRoot, "build", "chaos", `link-copy-${release}`);
  mkdirSync(folder, { recursive: true });
  for (const { name, cluster } of sides)
    for (const broker of cluster.brokers) writeFileSync(join(folder, `${name}-${broker.nodeId}.log`), broker.log());
  say(`the brokers' logs are in ${folder}`);
}

/** Notes a finding unless both are equal. */
export function expectEqual({ findings }: Sides, what: string, found: unknown, wanted: unknown): void {
  if (Bun.deepEquals(found, wanted)) return;
  const at = Array.isArray(found) && Array.isArray(wanted) ? found.findIndex((each, index) => !Bun.deepEquals(each, wanted[index])) : NaN;
  const from = at < 0 ? (found as unknown[]).length : at;
  const show = (value: unknown) => JSON.stringify(Number.isNaN(at) ? value : (value as unknown[]).slice(from, from + 4));
  findings.push(`${what}: found ${show(found)}, wanted ${show(wanted)}`);
}
