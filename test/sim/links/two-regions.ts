/** Two clusters with a bucket each, in one network and under one clock. Nothing breaks unless the test says so. */
import { KafkaClient } from "../../../src/client/kafka-client.ts";
import { type AnswerTo, askLinks } from "../../../src/client/links/ask-links.ts";
import type { LinkDefinition, LinkQuestion } from "../../../src/protocol/links/link-call.ts";
import type { LinkStatus } from "../../../src/protocol/links/link-reports.ts";
import { ScriptedCluster, type ScriptedOptions } from "../scripted-cluster.ts";
import { makeSurroundings, NEVER_MS, SCRIPTED_SEED, SCRIPTED_SIZES, type Surroundings } from "../scripted-world.ts";
import { KAFKA_PORT } from "../world/broker-launcher.ts";
import type { SimProcess } from "../world/process.ts";
import { isRelayPort } from "../world/relay-ports.ts";
import type { Sizes } from "../world/sim-world.ts";

/** On a half-open connection, a command of `weir link` gives up two minutes after its request timeout. */
const OPERATOR_PATIENCE_MS = 240_000;

const PATIENCE_MS = 120_000;

export interface RegionsOptions extends Pick<ScriptedOptions, "prepare"> {
  /** In each cluster. Default 1. */
  readonly brokers?: number;
  /** Default: `brokers`. */
  readonly westBrokers?: number;
  readonly seed?: number;
  readonly sizes?: Sizes;
}

export class Region extends ScriptedCluster {
  readonly name: string;

  constructor(name: string, seed: number, surroundings: Surroundings, { brokers = 1, sizes = SCRIPTED_SIZES, prepare }: RegionsOptions) {
    super({ machines: Array.from({ length: brokers }, () => name), sizes, prepare, region: { name, seed, surroundings } });
    this.name = name;
  }

  get hosts(): readonly string[] {
    return this.brokers.nodes.map(({ host }) => host);
  }

  /** For `--from`. */
  get address(): string {
    return this.hosts.map((host) => `${host}:${KAFKA_PORT}`).join(",");
  }

  openClient(process: SimProcess, requestTimeoutMs = 90_000): KafkaClient {
    return new KafkaClient({
      ...{ transport: this.network.transportOf(process), clock: process.clock, random: process.random, softwareVersion: "sim" },
      bootstrap: this.hosts.map((host) => ({ host, port: KAFKA_PORT })),
      clientId: process.name,
      connectTimeoutMs: 2_000,
      requestTimeoutMs,
      retries: 5,
      retryBackoffMs: 100,
    });
  }

  /** Lets time pass until `talk` has ended, and throws what it rejects with. */
  withClient<Answer>(talk: (client: KafkaClient) => Promise<Answer>, requestTimeoutMs?: number): Answer {
    const process = this.brokers.makeProcess("operator", "client");
    const outcomes: PromiseSettledResult<Answer>[] = [];
    process.post(0, "test.ask", async () =>
      outcomes.push(...(await Promise.allSettled([talk(this.openClient(process, requestTimeoutMs))]))),
    );
    this.runUntil("the operator is done", () => outcomes.length > 0, OPERATOR_PATIENCE_MS);
    process.kill("done");
    const outcome = outcomes[0]!;
    if (outcome.status === "rejected") throw outcome.reason;
    return outcome.value;
  }

  /** One command of `weir link`. A refusal throws its Trouble. */
  command<Question extends LinkQuestion>(question: Question): AnswerTo<Question["verb"]> {
    return this.withClient((client) => askLinks(client, question));
  }

  /** As `command`, but no time passes, and the answer is dropped. */
  startLinkCommand(question: LinkQuestion): void {
    const process = this.brokers.makeProcess("operator", "client");
    process.post(0, "test.ask", () => void askLinks(this.openClient(process), question).catch(() => {}));
  }

  /** The link has the name of its source. */
  linkFrom(source: Region, wish: LinkDefinition = {}): void {
    this.command({ verb: "create", name: source.name, wish: { from: source.address, ...wish }, isDryRun: false });
  }

  readStatus(source: Region): LinkStatus {
    return this.command({ verb: "status", name: source.name }).links[0]!;
  }

  awaitState(source: Region, topic: string, state: LinkStatus["topics"][number]["state"]): void {
    for (const endMs = this.scheduler.nowMs + PATIENCE_MS; ; this.run(500)) {
      const status = this.readStatus(source);
      if (status.topics.some((each) => each.topic === topic && each.state === state)) return;
      if (this.scheduler.nowMs > endMs) throw new Error(`${topic} is not ${state} at ${this.name}: ${JSON.stringify(status)}`);
    }
  }
}

export class TwoRegions {
  readonly east: Region;
  readonly west: Region;

  constructor(options: RegionsOptions = {}) {
    const { seed = SCRIPTED_SEED, brokers = 1, westBrokers = brokers } = options;
    const surroundings = makeSurroundings(seed);
    this.east = new Region("east", 2 * seed, surroundings, options);
    this.west = new Region("west", 2 * seed + 1, surroundings, { ...options, brokers: westBrokers });
  }

  /** No packet passes between the brokers of the two regions. Clients reach both. */
  cut(): void {
    this.#eachPair((a, b) => this.east.network.cutBetween(a, b, NEVER_MS));
  }

  /** Ends a cut. All connections to Kafka listeners are reset. */
  join(): void {
    const { network, scheduler } = this.east;
    this.#eachPair((a, b) => network.cutBetween(a, b, scheduler.nowMs));
    network.resetPorts((port) => port === KAFKA_PORT || isRelayPort(port));
  }

  #eachPair(visit: (eastHost: string, westHost: string) => void): void {
    for (const eastHost of this.east.hosts) for (const westHost of this.west.hosts) visit(eastHost, westHost);
  }
}
