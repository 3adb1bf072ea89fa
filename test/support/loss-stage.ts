/** Brokers that share a folder and upload only when a test asks for it, and the commands that continue without their WALs. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { KafkaConnection } from "./kafka-connection.ts";
import { createTopicRaw, produceValues } from "./raw-client.ts";
import { TemporaryFolder } from "./temporary.ts";
import { runTool, type ToolResult } from "./tools.ts";
import { type WeirOptions, WeirProcess, weirExecutable } from "./weir-process.ts";

const UPLOAD_BYTES = 64 * 1024;
const PATIENCE_MS = 20_000;

export const walIdOf = (weir: WeirProcess): string => /broker\.started.* walId=(\S+)/.exec(weir.log())?.[1] ?? "";

/** Asks until the answer is the wanted one, or for too long. Resolves with the last answer. */
export async function askUntil<Answer>(ask: () => Promise<Answer>, isWanted: (answer: Answer) => boolean): Promise<Answer> {
  const deadline = performance.now() + PATIENCE_MS;
  for (;;) {
    const answer = await ask();
    if (isWanted(answer) || performance.now() > deadline) return answer;
    await Bun.sleep(10);
  }
}

export class LossStage {
  readonly #folder = new TemporaryFolder("loss");
  readonly #started: WeirProcess[] = [];
  readonly #connections: KafkaConnection[] = [];

  path(name: string): string {
    return join(this.#folder.path, name);
  }

  /** `wal`: the name of its file. */
  spawn(nodeId: number, wal: string, settings: Record<string, string> = {}, more: Partial<WeirOptions> = {}): WeirProcess {
    const own = { "node.id": `${nodeId}`, wal: `file:${this.path(wal)}?size=64MiB` };
    const uploads = { "upload.interval.ms": "3600000", "upload.size.bytes": `${UPLOAD_BYTES}` };
    const weir = WeirProcess.spawn({ folder: this.#folder.path, settings: { ...own, ...uploads, ...settings }, ...more });
    this.#started.push(weir);
    return weir;
  }

  async start(...parameters: Parameters<LossStage["spawn"]>): Promise<WeirProcess> {
    const weir = this.spawn(...parameters);
    await weir.waitForLog("broker.started");
    return weir;
  }

  async connect(weir: WeirProcess): Promise<KafkaConnection> {
    const connection = await KafkaConnection.open(weir.kafkaPort);
    this.#connections.push(connection);
    return connection;
  }

  /** Makes the broker upload all that it has acknowledged. It must own the topic `filler`, or get it. */
  async upload(weir: WeirProcess, filler = "filler"): Promise<void> {
    const connection = await this.connect(weir);
    await createTopicRaw(connection, filler);
    const { errorCode } = await produceValues(connection, filler, 0, ["x".repeat(UPLOAD_BYTES)]);
    if (errorCode !== 0) throw new Error(`no upload: error ${errorCode}`);
    // Bytes stop waiting when their upload starts. They are in the bucket only when its object is committed.
    for (const metric of ["weir_upload_waiting_bytes", "weir_upload_parts"]) {
      const left = await askUntil(
        () => weir.readMetric(metric),
        (value) => value === 0,
      );
      if (left !== 0) throw new Error(`no upload: ${metric} is ${left}`);
    }
  }

  /** The file goes first, so that no other broker takes it over. */
  async lose(weir: WeirProcess, wal: string): Promise<void> {
    rmSync(this.path(wal));
    await weir.kill();
  }

  /** Runs a verb on the bucket. */
  run(words: readonly string[], wrapper: readonly string[] = []): Promise<ToolResult> {
    return runTool([...wrapper, weirExecutable, ...words, "--override", `object.store=file:${this.path("store")}`]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const connection of this.#connections) connection.close();
    await Promise.all(this.#started.map((weir) => weir.kill()));
    this.#folder[Symbol.dispose]();
  }
}
