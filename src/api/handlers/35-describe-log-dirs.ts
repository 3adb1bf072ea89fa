/**
 * DescribeLogDirs (key 35), versions 1-5.
 *
 * It lists the partitions that have this broker as a replica. The object store is reported as the only log directory, without a total size.
 * Only the leader reports a partition's size, so that the sum over all brokers equals the stored bytes. Records that are only in the WAL,
 * and not uploaded yet, are not counted.
 */

import type { TopicView } from "../../metadata/cluster-metadata.ts";
import { countTo, type Lazy, lazyList } from "../../protocol/lists/lazy-list.ts";
import {
  type DescribeLogDirsPartition,
  type DescribeLogDirsRequest,
  type DescribeLogDirsResponse,
  describeLogDirsApi,
  newDescribeLogDirsResponse,
  newDescribeLogDirsResult,
} from "../../protocol/messages/describe-log-dirs.ts";
import type { ApiError } from "../answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { unlessEmpty, visitAll } from "../listings/split-work.ts";
import type { ApiServices } from "../services.ts";
import { Replicas } from "../topics/replicas.ts";

type Services = Pick<ApiServices, "admin" | "clock" | "config" | "metadata" | "ranges">;

export class DescribeLogDirsHandler extends BaseHandler<Services, DescribeLogDirsRequest, Lazy<DescribeLogDirsResponse>> {
  readonly api = describeLogDirsApi;
  readonly minVersion = 1;
  readonly maxVersion = 5;

  async handle(request: DescribeLogDirsRequest, context: RequestContext): Promise<Lazy<DescribeLogDirsResponse>> {
    const { clock, config, metadata } = this.services;
    const wanted = new Map<string, readonly number[]>();
    await visitAll(clock, context, request.topics ?? [], ({ topic, partitions }) => wanted.set(topic, partitions));
    const { image } = metadata;
    const replicas = new Replicas(image, this.services);
    const topics = lazyList(image.topics(), (topic) => {
      const { name } = topic;
      if (request.topics !== null && !wanted.has(name)) return undefined;
      const indexes = request.topics === null ? undefined : new Set(wanted.get(name));
      const describe = (partition: number) => (indexes?.has(partition) === false ? undefined : this.#describe(replicas, topic, partition));
      return unlessEmpty(clock, context, countTo(topic.partitionCount), describe, (partitions) => ({ name, partitions }));
    });
    const results = lazyList([config.objectStore.logDir], (logDir) => ({ ...newDescribeLogDirsResult({ logDir }), topics }));
    return { ...newDescribeLogDirsResponse(), results };
  }

  override refuse(_request: DescribeLogDirsRequest, { code }: ApiError): DescribeLogDirsResponse {
    return newDescribeLogDirsResponse({ errorCode: code });
  }

  #describe(replicas: Replicas, topic: TopicView, partition: number): DescribeLogDirsPartition | undefined {
    const { config, ranges } = this.services;
    const { leaderId, isrNodes } = replicas.describe(topic, partition);
    if (!isrNodes.includes(config.nodeId)) return undefined;
    let sizeBytes = 0;
    if (leaderId === config.nodeId)
      for (const range of ranges.getRanges({ topicId: topic.topicId, partition })) sizeBytes += range.sizeBytes;
    return { partitionIndex: partition, partitionSize: BigInt(sizeBytes), offsetLag: 0n, isFutureKey: false };
  }
}
