/**
 * OffsetForLeaderEpoch (key 23), versions 2-4: where the largest leader epoch not above the one asked for ends. The latest epoch ends at the high
 * watermark: nothing is said of records that are not durable. An epoch that nothing is known of answers -1 and -1 without an error.
 */

import { PartitionLog } from "../../partition/partition-log.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type EpochEndOffset,
  newEpochEndOffset,
  newOffsetForLeaderEpochResponse,
  type OffsetForLeaderEpochRequest,
  type OffsetForLeaderEpochResponse,
  type OffsetForLeaderPartition,
  offsetForLeaderEpochApi,
} from "../../protocol/messages/offset-for-leader-epoch.ts";
import { checkLeaderEpoch } from "../fetch/fetch-read.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import { codeForEpoch, findServedLog, findTopic } from "../served-log.ts";

export class OffsetForLeaderEpochHandler extends BaseHandler<OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse> {
  readonly api = offsetForLeaderEpochApi;
  readonly minVersion = 2;
  readonly maxVersion = 4;

  async handle(request: OffsetForLeaderEpochRequest, context: RequestContext): Promise<OffsetForLeaderEpochResponse> {
    const response = newOffsetForLeaderEpochResponse();
    for (const { topic, partitions } of request.topics) {
      const right = PERMISSIONS[23].topic;
      const answers = isAllowed(this.services, context, right, topic)
        ? await Promise.all(partitions.map((partition) => this.#findEpochEnd(topic, partition)))
        : partitions.map(({ partition }) => newEpochEndOffset({ partition, errorCode: right.refusal }));
      response.topics.push({ topic, partitions: answers });
    }
    return response;
  }

  async #findEpochEnd(topicName: string, request: OffsetForLeaderPartition): Promise<EpochEndOffset> {
    const { partition, currentLeaderEpoch, leaderEpoch } = request;
    const { metadata } = this.services;
    const topic = await findTopic(metadata, topicName);
    const found = await findServedLog(this.services, topic, partition);
    if (!(found instanceof PartitionLog)) {
      const view = topic === undefined ? undefined : metadata.image.getPartition(topic.topicId, partition);
      return newEpochEndOffset({ partition, errorCode: codeForEpoch(found.errorCode, currentLeaderEpoch, view) });
    }
    const errorCode = checkLeaderEpoch(currentLeaderEpoch, found.leaderEpoch);
    if (errorCode !== ErrorCodes.NONE) return newEpochEndOffset({ partition, errorCode });
    const end = found.endOfEpoch(leaderEpoch);
    if (end === undefined) return newEpochEndOffset({ partition });
    return newEpochEndOffset({ partition, leaderEpoch: end.epoch, endOffset: BigInt(end.endOffset) });
  }
}
