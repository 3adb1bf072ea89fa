/** Apache Kafka in one of several releases, with small heaps. The older ones come from test/support/kafka-peer/setup-older.sh. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { javaProgram, kafkaPeerHome, SHORT_LIVED } from "../../conformance/support/clients.ts";
import { getFreePorts } from "../../support/ports.ts";
import { type Cluster, type ClusterOptions, startAll } from "../cluster/brokers.ts";
import { KafkaBroker, kafkaBrokers } from "../cluster/kafka-brokers.ts";

export const NEWEST_RELEASE = "4.4";
export const OLDER_RELEASES = ["3.9", "2.4", "2.1"];

const JVM_OPTIONS = ["-Xmx256m", ...SHORT_LIVED];
const SETTINGS = {
  "transaction.state.log.num.partitions": "3",
  "log.cleaner.dedupe.buffer.size": "4194304",
  "log.index.size.max.bytes": "65536",
  "auto.leader.rebalance.enable": "false",
};

function commandOf(release: string, mainClass: string): readonly string[] {
  if (release === NEWEST_RELEASE) {
    // Of two values of a property the later one counts.
    const logging = `-Dlog4j2.configurationFile=${join(kafkaPeerHome, "log4j2.yaml")}`;
    return javaProgram("broker", import.meta.dir, mainClass, JVM_OPTIONS).toSpliced(
      -1,
      0,
      ...(mainClass === "kafka.Kafka" ? [logging] : []),
    );
  }
  const jars = join(kafkaPeerHome, `broker-${release}-lib`);
  if (!existsSync(jars)) throw new Error(`Kafka ${release} is not installed: run test/support/kafka-peer/setup-older.sh ${release}`);
  return ["java", ...JVM_OPTIONS, "-cp", `${join(jars, "*")}:${import.meta.dir}`, mainClass];
}

export async function startKafka(release: string, given: ClusterOptions): Promise<Cluster> {
  const options = { ...given, settings: { ...SETTINGS, ...given.settings } };
  if (release.startsWith("2.")) return startWithZooKeeper(release, options);
  const settings = { ...options.settings, "broker.session.timeout.ms": "5000", "broker.heartbeat.interval.ms": "500" };
  const programs = { server: commandOf(release, "kafka.Kafka"), storageTool: commandOf(release, "kafka.tools.StorageTool") };
  return startAll(await kafkaBrokers({ ...options, settings }, programs));
}

async function startWithZooKeeper(release: string, { folder, brokers: count, settings }: ClusterOptions): Promise<Cluster> {
  const [keeperPort, ...ports] = getFreePorts(count + 1);
  const home = join(folder, "zookeeper");
  const keeper = new KafkaBroker(
    0,
    home,
    { dataDir: home, clientPort: `${keeperPort}`, clientPortAddress: "127.0.0.1", tickTime: "500", "admin.enableServer": "false" },
    commandOf(release, "org.apache.zookeeper.server.ZooKeeperServerMain"),
    "binding to port",
  );
  const [replicas, acknowledging] = [`${Math.min(3, count)}`, `${Math.min(2, count)}`];
  const brokers = ports.map((port, index) => {
    const own = {
      "broker.id": `${index + 1}`,
      listeners: `PLAINTEXT://127.0.0.1:${port}`,
      "zookeeper.connect": `127.0.0.1:${keeperPort}`,
      "zookeeper.connection.timeout.ms": "60000",
      "min.insync.replicas": acknowledging,
      "offsets.topic.replication.factor": replicas,
      "transaction.state.log.replication.factor": replicas,
      "transaction.state.log.min.isr": acknowledging,
      ...settings,
    };
    const command = commandOf(release, "kafka.Kafka");
    return new KafkaBroker(index + 1, join(folder, `kafka-${index + 1}`), own, command, `[KafkaServer id=${index + 1}] started`);
  });
  await keeper.start();
  const stop = async () => void (await Promise.all([keeper, ...brokers].map((each) => each.kill())));
  return startAll({ brokers, bootstrap: ports.map((port) => `127.0.0.1:${port}`).join(","), stop });
}
