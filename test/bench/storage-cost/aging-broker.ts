/** A simulated broker with a client and a view of its bucket, for what happens to stored data over days. */
import type { World } from "../../../src/broker/world.ts";
import { loadAddon } from "../../../src/native/load-addon.ts";
import type { ObjectInfo } from "../../../src/objectstore/object-store.ts";
import { checkSegment } from "../../../src/storage/segment/check-segment.ts";
import { openBlock } from "../../../src/storage/segment/open-block.ts";
import { isPageKey } from "../../../src/storage/upload/object-keys.ts";
import type { KafkaConnection } from "../../support/kafka-connection.ts";
import { createTopicRaw, produceBatch } from "../../support/raw-client.ts";
import { type BatchOptions, decodeBatches, encodeBatch } from "../../support/record-batch.ts";
import { syncJobs } from "../../unit/storage/storage-harness.ts";
import { SeededRandom } from "../../unit/support/seeded-random.ts";
import { type SimulatedBroker, SimulatedTime, startBroker } from "./simulated-broker.ts";
import { SparseStore } from "./sparse-store.ts";

export const MINUTE_MS = 60_000;
export const HOUR_MS = 60 * MINUTE_MS;
export const DAY_MS = 24 * HOUR_MS;

/** The client has one connection for the life of a broker. */
const OWN_SETTINGS = ["ring.capacity.bytes=16MiB", `connections.max.idle.ms=${365 * DAY_MS}`];

const { crc32c } = loadAddon();

export class AgingBroker {
  readonly time = new SimulatedTime();
  readonly clock = this.time.process.clock;
  readonly store = new SparseStore(this.clock, () => false);
  /** Replaces parts of the world from the next start on. */
  world: Partial<World> = {};
  readonly #random = new SeededRandom(7);
  #broker: SimulatedBroker | undefined;

  /** Runs `work` under the virtual clock, with a broker that has the settings. */
  static run(settings: readonly string[], work: (broker: AgingBroker) => Promise<void>): Promise<void> {
    const aging = new AgingBroker();
    return aging.time.run(aging.restart(settings).then(() => work(aging)));
  }

  get running(): SimulatedBroker {
    return this.#broker!;
  }

  /** The helpers of `raw-client.ts` use only `request`. */
  get connection(): KafkaConnection {
    return this.running.client as unknown as KafkaConnection;
  }

  async restart(settings: readonly string[]): Promise<void> {
    await this.#broker?.broker.drain("a restart", MINUTE_MS);
    this.#broker = await startBroker(this.time, this.store, [...OWN_SETTINGS, ...settings], this.world);
  }

  async createTopic(name: string, configs: Record<string, string> = {}): Promise<void> {
    const options = { partitions: -1, configs: { "retention.ms": "-1", ...configs } };
    const { errorCode, errorMessage } = await createTopicRaw(this.connection, name, options);
    if (errorCode !== 0) throw new Error(`topic ${name} was not created: ${errorMessage}`);
  }

  /** A value that cannot be compressed, and begins with `label`. */
  makeValue(label: string, sizeBytes: number): Buffer {
    const value = Buffer.from(this.#random.fillBytes(new Uint8Array(sizeBytes)));
    value.write(`${label};`);
    return value;
  }

  /** Answers the batch's offset and size. */
  async produce(topic: string, options: BatchOptions): Promise<{ readonly offset: number; readonly sizeBytes: number }> {
    const batch = encodeBatch({ timestampMs: Math.floor(this.clock.wallMs()), ...options });
    const { errorCode, baseOffset } = await produceBatch(this.connection, topic, 0, batch);
    if (errorCode !== 0) throw new Error(`Produce to ${topic} answered error ${errorCode}`);
    return { offset: Number(baseOffset), sizeBytes: batch.length };
  }

  countRanges(topic: string): number {
    const { image } = this.running.metadata;
    return image.getPartitionState(image.getTopic(topic)!.topicId, 0)!.ranges.count;
  }

  async listObjects(): Promise<readonly ObjectInfo[]> {
    const objects: ObjectInfo[] = [];
    for (let after: string | undefined; ;) {
      const page = await this.store.list(`${this.running.metadata.image.clusterId}/data/`, after);
      objects.push(...page.objects);
      after = page.next;
      if (after === undefined) return objects;
    }
  }

  async countDataBytes(): Promise<number> {
    return (await this.listObjects()).reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  }

  /** The labels of all records in the bucket, whether anything refers to them or not. Throws when an object is damaged. */
  async listStoredLabels(): Promise<readonly string[]> {
    const labels = new Set<string>();
    for (const { key } of await this.listObjects()) {
      if (isPageKey(key)) continue;
      const bytes = (await this.store.get(key))!;
      const { index, damage } = await checkSegment(key, bytes, crc32c, syncJobs);
      if (index === undefined || damage.length > 0) throw damage[0];
      for (let number = 0; number < index.blockCount; number += 1) {
        const entry = index.getBlock(number);
        const stored = bytes.subarray(entry.position, entry.position + entry.storedBytes);
        const block = await openBlock(index.getStream(0).stream, { objectKey: key, entry, stored }, syncJobs);
        for (const { value } of decodeBatches(block.bytes.subarray(block.batchStart(0)))) labels.add(labelOf(value));
      }
    }
    return [...labels].sort();
  }
}

export function labelOf(value: Buffer): string {
  return value.toString("latin1", 0, value.indexOf(";"));
}
