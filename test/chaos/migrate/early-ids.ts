/**
 * Both clusters count their producer ids from 0. Producers that got theirs from Weir before the link write to the same partition as those
 * with the same ids at Kafka. All begin with the same sequence, so a batch of one would count as a duplicate of another's.
 */
import { describeProducersApi, newDescribeProducersRequest } from "../../../src/protocol/messages/describe-producers.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import type { ServerKind } from "../cluster/brokers.ts";
import { compareRecords, findMisplaced, listDifferences } from "./check-records.ts";
import { LIBRARIES, MovingProducer } from "./producers.ts";
import type { Sides } from "./sides.ts";

const [LINKED, LOCAL] = ["orders", "local"];
const ROUNDS = 20;
const RATE = 50;

async function readProducerIds(sides: Sides, side: ServerKind, name: string): Promise<bigint[]> {
  const ids: bigint[] = [];
  for (const port of sides.getPorts(side)) {
    using connection = await KafkaConnection.open(port);
    const request = newDescribeProducersRequest({ topics: [{ name, partitionIndexes: [0] }] });
    const { topics } = await connection.request(describeProducersApi, 0, request);
    ids.push(...topics[0]!.partitions[0]!.activeProducers.map(({ producerId }) => producerId));
  }
  return ids;
}

export async function runEarlyIds(sides: Sides): Promise<void> {
  const write = async (producers: readonly MovingProducer[], topic: string): Promise<void> => {
    for (const producer of producers) producer.send(topic);
    await Promise.all(producers.map((producer) => producer.drain()));
  };
  const start = async (side: ServerKind, topic: string): Promise<MovingProducer[]> => {
    await sides.run(side, `topic create ${topic} --partitions 1`);
    const producers = LIBRARIES.map((library) => new MovingProducer(sides, library, 1, `${library}-of-${side}`));
    await Promise.all(producers.map((producer) => producer.start(side)));
    await write(producers, topic);
    return producers;
  };
  const [old, early] = [await start("kafka", LINKED), await start("weir", LOCAL)];
  const [oldIds, earlyIds] = [await readProducerIds(sides, "kafka", LINKED), await readProducerIds(sides, "weir", LOCAL)];
  sides.say(`producer ids: ${oldIds} at Kafka, ${earlyIds} at Weir`);
  if (!earlyIds.every((id) => oldIds.includes(id))) throw new Error("the ids differ, so the run would show nothing. Use --brokers 1");

  await sides.createLink();
  for (let round = 0; round < ROUNDS; round++) await write([...early, ...old], LINKED);
  await Promise.all([...old.map((producer) => producer.stop()), ...early.map((producer) => producer.flow(LINKED, RATE))]);
  await sides.promote("--all");
  await sides.verify();
  await sides.deleteLink();
  await Promise.all(early.map((producer) => producer.drain()));
  for (const topic of [LINKED, LOCAL]) await write(early, topic);

  const all = [...old, ...early];
  for (const topic of [LINKED, LOCAL]) {
    const log = await sides.readLog("weir", topic, 1);
    const sent = new Map(all.map((producer) => [producer.name, producer.countSent(topic)]));
    const acknowledged = all.flatMap(({ acknowledgements }) => acknowledgements.filter((each) => each.topic === topic));
    sides.findings.push(
      ...listDifferences(topic, compareRecords(sent, [log[0]!.values()])),
      ...findMisplaced(log, acknowledged).map(({ record, offset }) => `${topic}: ${record} is not at its acknowledged offset ${offset}`),
    );
    sides.say(`${topic}: ${log[0]!.size} records of the producer ids ${await readProducerIds(sides, "weir", topic)}`);
  }
}
