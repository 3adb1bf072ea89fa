/**
 * Remembers the transactions that this coordinator has aborted without a request of their producer. The errors that the producer gets
 * afterwards do not tell the cause.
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
