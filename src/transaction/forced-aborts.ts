/**
 * Remembers the transactions that this coordinator has aborted without a request from their producer, for example after a timeout. That
 * lets the cause be reported later, because the error codes that the producer then gets do not tell it.
 */
import { BoundedMap } from "../base/collections/bounded-map.ts";

const MAX_ABORTS = 1_000;

export interface ForcedAbort {
  readonly transactionalId: string;
  readonly cause: "timeout" | "operator" | "lost-wal";
  /** The epoch that the producer had. The abort has made it invalid. */
  readonly producerEpoch: number;
  readonly timeoutMs: number;
  /** The monotonic time of the abort. */
  readonly atMs: number;
}

/** The last forced abort of each transactional id, the oldest first. */
export class ForcedAborts extends BoundedMap<string, ForcedAbort> {
  constructor() {
    super(MAX_ABORTS);
  }
}
