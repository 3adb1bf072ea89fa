/** Brokers of one cluster on this machine, each in a zone of its own, and their HTTP API. */
import { join } from "node:path";
import { TemporaryFolder } from "./temporary.ts";
import { mustRunTool } from "./tools.ts";
import { WeirProcess, weirExecutable } from "./weir-process.ts";

/** Asks until the answer is as wanted. Throws with the last answer. */
export async function askUntil<Answer>(
  ask: () => Promise<Answer>,
  isWanted: (answer: Answer) => boolean,
  timeoutMs = 30_000,
): Promise<Answer> {
  for (const endMs = performance.now() + timeoutMs; ; await Bun.sleep(100)) {
    const answer = await ask();
    if (isWanted(answer)) return answer;
    if (performance.now() > endMs) throw new Error(`after ${timeoutMs} ms the answer is still ${JSON.stringify(answer).slice(0, 4000)}`);
  }
}

export class LocalBrokers {
  readonly #folder = new TemporaryFolder("brokers");
  readonly #brokers = new Map<number, WeirProcess>();

  static async start(ids: readonly number[], settings: Readonly<Record<string, string>> = {}): Promise<LocalBrokers> {
    const cluster = new LocalBrokers();
    try {
      for (const id of ids) await cluster.add(id, settings);
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
    return cluster;
  }

  async add(
    id: number,
    more: Readonly<Record<string, string>> = {},
    executable = weirExecutable,
    environment: Readonly<Record<string, string>> = {},
    args: readonly string[] = [],
    wrapper: readonly string[] = [],
  ): Promise<void> {
    const folder = this.#folder.path;
    const wal = `file:${join(folder, `wal-${id}`)}?size=64MiB`;
    const settings = { "node.id": String(id), "broker.rack": `zone-${id}`, "cluster.brokers": "many", wal, ...more };
    this.#brokers.set(id, await WeirProcess.start({ folder, settings, executable, environment, args, wrapper }));
  }

  get(id: number): WeirProcess {
    return this.#brokers.get(id)!;
  }

  originOf(id: number): string {
    return `http://127.0.0.1:${this.get(id).httpPort}`;
  }

  /** `path` is below /api/v1. */
  async read<Answer>(id: number, path: string): Promise<Answer> {
    const answer = await fetch(`${this.originOf(id)}/api/v1${path}`);
    if (!answer.ok) throw new Error(`GET ${path}: ${answer.status} ${await answer.text()}`);
    return (await answer.json()) as Answer;
  }

  post(id: number, path: string, body: unknown = {}): Promise<Response> {
    return fetch(`${this.originOf(id)}/api/v1${path}`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
    });
  }

  /** Runs a verb of `weir` against one broker. */
  run(id: number, words: readonly string[], stdin = "") {
    return mustRunTool([weirExecutable, ...words, "--bootstrap-server", this.get(id).bootstrap], { stdin });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#brokers.values()].map((broker) => broker.kill()));
    this.#folder[Symbol.dispose]();
  }
}
