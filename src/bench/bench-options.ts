/**
 * The settings of the load that one run of `weir bench` generates, and the dependencies that the run needs, such as the client's options.
 */
import type { Crc32c } from "../base/crc32c.ts";
import type { KafkaClientOptions } from "../client/kafka-client.ts";
import type { BlockCodecs, Codec } from "../protocol/compression.ts";

export interface BenchLoad {
  readonly durationMs: number;
  /**
   * The records per second of all producers together. "max" means as fast as the cluster acknowledges them and the consumer groups can read
   * them.
   */
  readonly rate: number | "max";
  /** The size of a record's value. */
  readonly recordBytes: number;
  readonly values: "json" | "random";
  readonly partitions: number;
  /** The replication factor of the bench's topic. If it is undefined, it is 3, or the number of brokers if there are fewer. */
  readonly replicationFactor: number | undefined;
  readonly producers: number;
  readonly groups: number;
  /** The number of distinct keys. With 0, records have no key. */
  readonly keys: number;
  readonly compression: keyof typeof Codec;
  readonly transactions: boolean;
  /** The client's `batch.size` and `linger.ms`, if they are set. */
  readonly batchBytes?: number | undefined;
  readonly lingerMs?: number | undefined;
  /** The names of the client properties that the user has set, but that have no effect on the bench. */
  readonly ignoredProperties?: readonly string[];
  /** The latency from which a record's acknowledgement or delivery is reported as a stall. */
  readonly stallMs: number;
  /** Settings of the topic. */
  readonly topicConfigs: readonly (readonly [string, string])[];
}

export interface BenchWorld {
  readonly client: KafkaClientOptions;
  readonly codecs: BlockCodecs & { readonly crc32c: Crc32c };
  /** Returns the total time in which the bench's event loop has been running, or has been waiting for a CPU core. */
  readBusyMs(): number;
}

/** The prefix of the names of all topics, consumer groups and transactional ids that `weir bench` creates. */
export const BENCH_PREFIX = "weir-bench-";
