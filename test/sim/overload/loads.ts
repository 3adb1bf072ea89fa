/** Clients that write to one partition each, follow its leader, and remember the offset of each acknowledged record. */
import type { KafkaConnection } from "../../support/kafka-connection.ts";
import { type FetchOptions, fetchRecords, produceBatch } from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { SeededRandom } from "../../unit/support/seeded-random.ts";
import { TOPIC } from "../machines/failure-scripts.ts";
import type { ScriptedHosts } from "../machines/scripted-hosts.ts";
import { ignoreLoss } from "../workloads/consumer-groups/consumer-requests.ts";
import { SimConnection } from "../workloads/sim-client.ts";
import { SimRoutes } from "../workloads/sim-routes.ts";
import type { SimProcess } from "../world/process.ts";

export const NAME_LENGTH = 16;
/** As in Java. */
const REQUEST_TIMEOUT_MS = 30_000;
const NOISE = ((random) => Buffer.from(Array.from({ length: 1024 * 1024 }, () => random.nextInt(256))))(new SeededRandom(1));

export interface Writing {
  readonly recordBytes: number;
  /** The requests that it keeps on their way. */
  readonly depth: number;
  readonly pauseMs: number;
}

export class Loads {
  /** By partition, then by offset: the beginning of the record. */
  readonly acknowledged = new Map<number, Map<number, string>>();
  readonly #cluster: ScriptedHosts;
  readonly #processes: SimProcess[] = [];
  #count = 0;

  constructor(cluster: ScriptedHosts) {
    this.#cluster = cluster;
  }

  /** Kill the process to end it. */
  write(partition: number, { recordBytes, depth, pauseMs }: Writing, onAcknowledged: (tookMs: number) => void): SimProcess {
    const { scheduler, history } = this.#cluster;
    const send = async (connection: KafkaConnection, { clock, random }: SimProcess): Promise<void> => {
      for (;;) {
        const [name, at, sentMs] = [String(this.#count++).padEnd(NAME_LENGTH), random.nextInt(NOISE.length - recordBytes), scheduler.nowMs];
        const values = [Buffer.concat([Buffer.from(name), NOISE.subarray(at, at + recordBytes)])];
        const { errorCode, baseOffset } = await produceBatch(connection, TOPIC, partition, encodeBatch({ values }));
        if (errorCode !== 0) return;
        const names = this.acknowledged.getOrInsert(partition, new Map());
        if (names.has(Number(baseOffset))) history.find("offset-reused", `${baseOffset} of partition ${partition}`);
        names.set(Number(baseOffset), name);
        onAcknowledged(scheduler.nowMs - sentMs);
        if (pauseMs > 0) await clock.sleep(pauseMs);
      }
    };
    return this.#follow(partition, (...parts) => Promise.race(Array.from({ length: depth }, () => send(...parts).catch(ignoreLoss))));
  }

  /** It reads the partition from its start, again and again. */
  read(partition: number, onRead: (bytes: number) => void): SimProcess {
    return this.#follow(partition, async (connection) => {
      for (let offset = 0; ; ) {
        const { errorCode, records, highWatermark } = await fetchRecords(connection, TOPIC, partition, offset, {
          maxWaitMs: 500,
          maxBytes: 256 * 1024,
        });
        if (errorCode !== 0) return;
        onRead(records.reduce((sum, { value }) => sum + value!.length, 0));
        offset = ((records.at(-1)?.offset ?? offset - 1) + 1) % Math.max(1, highWatermark);
      }
    });
  }

  /** It reads the partition from its start, and then stays at its end. */
  catchUp(partition: number, onRead: (bytes: number) => void, options: FetchOptions = {}): SimProcess {
    let offset = 0;
    return this.#follow(partition, async (connection) => {
      for (;;) {
        const { errorCode, records } = await fetchRecords(connection, TOPIC, partition, offset, {
          maxWaitMs: 500,
          maxBytes: 1024 * 1024,
          ...options,
        });
        if (errorCode !== 0) return;
        onRead(records.reduce((sum, { value }) => sum + value!.length, 0));
        offset = (records.at(-1)?.offset ?? offset - 1) + 1;
      }
    });
  }

  end(): void {
    for (const process of this.#processes.splice(0)) if (!process.isDead) process.kill("the load ends");
  }

  #follow(partition: number, talk: (connection: KafkaConnection, process: SimProcess) => Promise<unknown>): SimProcess {
    const { network, brokers } = this.#cluster;
    const process = brokers.makeProcess("load", "client");
    this.#processes.push(process);
    const routes = new SimRoutes(process, network, () => brokers.pickHost(process.random));
    process.post(0, "test.load", async () => {
      for (; ; await process.clock.sleep(100)) {
        const leader = await routes.find({ topic: TOPIC, partition });
        const connection = await SimConnection.open(process, network, leader, REQUEST_TIMEOUT_MS).catch(ignoreLoss);
        if (connection === false) continue;
        await talk(connection as unknown as KafkaConnection, process).catch(ignoreLoss);
        connection.close();
      }
    });
    return process;
  }
}
