/**
 * What applications do with a topic.
 *
 *   skipped-job   a share group does not receive a record
 *   repeated-job  it receives one whose acceptance was confirmed
 */
import { commitOffsets } from "../../../src/client/admin/groups/committed-offsets.ts";
import type { KafkaClient } from "../../../src/client/kafka-client.ts";
import { ShareConsumer } from "../../../src/client/share-consumer.ts";
import { AcknowledgeType } from "../../../src/client/share-session.ts";
import { blockCodecs } from "../../unit/protocol/block-codecs.ts";
import { KEYS_PER_PARTITION } from "../checkers/iceberg-model.ts";
import { endTransaction, joinTransaction, openProducer, type Producer, sendRecord } from "../links/link-clients.ts";
import type { Region } from "../links/two-regions.ts";
import { checkOffsets, GROUPS } from "./checks.ts";
import { notYet, type Stage } from "./stage.ts";
import { getEnd, getShortName, listRequired, type ModelRecord, type PartitionModel, type TopicModel } from "./topic-model.ts";

const KEYS = 8;
/** Longer than a lock, so a record that a failed member has held comes again. */
const POLL_FOR_MS = 20_000;

export const getQueueName = (topic: TopicModel): string => `queue-${getShortName(topic)}`;

function send(stage: Stage, region: Region, producer: Producer, model: PartitionModel, tenant?: string): readonly ModelRecord[] {
  return Array.from({ length: 1 + stage.random.nextInt(5) }, () => {
    const key = String(model.partition * KEYS_PER_PARTITION + stage.random.nextInt(KEYS));
    const value = `record ${stage.history.operationCount}`;
    return {
      key,
      value,
      offset: stage.insist(region, `"${value}" is written`, (client) => sendRecord(client, producer, model, value, key), tenant),
    };
  });
}

/** At the home, or through the copy, which forwards. */
export function write(stage: Stage, topic: TopicModel): void {
  const region = topic.away === "copy" && stage.random.chance(25) ? stage.getOther(topic.home) : topic.home;
  const producer = stage.insist(region, "a producer has its id", (client) => openProducer(client, null), topic.tenant);
  const model = stage.random.pick(topic.partitions);
  model.records.push(...send(stage, region, producer, model, topic.tenant));
}

export function transact(stage: Stage, topic: TopicModel): void {
  const { home, tenant } = topic;
  const id = `transaction-${stage.history.operationCount}`;
  const producer = stage.insist(home, "a producer has its id", (client) => openProducer(client, id), tenant);
  const sent = topic.partitions.map((model) => {
    stage.insist(home, "the partition is in the transaction", (client) => joinTransaction(client, producer, model), tenant);
    return send(stage, home, { ...producer }, model, tenant);
  });
  const isCommitted = stage.random.chance(70);
  stage.insist(home, "the transaction has ended", (client) => endTransaction(client, producer, isCommitted), tenant);
  if (isCommitted) for (const model of topic.partitions) model.records.push(...sent[model.partition]!);
}

/** Each group reads all topics, wherever their homes are. It never joins, as Flink's does not. */
export function commit(stage: Stage, topic: TopicModel): void {
  checkOffsets(stage, topic.home, topic);
  const [group, model] = [stage.random.pick(GROUPS), stage.random.pick(topic.partitions)];
  const position = { topic: model.topic, partition: model.partition, offset: BigInt(getEnd(model)) };
  stage.insist(topic.home, `${group} has committed`, (client) => commitOffsets(client, group, [position], "no commit"), topic.tenant);
  model.committed.set(group, getEnd(model));
}

/** A member of the topic's share group accepts all records. */
export function drainQueue(stage: Stage, topic: TopicModel): void {
  const { history } = stage;
  const listMissing = (): readonly string[] =>
    topic.partitions.flatMap((model) =>
      listRequired(topic, model).flatMap(({ offset }) =>
        model.delivered.has(offset) ? [] : `${offset} of ${topic.name}-${model.partition}`,
      ),
    );
  const drain = async (client: KafkaClient): Promise<void> => {
    const [info = notYet("the topic is unknown")] = await client.topics([getShortName(topic)]);
    const member = new ShareConsumer(client, getQueueName(topic), info, blockCodecs);
    for (const endMs = history.nowMs + POLL_FOR_MS; listMissing().length > 0 && history.nowMs < endMs;) {
      const records = (await member.poll(500, 50)).map(({ partition, offset }) => [topic.partitions[partition]!, Number(offset)] as const);
      for (const [{ accepted, delivered, partition }, offset] of records) {
        if (accepted.has(offset)) history.find("repeated-job", `${offset} of ${topic.name}-${partition} in ${topic.home.name}`);
        delivered.add(offset);
      }
      const troubles = await member.acknowledge(() => AcknowledgeType.accept);
      if (troubles.length === 0) for (const [{ accepted }, offset] of records) accepted.add(offset);
    }
    await member.close();
    if (listMissing().length > 0) notYet(`skipped-job: ${listMissing()[0]}`);
  };
  stage.insist(topic.home, `${getQueueName(topic)} has all records`, drain, topic.tenant);
}
