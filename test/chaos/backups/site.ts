/** The original cluster of a run with backups, or a restored one. */
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { openAuditedCluster } from "../../../src/audit/audited-cluster.ts";
import { withStores } from "../../../src/cli/offline/bucket-session.ts";
import { parseObjectStore } from "../../../src/config/storage-urls.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { getFreePorts } from "../../support/ports.ts";
import { WeirProcess } from "../../support/weir-process.ts";
import type { Offsets } from "./checks.ts";

export const PATIENCE_MS = 180_000;
const SETTINGS = {
  "cluster.brokers": "many",
  "upload.interval.ms": "1000",
  "merge.interval.ms": "10000",
  "offsets.topic.num.partitions": "3",
  "transaction.state.log.num.partitions": "3",
  "group.initial.rebalance.delay.ms": "0",
};

/** Brokers with one folder for their bucket and their WALs. */
export class Site {
  readonly brokers: WeirProcess[] = [];
  readonly store: string;
  readonly #folder: string;
  readonly #ports: readonly number[];

  constructor(folder: string, brokerCount: number) {
    mkdirSync(folder);
    this.#folder = folder;
    this.#ports = getFreePorts(2 * brokerCount);
    this.store = `file:${join(folder, "store")}`;
  }

  get bootstrap(): string {
    return this.brokers.map(({ bootstrap }) => bootstrap).join();
  }

  /** For the commands of `weir`. */
  get options(): readonly string[] {
    const settings = [`object.store=${this.store}`, `upload.interval.ms=${SETTINGS["upload.interval.ms"]}`, "node.id=1"];
    return [...settings.flatMap((setting) => ["--override", setting]), "--output", "json"];
  }

  async startAll(): Promise<void> {
    for (let index = 0; index < this.#ports.length / 2; index++) await this.start(index);
  }

  async start(index: number): Promise<void> {
    const wal = `file:${join(this.#folder, `wal-${index}`)}?size=64MiB`;
    const settings = { ...SETTINGS, "node.id": `${index + 1}`, "object.store": this.store, wal };
    const ports = { kafkaPort: this.#ports[2 * index]!, httpPort: this.#ports[2 * index + 1]! };
    this.brokers[index] = await WeirProcess.start({ folder: this.#folder, settings, ...ports, readyTimeoutMs: PATIENCE_MS });
  }

  /** Waits until the bucket has `ends`, and gives the ends that it has then. */
  awaitUploads(ends: Offsets): Promise<Offsets> {
    return withStores(async ({ world, open }) => {
      const { log } = await openAuditedCluster(await open(parseObjectStore(this.store, "the test"), { isReadOnly: true }), world);
      const uploaded = new Map<string, number>();
      const listBehind = async () => {
        await log.readToEnd();
        for (const { name, partitions } of log.image.topics())
          for (const [partition, { committedEndOffset }] of partitions.entries()) uploaded.set(`${name}-${partition}`, committedEndOffset);
        return [...ends].filter(([partition, end]) => (uploaded.get(partition) ?? 0) < end);
      };
      await askUntil(listBehind, (behind) => behind.length === 0, PATIENCE_MS);
      return uploaded;
    });
  }

  /** Nothing is left of it. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.brokers.map((broker) => broker.kill()));
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
