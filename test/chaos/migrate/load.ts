/** The applications that move: three producers, a classic group and one of KIP-848. A reader without a group follows at Weir. */
import {
  deleteRecordsApi,
  newDeleteRecordsPartition,
  newDeleteRecordsRequest,
  newDeleteRecordsTopic,
} from "../../../src/protocol/messages/delete-records.ts";
import { readCpuSeconds, readMachineBusySeconds } from "../../bench/process-usage.ts";
import { consumerKinds, franzWithRange, type MemberKind, memberKinds } from "../../conformance/kafka/groups/groups-members.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { LineProgram } from "../../support/line-program.ts";
import type { ServerKind } from "../cluster/brokers.ts";
import { waitUntil } from "../cluster/stage.ts";
import { type Comparison, compareRecords, findMisplaced, listDifferences, listPlaced } from "./check-records.ts";
import { MovingGroup } from "./groups.ts";
import { type Acknowledgement, LIBRARIES, MovingProducer, prepareEcho } from "./producers.ts";
import { formatPercentiles, formatSeconds, nowMs, type Sides } from "./sides.ts";

export interface LoadOptions {
  readonly partitions: number;
  /** Of each group, from 1 to 3. Each has another library. */
  readonly members: number;
  /** Records a second, of all producers. */
  readonly rate: number;
  /** A producer sends so many records to each partition at a time. */
  readonly burst: number;
  /** Of each measurement. */
  readonly seconds: number;
  readonly seed: number;
}

export const TOPIC = "orders";
const DELETED_RECORDS = 5;

const CLASSIC_KINDS = [...memberKinds.filter(({ name }) => name === "java" || name === "confluent-kafka"), franzWithRange];

export class Load {
  readonly producers: readonly MovingProducer[];
  readonly groups: readonly MovingGroup[];
  readonly #sides: Sides;
  readonly #options: LoadOptions;
  /** What the reader at Weir has got of each partition. */
  readonly #followed: { readonly record: string; readonly atMs: number }[][];

  constructor(sides: Sides, options: LoadOptions) {
    const some = (kinds: readonly MemberKind[]) => kinds.slice(0, options.members);
    this.#sides = sides;
    this.#options = options;
    this.#followed = Array.from({ length: options.partitions }, () => []);
    this.producers = LIBRARIES.map((library) => new MovingProducer(sides, library, options.partitions));
    this.groups = [
      new MovingGroup(sides, "classic", TOPIC, some(CLASSIC_KINDS)),
      new MovingGroup(sides, "kip-848", TOPIC, some(consumerKinds.toReversed())),
    ];
  }

  /** At Kafka. The topic begins with deleted records. */
  async start(): Promise<void> {
    const { producers, groups } = this;
    await Promise.all([...LIBRARIES.map(prepareEcho), ...groups.flatMap(({ kinds }) => kinds.map((kind) => kind.prepare()))]);
    await this.#sides.run("kafka", `topic create ${TOPIC} --partitions ${this.#options.partitions}`);
    await this.#writeDeletedRecords();
    for (const group of groups) for (const kind of group.kinds) group.start(kind, "kafka");
    await Promise.all(producers.map((producer) => this.startProducer(producer, "kafka")));
    await this.awaitMembers("kafka");
    this.#sides.say("all applications run at Kafka");
  }

  async #writeDeletedRecords(): Promise<void> {
    const { partitions: count } = this.#options;
    const producer = new MovingProducer(this.#sides, "franz-go", count, "deleted");
    await producer.start("kafka");
    for (let index = 0; index < DELETED_RECORDS; index++) producer.send(TOPIC);
    await producer.stop();
    const partitions = Array.from({ length: count }, (_, partitionIndex) => newDeleteRecordsPartition({ partitionIndex, offset: -1n }));
    const request = newDeleteRecordsRequest({ topics: [newDeleteRecordsTopic({ name: TOPIC, partitions })], timeoutMs: 30_000 });
    let trimmed = 0;
    for (const port of this.#sides.getPorts("kafka")) {
      using connection = await KafkaConnection.open(port);
      const { topics } = await connection.request(deleteRecordsApi, 2, request);
      trimmed += topics[0]!.partitions.filter(({ errorCode }) => errorCode === 0).length;
    }
    if (trimmed !== count) throw new Error(`Kafka has deleted the records of ${trimmed} partitions`);
  }

  async startProducer(producer: MovingProducer, side: ServerKind): Promise<void> {
    await producer.start(side);
    await producer.flow(TOPIC, this.#options.rate / this.producers.length, this.#options.burst);
  }

  async awaitMembers(side: ServerKind): Promise<void> {
    const isReading = (group: MovingGroup): boolean => group.countReaders(side) === group.kinds.length;
    await waitUntil(`every member has read at ${side}`, async () => this.groups.every(isReading), { everyMs: 250 });
  }

  async follow(): Promise<void> {
    const { clusters, findings, stack } = this.#sides;
    const command = [...(await prepareEcho("franz-go")), clusters.weir.bootstrap, TOPIC, `${this.#options.partitions}`, "reader", ""];
    const reader = new LineProgram(command, (line) => {
      const [event, partition, value = ""] = line.split(" ");
      if (event === "read") this.#followed[Number(partition)]!.push({ record: value.split(".")[0]!, atMs: nowMs() });
      else findings.push(`the reader at Weir: ${line}`);
    });
    stack.defer(() => reader.kill());
    await this.awaitFollowed();
  }

  /** Until the reader at Weir has the newest record of each producer. */
  async awaitFollowed(): Promise<void> {
    const lasts = this.producers.map((producer) => `${producer.name}-${producer.countSent(TOPIC) - 1}`);
    const hasCaughtUp = async () => this.#followed.every((read) => lasts.every((last) => read.findLast(({ record }) => record === last)));
    await waitUntil("the reader at Weir has caught up", hasCaughtUp, { everyMs: 250 });
  }

  /** Of the records that were sent in this time. Resolves when all of them are answered. */
  async listAcknowledgements(fromMs: number, untilMs: number): Promise<Acknowledgement[]> {
    const isWithin = ({ sentMs }: { readonly sentMs: number }): boolean => sentMs >= fromMs && sentMs <= untilMs;
    const list = () => this.producers.flatMap(({ acknowledgements }) => acknowledgements.filter(isWithin));
    const count = this.producers.flatMap(({ sent }) => [...sent.values()].filter(isWithin)).length * this.#options.partitions;
    await waitUntil("the records are acknowledged", async () => list().length === count, { everyMs: 500 });
    return list();
  }

  /** Prints the latencies, and the CPU time of the brokers. */
  async measure(title: string): Promise<void> {
    const { clusters, say } = this.#sides;
    const pidsOf = (side: ServerKind) => clusters[side].brokers.map(({ pid }) => pid);
    const processes = Object.entries({ Kafka: pidsOf("kafka"), Weir: pidsOf("weir") });
    const readUsage = () => [
      ...processes.map(([, pids]) => pids.reduce((sum, pid) => sum + readCpuSeconds(pid), 0)),
      readMachineBusySeconds(),
    ];
    const [fromMs, before] = [nowMs(), readUsage()];
    await Bun.sleep(this.#options.seconds * 1000);
    const [untilMs, after] = [nowMs(), readUsage()];
    // The figures are computed later, so that this does not delay the last records.
    await Bun.sleep(this.#options.seconds * 50);
    const latencies = (await this.listAcknowledgements(fromMs, untilMs)).map(({ sentMs, atMs }) => atMs - sentMs);
    const sent = new Map(this.producers.flatMap((producer) => [...producer.sent]));
    const delays = this.#followed.flat().flatMap(({ record, atMs }) => {
      const sentMs = sent.get(record)?.sentMs ?? 0;
      return sentMs >= fromMs && sentMs <= untilMs ? [atMs - sentMs] : [];
    });
    const shares = [...processes.map(([name]) => name), "the machine"].map(
      (name, index) => `${name} ${((100_000 * (after[index]! - before[index]!)) / (untilMs - fromMs)).toFixed(0)} %`,
    );
    say(`${title}: ${((1000 * latencies.length) / (untilMs - fromMs)).toFixed(0)} records/s, of one core ${shares.join(", ")}`);
    say(`  acknowledged: ${formatPercentiles(latencies)}`);
    if (delays.length > 0) say(`  read at Weir: ${formatPercentiles(delays)}`);
  }

  /** Stops the producers, lets the groups read to the end, and stops them. */
  async stop(side: ServerKind): Promise<void> {
    const { groups, producers } = this;
    await Promise.all(producers.map((producer) => producer.stop()));
    const ends = this.#followed.map(() => 0);
    for (const { side: at, partition, offset } of producers.flatMap(({ acknowledgements }) => acknowledgements))
      if (at === side) ends[partition] = Math.max(ends[partition]!, offset + 1);
    await waitUntil("the groups have read everything", async () => groups.every((group) => group.hasCommitted(side, ends)));
    await Promise.all(groups.flatMap((group) => group.kinds.map((kind) => group.stop(kind))));
  }

  async judge(): Promise<void> {
    const { findings, say } = this.#sides;
    const read = (side: ServerKind) => this.#sides.readLog(side, TOPIC, this.#options.partitions);
    const logs = { kafka: await read("kafka"), weir: await read("weir") };
    await this.awaitFollowed().catch((error: unknown) => findings.push(`${error}`));
    const sent = new Map(this.producers.map((producer) => [producer.name, producer.countSent(TOPIC)]));
    const note = (reader: string, comparison: Comparison): void => {
      say(`${reader}: ${comparison.lost} lost, ${comparison.repeated} repeated, ${comparison.reordered} reordered`);
      findings.push(...listDifferences(reader, comparison));
    };
    note(
      `Weir's log of ${listPlaced(logs.weir).length} records`,
      compareRecords(
        sent,
        logs.weir.map((records) => records.values()),
      ),
    );
    note(
      "the reader at Weir",
      compareRecords(
        sent,
        this.#followed.map((records) => records.map(({ record }) => record)),
      ),
    );
    for (const group of this.groups) note(`the group ${group.name}`, compareRecords(sent, group.listRecords(logs)));
    const atKafka = listPlaced(logs.kafka);
    const changed = findMisplaced(logs.weir, atKafka).length;
    say(`of ${atKafka.length} records at Kafka, ${changed} have another offset at Weir`);
    if (changed > 0) findings.push(`${changed} records have another offset at Weir`);
    for (const { name, acknowledgements } of this.producers) {
      const wrong = [...Map.groupBy(acknowledgements, ({ side }) => side)].flatMap(([side, ofSide]) => findMisplaced(logs[side], ofSide));
      if (wrong.length > 0) findings.push(`${wrong.length} acknowledgements of ${name} name a wrong offset: ${JSON.stringify(wrong[0])}`);
      const firstAtWeir = acknowledgements.findIndex(({ side }) => side === "weir");
      const pauseMs = acknowledgements[firstAtWeir]!.atMs - acknowledgements[firstAtWeir - 1]!.atMs;
      say(`the producer ${name}: ${formatSeconds(pauseMs)} from its last acknowledgement at Kafka to its first at Weir`);
    }
  }

  /** Call it before any member stops at Weir. */
  async awaitMoved(group: MovingGroup): Promise<void> {
    await waitUntil(`the group ${group.name} reads at Weir`, async () => group.findFirstReadMs("weir") !== undefined);
    const pause = formatSeconds(group.findFirstReadMs("weir")! - group.lastStopMs);
    this.#sides.say(`the group ${group.name}: ${pause} from the SIGTERM of its last member at Kafka to its first record at Weir`);
  }
}
