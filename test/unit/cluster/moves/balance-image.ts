/** An image for the balancer: the owner of each partition by topic, and the brokers that serve. */
import type { ClusterImage } from "../../../../src/metadata/image.ts";
import { OwnResourceType } from "../../../../src/metadata/own-resources.ts";
import { makeImage } from "../../support/make-image.ts";

/** `assigned`: by topic, the replica list of each of its first partitions, as it is stored. */
export function makeBalanceImage(
  topics: Readonly<Record<string, readonly number[]>>,
  brokers: readonly number[],
  epoch = 1,
  assigned: Readonly<Record<string, readonly string[]>> = {},
): ClusterImage {
  const configs = Object.entries(assigned).flatMap(([topicId, lists]) =>
    lists.map((value, partition) => ({
      resourceType: OwnResourceType.REPLICA_ASSIGNMENT,
      resourceName: `${topicId}:0`,
      name: String(partition),
      value,
    })),
  );
  return makeImage({ brokers: brokers.map((nodeId) => ({ nodeId, brokerEpoch: epoch })), topics, configs });
}
