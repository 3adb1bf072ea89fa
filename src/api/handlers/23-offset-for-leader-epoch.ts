/**
 * OffsetForLeaderEpoch (key 23), versions 2-4. Returns the end offset of the largest leader epoch that is not above the requested one. The
 * latest epoch ends at the high watermark, so records that are not durable are left out. An unknown epoch gets epoch -1 and offset -1
 * without an error.
 */

import { whenDone } from "../../base/work/steps.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import { PartitionLog } from "../../partition/partition-log.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { Lazy, LazyList } from "../../protocol/lists/lazy-list.ts";
import { nestedList } from "../../protocol/lists/nested-list.ts";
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
import { codeForEpoch, findLogToRead, type NotServed, readOnIfAnyUnknown } from "../served-log.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "clock" | "logger" | "metadata" | "partitions">;

export class OffsetForLeaderEpochHandler extends BaseHandler<Services, OffsetForLeaderEpochRequest, Lazy<OffsetForLeaderEpochResponse>> {
  readonly api = offsetForLeaderEpochApi;
  readonly minVersion = 2;
  readonly maxVersion = 4;

  async handle(request: OffsetForLeaderEpochRequest, context: RequestContext): Promise<Lazy<OffsetForLeaderEpochResponse>> {
    const { services } = this;
    const right = PERMISSIONS[23].topic;
    await readOnIfAnyUnknown(services, context, request.topics, ({ topic }) =>
      isAllowed(services, context, right, topic, true) ? topic : undefined,
    );
    const { image } = services.metadata;
    const topics = nestedList(request.topics, {
      listInner: ({ partitions }) => partitions,
      makerOf: ({ topic: name }) => {
        if (!isAllowed(services, context, right, name))
          return ({ partition }) => newEpochEndOffset({ partition, errorCode: right.refusal });
        const topic = image.getTopic(name);
        return (asked) => whenDone(findLogToRead(services, topic, asked.partition), (found) => this.#describe(topic, found, asked));
      },
      wrap: ({ topic }, partitions: EpochEndOffset[] | LazyList<EpochEndOffset>) => ({ topic, partitions }),
    });
    return { ...newOffsetForLeaderEpochResponse(), topics };
  }

  #describe(topic: TopicView | undefined, found: PartitionLog | NotServed, request: OffsetForLeaderPartition): EpochEndOffset {
    const { partition, currentLeaderEpoch, leaderEpoch } = request;
    const { metadata } = this.services;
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
