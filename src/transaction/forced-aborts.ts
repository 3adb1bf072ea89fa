/** The transactions that this coordinator has aborted without their producer. The producer's later errors do not say why. */
import { BoundedMap } from "../base/collections/bounded-map.ts";

const MAX_ABORTS = 1_000;

export interface ForcedAbort {
  readonly transactionalId: string;
  readonly cause: "timeout" | "operator" | "lost-wal";
  /** The epoch that the producer had. The abort has made it invalid. */
  readonly producerEpoch: number;
  readonly timeoutMs: number;
  /** By the monotonic clock. */
  readonly atMs: number;
}

/** The last forced abort of each transactional id, the oldest first. */
export class ForcedAborts extends BoundedMap<string, ForcedAbort> {
  constructor() {
    super(MAX_ABORTS);
  }
}
