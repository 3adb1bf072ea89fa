/** A catch-up with the metadata log that has a time limit. */
import type { Clock } from "../base/clock.ts";
import { withDeadline } from "../base/waits/deadline.ts";
import type { ClusterMetadata } from "./cluster-metadata.ts";

interface Parts {
  readonly metadata: Pick<ClusterMetadata, "readOn">;
  readonly clock: Clock;
}

/** Like `ClusterMetadata.readOn`, but it resolves with false after `limitMs` at the latest, so that an unavailable bucket blocks nobody. */
export function readOnWithin({ metadata, clock }: Parts, limitMs: number): Promise<boolean> | undefined {
  const reading = metadata.readOn();
  return reading && withDeadline(clock, limitMs, reading, () => false);
}
