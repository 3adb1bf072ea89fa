/**
 * DescribeLogDirs (key 35), versions 1-5: the partitions that list this broker as a replica. The object store is the one log directory, and
 * has no size that could be told. Only the leader reports the bytes of a partition, so that the sum over all brokers is what is stored.
 * Records that lie only in the WAL are not counted.
 */

import type { TopicView } from "../../metadata/cluster-metadata.ts";
import {
  type DescribeLogDirsRequest,
  type DescribeLogDirsResponse,
  type DescribeLogDirsTopic,
  describeLogDirsApi,
  newDescribeLogDirsPartition,
  newDescribeLogDirsResponse,
  newDescribeLogDirsResult,
  newDescribeLogDirsTopic,
} from "../../protocol/messages/describe-log-dirs.ts";
import type { ApiError } from "../answers.ts";
import { BaseHandler } from "../handler.ts";
import { Replicas } from "../topics/replicas.ts";

export class DescribeLogDirsHandler extends BaseHandler<DescribeLogDirsRequest, DescribeLogDirsResponse> {
  readonly api = describeLogDirsApi;
  readonly minVersion = 1;
  readonly maxVersion = 5;

  handle(request: DescribeLogDirsRequest): DescribeLogDirsResponse {
    const { config, metadata } = this.services;
    const wanted =
      request.topics === null ? undefined : new Map(request.topics.map(({ topic, partitions }) => [topic, new Set(partitions)]));
    const topics: DescribeLogDirsTopic[] = [];
    const replicas = new Replicas(metadata.image, this.services.admin);
    for (const topic of metadata.image.topics()) {
      if (wanted !== undefined && !wanted.has(topic.name)) continue;
      const described = this.#describe(replicas, topic, wanted?.get(topic.name));
      if (described.partitions.length > 0) topics.push(described);
    }
    return newDescribeLogDirsResponse({ results: [newDescribeLogDirsResult({ logDir: config.objectStore.logDir, topics })] });
  }

  override refuse(_request: DescribeLogDirsRequest, { code }: ApiError): DescribeLogDirsResponse {
    return newDescribeLogDirsResponse({ errorCode: code });
  }

  #describe(replicas: Replicas, topic: TopicView, wanted: ReadonlySet<number> | undefined): DescribeLogDirsTopic {
    const { config, ranges } = this.services;
    const { name, topicId, partitionCount } = topic;
    const described = newDescribeLogDirsTopic({ name });
    for (let partition = 0; partition < partitionCount; partition++) {
      if (wanted?.has(partition) === false) continue;
      const { leaderId, isrNodes } = replicas.describe(topic, partition);
      if (!isrNodes.includes(config.nodeId)) continue;
      let sizeBytes = 0;
      if (leaderId === config.nodeId) for (const range of ranges.getRanges({ topicId, partition })) sizeBytes += range.sizeBytes;
      described.partitions.push(newDescribeLogDirsPartition({ partitionIndex: partition, partitionSize: BigInt(sizeBytes) }));
    }
    return described;
  }
}
