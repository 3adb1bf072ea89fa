/** The dependencies of a broker's share-partitions. */
import type { Clock } from "../base/clock.ts";
import type { Random } from "../base/random.ts";
import type { Config } from "../config/config.ts";
import type { ShareStatePort } from "../coordinator/share-state-port.ts";
import type { ClientState } from "../flow/client-state.ts";
import type { ClusterMetadata } from "../metadata/cluster-metadata.ts";
import type { Decompress } from "../partition/batch/record-content.ts";
import type { PartitionRegistry } from "../partition/partition-registry.ts";
import type { Logger, Metrics } from "../telemetry/telemetry.ts";
import type { DeadLetterPort } from "./dead-letter-port.ts";

export interface ShareParts {
  readonly config: Config;
  readonly clientState: Pick<ClientState, "count">;
  readonly metadata: Pick<ClusterMetadata, "image">;
  readonly partitions: Pick<PartitionRegistry, "isCurrent">;
  readonly state: ShareStatePort;
  readonly deadLetters: DeadLetterPort;
  getBrokerEpoch(): number;
  readonly decompress: Decompress;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly onBug: (error: unknown) => void;
}
