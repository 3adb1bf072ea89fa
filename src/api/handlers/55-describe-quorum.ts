/**
 * DescribeQuorum (key 55), versions 0-2 (KIP-595, KIP-836, KIP-853).
 *
 * It reports which broker writes the metadata log, and how far the others have read it. The offsets are the numbers of that log's entries.
 * Every running broker can become the controller, so all are listed as voters, and there are no observers. No actual voting takes place,
 * because the object store lets only one broker create each entry.
 */

import type { BrokerReport } from "../../cluster/cluster-admin.ts";
import { CLUSTER_METADATA_TOPIC } from "../../config/topics/topic-names.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type DescribeQuorumRequest,
  type DescribeQuorumResponse,
  describeQuorumApi,
  newDescribeQuorumResponse,
  newDescribeQuorumResponsePartitionData,
  newReplicaState,
} from "../../protocol/messages/describe-quorum.ts";
import { type ApiError, MAX_DEADLINE_MS } from "../answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "admin" | "clock" | "metadata">;

const UNKNOWN = -1n;

export class DescribeQuorumHandler extends BaseHandler<Services, DescribeQuorumRequest, DescribeQuorumResponse> {
  readonly api = describeQuorumApi;
  readonly minVersion = 0;
  readonly maxVersion = 2;

  async handle({ topics }: DescribeQuorumRequest, { apiVersion }: RequestContext): Promise<DescribeQuorumResponse> {
    const [first] = topics;
    const isMetadata = topics.length === 1 && first?.topicName === CLUSTER_METADATA_TOPIC;
    if (!isMetadata || first.partitions.length !== 1 || first.partitions[0]?.partitionIndex !== 0) return refuse(topics);

    const { metadata, admin, clock } = this.services;
    const reports = await admin.describeBrokers(MAX_DEADLINE_MS);
    const running = reports.filter(({ condition }) => condition !== "stopped" && condition !== "left");
    const { image } = metadata;
    const newestSlot = Math.max(image.slot, ...running.map(({ slot }) => slot ?? 0));
    const nowMs = BigInt(clock.wallMs());
    const describeVoter = ({ nodeId, slot, walId }: BrokerReport) =>
      newReplicaState({
        replicaId: nodeId,
        ...(apiVersion >= 2 ? { replicaDirectoryId: walId } : {}),
        logEndOffset: slot === undefined ? UNKNOWN : BigInt(slot) + 1n,
        lastFetchTimestamp: slot === undefined ? UNKNOWN : nowMs,
        lastCaughtUpTimestamp: slot === newestSlot || nodeId === admin.controllerNodeId ? nowMs : UNKNOWN,
      });
    const partition = newDescribeQuorumResponsePartitionData({
      leaderId: admin.controllerNodeId,
      leaderEpoch: image.controllerEpoch,
      highWatermark: BigInt(newestSlot) + 1n,
      currentVoters: running.map(describeVoter),
    });
    const runningIds = new Set(running.map(({ nodeId }) => nodeId));
    const nodes = image
      .brokers()
      .filter(({ nodeId }) => runningIds.has(nodeId))
      .map(({ nodeId, listeners }) => ({ nodeId, listeners: listeners.map(({ name, host, port }) => ({ name, host, port })) }));
    const answered = [{ topicName: CLUSTER_METADATA_TOPIC, partitions: [partition] }];
    return newDescribeQuorumResponse({ topics: answered, nodes: apiVersion >= 2 ? nodes : [] });
  }

  override refuse(_request: DescribeQuorumRequest, { code, message }: ApiError): DescribeQuorumResponse {
    return newDescribeQuorumResponse({ errorCode: code, errorMessage: message });
  }
}

/** Kafka rejects all partitions if anything but the one partition of the metadata log is requested. */
function refuse(topics: DescribeQuorumRequest["topics"]): DescribeQuorumResponse {
  const errorMessage = "This server does not host this topic-partition.";
  const errorCode = ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION;
  const answered = topics.map(({ topicName, partitions }) => ({
    topicName,
    partitions: partitions.map(({ partitionIndex }) => newDescribeQuorumResponsePartitionData({ partitionIndex, errorCode, errorMessage })),
  }));
  return newDescribeQuorumResponse({ topics: answered });
}
