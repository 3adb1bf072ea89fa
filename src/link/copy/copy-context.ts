/** The dependencies of the code that copies partitions from a link's source cluster. */
import type { Clock } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import type { Random } from "../../base/random.ts";
import { Trouble } from "../../base/trouble.ts";
import type { Config } from "../../config/config.ts";
import type { Bandwidth } from "../../flow/network/bandwidth.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import type { LinkEditor } from "../../metadata/links/link-edits.ts";
import type { Ownership } from "../../partition/ownership.ts";
import type { PartitionRegistry } from "../../partition/partition-registry.ts";
import type { TopicRulesCache } from "../../partition/topic-rules.ts";
import type { Storage } from "../../storage/storage.ts";
import type { Wal } from "../../storage/wal/wal.ts";
import type { Logger, Metrics } from "../../telemetry/telemetry.ts";
import type { Sources } from "../link-ports.ts";

export interface CopyOptions {
  readonly sources: Sources;
  readonly metadata: Pick<ClusterMetadata, "image" | "onChange">;
  readonly editor: LinkEditor;
  readonly ownership: Pick<Ownership, "leaderEpochOf" | "onChange">;
  readonly partitions: Pick<PartitionRegistry, "open">;
  readonly topicRules: TopicRulesCache;
  readonly storage: Pick<Storage, "tryReserve" | "reserve" | "whenDurable" | "admission">;
  readonly bandwidth: Bandwidth;
  readonly wal: Pick<Wal, "usedBlocks" | "capacityBlocks">;
  readonly config: Config;
  readonly crc32c: Crc32c;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly onBug: (error: unknown) => void;
}

/** Converts an offset of the source to a number. Returns undefined if no log can have such an offset. */
export function toOffset(value: bigint): number | undefined {
  const offset = Number(value);
  return offset >= 0 && Number.isSafeInteger(offset) ? offset : undefined;
}

export function invalidAnswer(what: string): Trouble {
  return new Trouble({ code: "source-answer-invalid", message: `the source has responded with ${what}`, retryable: true });
}
