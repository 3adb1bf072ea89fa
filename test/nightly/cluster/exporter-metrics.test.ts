// Watches: src/api/exporter src/api/topics/replicas.ts src/group/lag/partition-probes.ts test/support/exporter-series.ts
/** The brokers' series under kafka_exporter's names are what a Kafka client reads, each once. Prometheus scrapes them as the manual says. */
import { expect } from "bun:test";
import { join } from "node:path";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { joinGroupApi, newJoinGroupRequest, newJoinGroupRequestProtocol } from "../../../src/protocol/messages/join-group.ts";
import { listExported, readThroughProtocol, toLine } from "../../support/exporter-series.ts";
import { commitRaw, joinConsumerGroup } from "../../support/group-scenes.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { askUntil, LocalBrokers } from "../../support/local-brokers.ts";
import { canOwnMachines, wrapInOwnMachine } from "../../support/own-machine.ts";
import { getFreePortRun } from "../../support/ports.ts";
import { createTopicRaw, deleteRecordsRaw, produceValues } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { repositoryRoot, testIf } from "../../support/tools.ts";
import { hasWeir, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const prometheus = Bun.which("prometheus", { PATH: `${join(repositoryRoot, "build/prometheus/usr/bin")}:${process.env.PATH}` });
const SETTINGS = {
  "exporter.metrics.enable": "true",
  "offsets.topic.num.partitions": "6",
  "group.initial.rebalance.delay.ms": "0",
  "group.consumer.session.timeout.ms": "600000",
  "group.consumer.max.session.timeout.ms": "600000",
  // The bucket then knows nothing of the newest records.
  "upload.interval.ms": "600000",
};
const ODD_GROUP = 'a"b\\c\nd';
const LABEL_ORDER = ["id", "address", "consumergroup", "topic", "partition"];

async function openCoordinator(cluster: LocalBrokers, groupId: string): Promise<KafkaConnection> {
  using connection = await KafkaConnection.open(cluster.get(3).kafkaPort);
  const find = async () => await connection.request(findCoordinatorApi, 0, newFindCoordinatorRequest({ key: groupId }));
  return await KafkaConnection.open((await askUntil(find, ({ errorCode }) => errorCode === 0)).port);
}

/** Partition N of `orders` has the offsets 0 to N + 9. */
async function fill(cluster: LocalBrokers): Promise<void> {
  using connection = await KafkaConnection.open(cluster.get(3).kafkaPort);
  expect((await createTopicRaw(connection, "orders", { partitions: 6, replicationFactor: 3 })).errorCode).toBe(0);
  expect((await createTopicRaw(connection, "idle", { partitions: 2 })).errorCode).toBe(0);
  for (const id of [1, 2, 3]) await cluster.run(3, ["cluster", "move", `orders:${id - 1},${id + 2}`, "--to", `${id}`]);
  for (let partition = 0; partition < 6; partition++) {
    using leader = await KafkaConnection.open(cluster.get((partition % 3) + 1).kafkaPort);
    const produce = () => produceValues(leader, "orders", partition, Array(partition + 10).fill("x"));
    await askUntil(produce, ({ errorCode }) => errorCode === 0);
    if (partition === 0) expect((await deleteRecordsRaw(leader, "orders", 7))?.errorCode).toBe(0);
  }
  const commits = { classic: [2n, 3n, 4n, 5n, 6n, 7n], partial: [1n, 50n], modern: [10n, 11n], [ODD_GROUP]: [4n] };
  for (const [groupId, offsets] of Object.entries(commits)) {
    using coordinator = await openCoordinator(cluster, groupId);
    await commitRaw(coordinator, groupId, "orders", offsets);
    if (groupId === "modern") await joinConsumerGroup(coordinator, groupId, ["orders"]);
    if (groupId !== "classic") continue;
    const protocols = [newJoinGroupRequestProtocol({ name: "any" })];
    const request = newJoinGroupRequest({
      groupId,
      sessionTimeoutMs: 600_000,
      rebalanceTimeoutMs: 600_000,
      protocolType: "test",
      protocols,
    });
    expect((await coordinator.request(joinGroupApi, 3, request)).errorCode).toBe(0);
  }
}

const scrape = async (cluster: LocalBrokers, ids: readonly number[]): Promise<string[]> =>
  listExported(await Promise.all(ids.map((id) => cluster.get(id).metrics())));

/** Waits until the brokers export what a client reads, with these lines among it. */
async function expectEqual(cluster: LocalBrokers, ids: readonly number[], wanted: readonly string[]): Promise<string[]> {
  const compare = async () => {
    // The scrape comes first, because ListOffsets opens logs.
    const exported = await scrape(cluster, ids);
    const read = await readThroughProtocol(cluster.get(3).kafkaPort, { modern: 1 }).catch((error) => [String(error)]);
    const missing = [...read, ...wanted].filter((line) => !exported.includes(line));
    return { missing, extra: exported.filter((line, at) => !read.includes(line) || line === exported[at - 1]), exported };
  };
  return (await askUntil(compare, ({ missing, extra }) => missing.length + extra.length === 0)).exported;
}

async function startPrometheus(cluster: LocalBrokers, folder: string) {
  const page = await Bun.file(join(repositoryRoot, "docs/operations.md")).text();
  const targets = [1, 2, 3].map((id) => `127.0.0.1:${cluster.get(id).httpPort}`);
  const jobs = /^scrape_configs:[^`]+kafka-exporter[^`]+/m.exec(page)![0].replace(/targets: .*/, `targets: [${targets.join(", ")}]`);
  await Bun.write(join(folder, "prometheus.yml"), `global: { scrape_interval: 1s }\n${jobs}`);
  const address = `127.0.0.1:${getFreePortRun(1)}`;
  const child = Bun.spawn(
    [prometheus!, "--config.file=prometheus.yml", "--storage.tsdb.path=data", `--web.listen-address=${address}`, "--log.level=error"],
    { cwd: folder, killSignal: "SIGKILL" },
  );
  const query = async (): Promise<string[]> => {
    const selector = encodeURIComponent('{job="kafka-exporter",instance="kafka-exporter:9308"}');
    const response = await fetch(`http://${address}/api/v1/query?query=${selector}`).catch(() => undefined);
    if (response?.ok !== true) return [];
    const { data } = (await response.json()) as { data: { result: { metric: Record<string, string>; value: [number, string] }[] } };
    return data.result.map(({ metric, value }) => {
      const labels = LABEL_ORDER.flatMap((label) => (label in metric ? [[label, metric[label]]] : []));
      return toLine(metric.__name__!, Object.fromEntries(labels), Number(value[1]));
    });
  };
  return {
    async expectEqual(ids: readonly number[]): Promise<void> {
      const read = async () => ({ stored: (await query()).sort(), exported: await scrape(cluster, ids) });
      await askUntil(read, ({ stored, exported }) => Bun.deepEquals(stored, exported), 60_000);
    },
    async [Symbol.asyncDispose]() {
      child.kill("SIGKILL");
      await child.exited;
    },
  };
}

const SUMS = [
  'kafka_consumergroup_lag_sum{consumergroup="classic",topic="orders"} 48',
  'kafka_consumergroup_lag_sum{consumergroup="partial",topic="orders"} -30',
  'kafka_consumergroup_current_offset_sum{consumergroup="partial",topic="orders"} 47',
];

testIf(hasWeir && prometheus !== null, hasWeir ? "needs prometheus (see .ci/install)" : weirMissing)(
  "each series appears once and has a client's value, also after moves and a takeover, and in Prometheus",
  async () => {
    await using cluster = await LocalBrokers.start([1, 2, 3], SETTINGS);
    using folder = new TemporaryFolder("prometheus");
    await using server = await startPrometheus(cluster, folder.path);
    await fill(cluster);
    const first = await expectEqual(
      cluster,
      [1, 2, 3],
      [
        ...SUMS,
        "kafka_brokers 3",
        'kafka_topic_partitions{topic="__consumer_offsets"} 6',
        'kafka_topic_partition_oldest_offset{topic="orders",partition="0"} 7',
        'kafka_consumergroup_lag{consumergroup="classic",topic="orders",partition="0"} 8',
        'kafka_consumergroup_lag{consumergroup="partial",topic="orders",partition="2"} -1',
        'kafka_consumergroup_members{consumergroup="classic"} 1',
        'kafka_consumergroup_members{consumergroup="modern"} 1',
        toLine("kafka_consumergroup_lag_sum", { consumergroup: ODD_GROUP, topic: "orders" }, 6),
      ],
    );
    expect(new Set(first.map((line) => /^\w+/.exec(line)![0])).size).toBe(15);
    await server.expectEqual([1, 2, 3]);

    await cluster.run(3, ["cluster", "move", "orders:1", "--to", "1"]);
    await cluster.run(3, ["cluster", "move", "__consumer_offsets", "--to", "1"]);
    await expectEqual(cluster, [1, 2, 3], [...SUMS, 'kafka_topic_partition_leader{topic="orders",partition="1"} 1']);

    await cluster.get(1).kill();
    await expectEqual(cluster, [2, 3], [...SUMS, "kafka_brokers 2"]);
    await server.expectEqual([2, 3]);
  },
  300_000,
);

testIf(hasWeir && canOwnMachines, hasWeir ? "needs root and unshare" : weirMissing)(
  "partitions without a leader are under-replicated, and have no offsets and no lag",
  async () => {
    using folder = new TemporaryFolder("machine");
    await using cluster = await LocalBrokers.start([], SETTINGS);
    // Nobody can take over the WAL of another machine.
    await cluster.add(1, SETTINGS, weirExecutable, {}, [], wrapInOwnMachine(folder.path));
    for (const id of [2, 3]) await cluster.add(id, SETTINGS);
    await fill(cluster);
    await cluster.run(3, ["cluster", "move", "__consumer_offsets", "--to", "3"]);
    await cluster.get(1).kill();
    const lines = await expectEqual(
      cluster,
      [2, 3],
      [
        'kafka_topic_partition_under_replicated_partition{topic="orders",partition="0"} 1',
        'kafka_consumergroup_lag_sum{consumergroup="classic",topic="orders"} 32',
      ],
    );
    expect(lines.filter((line) => line.includes('topic="orders",partition="0"')).length).toBe(4);
  },
  300_000,
);
