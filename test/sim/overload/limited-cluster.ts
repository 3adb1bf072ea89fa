/** Three healthy brokers whose networks have a limited rate. By default each begins with two partitions. */
import { fetchRecords } from "../../support/raw-client.ts";
import { TOPIC } from "../machines/failure-scripts.ts";
import { ScriptedHosts } from "../machines/scripted-hosts.ts";
import type { NetworkLimit } from "../world/network-limits.ts";
import type { SimProcess } from "../world/process.ts";
import type { WalKindName } from "../world/sim-hosts.ts";
import type { Sizes } from "../world/sim-world.ts";
import { Loads, NAME_LENGTH } from "./loads.ts";

const MEBIBYTE = 1024 * 1024;
const SIZES = {
  ringBytes: 8 * MEBIBYTE,
  diskBytes: 8 * MEBIBYTE,
  uploadIntervalMs: 10_000,
  uploadSizeBytes: MEBIBYTE,
  snapshotEverySlots: 100,
};
const NOT_LEADER = 6;
const HARM = /^(broker\.(marked|unreachable|fenced|cannot-write|cannot-read|yields)|takeover\.started|wal\.side-changed)$/;

interface Shape {
  readonly sizes?: Partial<Sizes>;
  readonly partitions?: number;
}

export class LimitedCluster extends ScriptedHosts {
  readonly loads = new Loads(this);

  constructor(kind: WalKindName, seed?: number, settings: readonly string[] = [], { sizes, partitions = 6 }: Shape = {}) {
    const hosts = ["a", "b", "c"].map((zone) => ({ kind, zone }));
    super({
      hosts,
      sizes: { ...SIZES, ...sizes },
      settings: ["request.memory.bytes=4MiB", ...settings],
      ...(seed === undefined ? {} : { seed }),
    });
    this.faults.storeLatencyMs = 10;
    this.createTopic(1, TOPIC, partitions);
    this.run(5_000);
    this.events.length = 0;
  }

  limit(limit: NetworkLimit): void {
    for (const { address } of this.hosts) this.faults.limits.set(address, limit);
  }

  /** Each producer sends as fast as it may. */
  flood(partition: number, producerCount: number, recordBytes: number, onAcknowledged = (_bytes: number): void => {}): SimProcess[] {
    const writing = { recordBytes, depth: 5, pauseMs: 0 };
    return Array.from({ length: producerCount }, () => this.loads.write(partition, writing, () => onAcknowledged(recordBytes)));
  }

  /** Two small records a second. */
  trickle(partition: number, onAcknowledged: (tookMs: number) => void): SimProcess {
    return this.loads.write(partition, { recordBytes: 100, depth: 1, pauseMs: 500 }, onAcknowledged);
  }

  /** What a healthy broker never logs, since the last call. */
  takeHarm(): readonly string[] {
    return this.events
      .splice(0)
      .flatMap(({ process, event, message, fields }) =>
        HARM.test(event) ? [`${process.name}: ${event}: ${message} ${fields.reason ?? ""}`] : [],
      );
  }

  /** It ends the loads and the limits. */
  listLost(): readonly string[] {
    this.loads.end();
    this.faults.limits.clear();
    this.run(4_000);
    return [...this.loads.acknowledged].flatMap(([partition, names]) => {
      const missing = new Map(names);
      let [next, end] = [0, 1];
      // The balancer may move the partition meanwhile.
      for (let moves = 0; next < end; moves++) {
        this.ask(this.listOwners(TOPIC)[partition]!, async (connection) => {
          while (next < end) {
            const { records, highWatermark, errorCode } = await fetchRecords(connection, TOPIC, partition, next);
            if (errorCode === NOT_LEADER && moves < 3) return;
            if (errorCode !== 0) throw new Error(`partition ${partition} answers ${errorCode} at ${next}`);
            for (const { offset, value } of records)
              if (missing.get(offset) === value!.subarray(0, NAME_LENGTH).toString()) missing.delete(offset);
            [next, end] = [next + records.length, highWatermark];
          }
        });
        if (next < end) this.run(1_000);
      }
      return [...missing.keys()].map((offset) => `offset ${offset} of partition ${partition}`);
    });
  }
}
