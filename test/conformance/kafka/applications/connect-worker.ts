/** A Kafka Connect worker whose connectors copy topics within its own cluster. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { getFreePorts } from "../../../support/ports.ts";
import { startConnect } from "./mirror-maker.ts";

const STORES = ["config", "offset", "status"] as const;
const STEP_WITHIN_MS = 120_000;
const POLL_MS = 100;

type Settings = Readonly<Record<string, string>>;

const repeatFor = (prefixes: readonly string[], settings: Settings) =>
  prefixes.flatMap((prefix) => Object.entries(settings).map(([key, value]) => [prefix + key, value] as const));

export class ConnectWorker {
  readonly #url: string;
  readonly #settingsFile: string;
  readonly #bootstrap: string;
  readonly #login: Settings;
  #program: ReturnType<typeof startConnect> | undefined;
  #lastLines: string[] = [];

  /** `more`: further lines of the worker's settings. */
  constructor(folder: string, bootstrap: string, login: Settings = {}, more: readonly string[] = []) {
    this.#login = login;
    const [port = 0] = getFreePorts(1);
    this.#url = `http://127.0.0.1:${port}/connectors`;
    this.#bootstrap = bootstrap;
    this.#settingsFile = join(folder, "worker.properties");
    const settings = [
      `bootstrap.servers=${bootstrap}`,
      `listeners=http://127.0.0.1:${port}`,
      "group.id=connect",
      ...repeatFor(["", "producer.", "admin."], login).map((pair) => pair.join("=")),
      "offset.flush.interval.ms=50",
      ...["key", "value"].map((name) => `${name}.converter=org.apache.kafka.connect.converters.ByteArrayConverter`),
      ...STORES.flatMap((name) => [
        `${name}.storage.topic=connect-${name}`,
        `${name}.storage.segment.ms=500`,
        `${name}.storage.min.cleanable.dirty.ratio=0.01`,
        `${name}.storage.delete.retention.ms=0`,
      ]),
      ...more,
    ];
    writeFileSync(this.#settingsFile, settings.join("\n"));
  }

  get origin(): string {
    return new URL(this.#url).origin;
  }

  async start(): Promise<void> {
    this.#program = startConnect("cli.ConnectDistributed", this.#settingsFile, (line) => {
      this.#lastLines = [...this.#lastLines.slice(-50), line];
    });
    await this.until("it lists connectors", async () => (await this.listConnectors()) !== undefined);
  }

  async stop(): Promise<void> {
    await this.#program?.stop(STEP_WITHIN_MS);
  }

  async until(what: string, isSo: () => Promise<boolean>): Promise<void> {
    for (const deadline = performance.now() + STEP_WITHIN_MS; !(await isSo()); await Bun.sleep(POLL_MS)) {
      if (performance.now() < deadline && this.#program?.hasExited !== true) continue;
      throw new Error(`waited in vain until ${what}\n${this.#lastLines.join("\n")}`);
    }
  }

  /** Undefined while it starts. */
  async listConnectors(): Promise<string[] | undefined> {
    const answer = await fetch(this.#url).catch(() => undefined);
    return answer?.ok === true ? ((await answer.json()) as string[]).sort() : undefined;
  }

  /** A connector that copies `topic` to NAME.TOPIC. */
  async addConnector(name: string, topic: string): Promise<void> {
    const settings = {
      "connector.class": "org.apache.kafka.connect.mirror.MirrorSourceConnector",
      "source.cluster.alias": name,
      "source.cluster.bootstrap.servers": this.#bootstrap,
      "target.cluster.bootstrap.servers": this.#bootstrap,
      ...Object.fromEntries(repeatFor(["source.cluster.", "target.cluster."], this.#login)),
      topics: topic,
      "tasks.max": "2",
    };
    await this.putConnector(name, settings);
  }

  async putConnector(name: string, settings: Settings): Promise<void> {
    const body = JSON.stringify(settings);
    const put = () =>
      fetch(`${this.#url}/${encodeURIComponent(name)}/config`, { method: "PUT", headers: { "content-type": "application/json" }, body });
    // Refused while the worker joins its group.
    await this.until(`it takes connector ${name}`, async () => (await put()).ok);
  }

  async deleteConnector(name: string): Promise<void> {
    await this.until(`it deletes connector ${name}`, async () => (await fetch(`${this.#url}/${name}`, { method: "DELETE" })).ok);
  }
}
