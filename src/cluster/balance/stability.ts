/** Tracks when brokers last joined, left, failed or were cordoned. The balancer cannot trust the measured loads for a moment afterwards. */
import type { Clock } from "../../base/clock.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { listMarks } from "../../metadata/balance/marks.ts";
import { isServing } from "../../metadata/broker-status.ts";
import type { ClusterImage } from "../../metadata/image.ts";

export class Stability {
  /**
   * The time of the last change in the serving brokers, in their cordons, or in the number of partitions that a failover still has to move.
   */
  changedMs: number;

  constructor(metadata: Pick<BrokerMetadata, "image" | "onChange">, clock: Pick<Clock, "monotonicMs">, onChange: () => void) {
    this.changedMs = clock.monotonicMs();
    let members = describeMembers(metadata.image);
    metadata.onChange(() => {
      const before = members;
      members = describeMembers(metadata.image);
      if (members === before) return;
      this.changedMs = clock.monotonicMs();
      onChange();
    });
  }
}

/**
 * Returns a string that changes whenever the serving brokers or their cordons change. A failed broker appears with its number of
 * partitions. So a failover delays the balancer only while it makes progress, and a stuck one does not stop the balancer for ever.
 */
function describeMembers(image: ClusterImage): string {
  const parts = image.brokers().flatMap((broker) => {
    if (isServing(broker)) return [`${broker.nodeId}:${broker.brokerEpoch}:${listMarks(image, broker)}`];
    return image.hasPartitionsOf(broker.walId) ? [`${broker.nodeId}=${image.countPartitionsOf(broker.walId)}`] : [];
  });
  return parts.sort().join(" ");
}
