/** Real brokers' metadata over a bucket in memory, with logs whose objects exist there and are paged out. */
import { expect } from "bun:test";
import type { BrokerMetadata } from "../../../../src/controller/broker-metadata.ts";
import type { OpenClusterOptions } from "../../../../src/controller/open-cluster-metadata.ts";
import type { RangeEntry } from "../../../../src/metadata/range-run.ts";
import { MemoryStore } from "../../../../src/objectstore/memory-store.ts";
import type { KeptObject, ListPage } from "../../../../src/objectstore/object-store.ts";
import { storeTrouble } from "../../../../src/objectstore/troubles.ts";
import { lowerFormat } from "../../support/lower-format.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { NO_METRICS, RecordingLogger } from "../../support/recording-telemetry.ts";
import {
  commitRange,
  createTopic,
  DEADLINE_MS,
  drive,
  type HarnessOptions,
  objectCommit,
  openCluster,
  startBroker,
} from "../cluster-harness.ts";

export const MINUTE_MS = 60_000;
export const HOUR_MS = 3_600_000;
export const NEVER = new AbortController().signal;

export const unavailable = (key: string) => storeTrouble("store-unavailable", { store: "test", operation: "any", key, detail: "SlowDown" });

class WatchedStore extends MemoryStore {
  /** Awaited before each read and deletion of segment objects and pages. They may reject. */
  beforeGet: (key: string) => unknown = () => {};
  beforeDelete: (keys: readonly string[]) => unknown = () => {};
  listedCount = 0;

  override async get(...args: Parameters<MemoryStore["get"]>): Promise<Uint8Array | undefined> {
    if (args[0].includes("/data/")) await this.beforeGet(args[0]);
    return super.get(...args);
  }

  override async delete(keys: readonly string[]): Promise<readonly KeptObject[]> {
    if (!keys[0]?.includes("/data/")) return super.delete(keys);
    await this.beforeDelete(keys);
    return super.delete(keys);
  }

  override async list(prefix: string, after?: string): Promise<ListPage> {
    const page = await super.list(prefix, after);
    if (prefix.includes("/data/")) this.listedCount += page.objects.length;
    return page;
  }
}

export class PagedWorld {
  readonly clock = new ManualClock();
  readonly store = new WatchedStore(this.clock);
  readonly logger = new RecordingLogger();
  broker!: BrokerMetadata;
  readonly #gauges = new Map<string, () => number>();
  #seed = 0;

  /** A broker that runs is killed first. */
  async start(more: Partial<OpenClusterOptions> = {}, options: Partial<HarnessOptions> = {}): Promise<this> {
    const { clock, store, logger } = this;
    if (this.#seed > 0) await this.close();
    const metrics = { ...NO_METRICS, observedGauge: (name: string, _: string, read: () => number) => void this.#gauges.set(name, read) };
    this.broker = await this.drive(startBroker({ store, clock, logger, seed: ++this.#seed, more: { metrics, ...more }, ...options }));
    return this;
  }

  /** Kills the broker, and turns what it has stored into a cluster without settled counts. The next broker migrates that. */
  async migrate(more: Partial<OpenClusterOptions> = {}): Promise<void> {
    const { clock, store } = this;
    await this.close();
    await this.drive(lowerFormat(store, this.broker.image.clusterId, clock));
    await this.drive(
      (await this.drive(openCluster({ store, clock, seed: ++this.#seed }))).submit({ kind: "migrate", mayMigrate: () => true }),
    );
    await this.start(more);
  }

  close(): Promise<void> {
    return this.drive(this.broker.close());
  }

  drive<Value>(work: Promise<Value>): Promise<Value> {
    return drive(this.clock, work);
  }

  pass(ms: number): Promise<void> {
    return drive(this.clock, this.clock.sleep(ms), Math.max(100, ms / 200));
  }

  gauge(name: string): number {
    return this.#gauges.get(name)!();
  }

  countEvents(name: string): number {
    return this.logger.events.filter(({ event }) => event === name).length;
  }

  toBucketKey(key: string): string {
    return `${this.broker.image.clusterId}/${key}`;
  }

  /** In the bucket, and not committed. */
  async upload(key = this.broker.makeObjectKey()): Promise<string> {
    await this.store.put(this.toBucketKey(key), new Uint8Array(1));
    return key;
  }

  /** Of segment objects and pages. */
  async listKeys(): Promise<readonly string[]> {
    const keys: string[] = [];
    let after: string | undefined;
    do {
      const { objects, next } = await this.store.list(this.toBucketKey("data"), after);
      keys.push(...objects.map(({ key }) => key.slice(key.indexOf("/") + 1)));
      after = next;
    } while (after !== undefined);
    return keys;
  }

  getRanges(topicId: string): readonly RangeEntry[] {
    return [...this.broker.image.getPartitionState(topicId, 0)!.ranges];
  }

  /** A topic with one object for each offset. */
  async fill(name: string, count: number): Promise<string> {
    const topicId = await this.drive(createTopic(this.broker, name));
    const keys = await Promise.all(Array.from({ length: count }, () => this.upload()));
    await this.drive(
      Promise.all(keys.map((key, at) => this.broker.commitObject(objectCommit(key, 1, [commitRange(topicId, 0, at, at + 1)])))),
    );
    return topicId;
  }

  /** Puts all ranges into pages, `depth` times. */
  async pageOut(topicId: string, width: number, depth = 1): Promise<void> {
    for (let level = 0; level < depth; level++) {
      await this.pass(MINUTE_MS);
      const runs = Map.groupBy(this.getRanges(topicId), (_, index) => Math.floor(index / width));
      const asked = Array.from(runs.values(), (run) => this.broker.pageOut({ topicId, partition: 0 }, run, NEVER));
      expect((await this.drive(Promise.all(asked))).filter((refusal) => refusal !== undefined)).toEqual([]);
    }
  }

  /** Merges all ranges of the topic. */
  async replace(topicId: string): Promise<void> {
    const objectKeys = this.getRanges(topicId).map(({ object }) => object.key);
    const replacement = { ...commitRange(topicId, 0, 0, objectKeys.length), objectKeys, checkpointKey: undefined };
    const request = { objectKey: await this.upload(), objectSizeBytes: 1, replacements: [replacement] };
    expect(await this.drive(this.broker.replaceRanges(request))).toEqual([true]);
  }

  async deleteTopic(topicId: string): Promise<void> {
    await this.drive(this.broker.deleteTopics([topicId], DEADLINE_MS));
  }
}
