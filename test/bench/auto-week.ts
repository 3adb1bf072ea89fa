/**
 * What the WALs' replicas of three simulated brokers cost in a week whose load follows the day, between 3 and 100 MB/s.
 *
 *   bun test/bench/auto-week.ts [--wal auto,peer,mirror-express] [--days 7]
 *
 * The bill is from the PUTs that the buckets have received, and from the bytes on the network between the brokers. The week is scaled down.
 * Time runs 300 times faster, a second has a twentieth of the PUTs, and an object a tenth of the bytes. Prices are scaled to match.
 * A change copies as many seconds of the WAL as in reality, so it weighs 300 times too much.
 */
import { parseArgs } from "node:util";
import { EXPRESS_PRICES } from "../../src/objectstore/store-usage.ts";
import { ScriptedHosts } from "../sim/machines/scripted-hosts.ts";
import { SimConnection } from "../sim/workloads/sim-client.ts";
import { KAFKA_PORT } from "../sim/world/broker-launcher.ts";
import { WAL_KINDS, type WalKindName } from "../sim/world/sim-hosts.ts";
import { isOfSide, isPut } from "../sim/world/store-rules.ts";
import type { KafkaConnection } from "../support/kafka-connection.ts";
import { produceValues } from "../support/raw-client.ts";

const { values } = parseArgs({
  options: { wal: { type: "string", default: "auto,peer,mirror-express" }, days: { type: "string", default: "7" } },
});
const SCALE = { time: 300, puts: 20, objectBytes: 10 };
const BYTE_SCALE = SCALE.puts * SCALE.objectBytes;
const DAY_MS = 86_400_000 / SCALE.time;
const ZONE_PRICE = 0.02;
const LOAD = { least: 3, most: 100 };
const SEND_EVERY_MS = 5 * SCALE.puts;
const MEBIBYTE = 1024 ** 2;

const getMbPerSecond = (nowMs: number): number =>
  LOAD.least + ((LOAD.most - LOAD.least) * (1 - Math.cos((2 * Math.PI * nowMs) / DAY_MS))) / 2;

function startProducers(cluster: ScriptedHosts): void {
  const { scheduler, hosts, network } = cluster;
  const [process, beganMs] = [cluster.brokers.makeProcess("producers", "client"), scheduler.nowMs];
  for (const [partition, nodeId] of cluster.createTopic(1, "load", hosts.length, { "retention.ms": "60000" }).entries()) {
    process.post(0, "produce", async () => {
      const connection = await SimConnection.open(process, network, { host: hosts[nodeId - 1]!.address, port: KAFKA_PORT });
      for (;;) {
        const bytes = (getMbPerSecond(scheduler.nowMs - beganMs) * 1_000 * SEND_EVERY_MS) / hosts.length / BYTE_SCALE;
        void produceValues(connection as unknown as KafkaConnection, "load", partition, ["x".repeat(bytes)]).then(({ errorCode }) => {
          if (errorCode !== 0) throw new Error(`Produce has failed with error ${errorCode}`);
        });
        await process.clock.sleep(SEND_EVERY_MS);
      }
    });
  }
}

function bill(kind: WalKindName): readonly (string | number)[] {
  const cluster = new ScriptedHosts({
    hosts: [..."abc"].map((zone) => ({ kind, zone })),
    sizes: {
      ringBytes: 8 * MEBIBYTE,
      diskBytes: 16 * MEBIBYTE,
      uploadSizeBytes: 2 * MEBIBYTE,
      uploadIntervalMs: 5_000,
      snapshotEverySlots: 500,
    },
    settings: [
      ...[`wal.s3.interval.ms=${SEND_EVERY_MS}`, `wal.auto.window.ms=${600_000 / SCALE.time}`],
      ...[`zone.price=${ZONE_PRICE * SCALE.objectBytes}`, `cost.zone.buckets=written=${EXPRESS_PRICES.writtenGb * SCALE.objectBytes}`],
    ],
  });
  cluster.network.splitsWrites = false;
  const counted = { puts: 0, putBytes: 0, crossedBytes: 0 };
  cluster.addStoreRule((request) => {
    if (!isPut(request) || !isOfSide(request)) return undefined;
    counted.puts += 1;
    counted.putBytes += request.bytes?.length ?? 0;
    return undefined;
  });
  const [{ limits }, addresses] = [cluster.faults, cluster.hosts.map(({ address }) => address)];
  const carry = limits.carry.bind(limits);
  limits.carry = (from, to, bytes, ...rest) => {
    if (addresses.includes(from) && addresses.includes(to)) counted.crossedBytes += bytes;
    return carry(from, to, bytes, ...rest);
  };
  startProducers(cluster);
  cluster.events.length = 0;
  cluster.run(Number(values.days) * DAY_MS);
  if (cluster.history.findings.length > 0) throw new Error(JSON.stringify(cluster.history.findings));
  const millionPuts = (counted.puts * SCALE.puts * SCALE.time) / 1e6;
  const [putGb, crossedGb] = [counted.putBytes, counted.crossedBytes].map((bytes) => (bytes * BYTE_SCALE * SCALE.time) / 1e9) as [
    number,
    number,
  ];
  const dollars = 1_000 * millionPuts * EXPRESS_PRICES.writes + putGb * EXPRESS_PRICES.writtenGb + crossedGb * ZONE_PRICE;
  const changes = cluster.events.filter(({ event }) => event === "wal.side-changed").length;
  return [kind, changes, ...[millionPuts, putGb, crossedGb, dollars].map(Math.round)];
}

console.log("| WAL | Changes | Million PUTs | GB in PUTs | GB between zones | Dollars |\n|---|---|---|---|---|---|");
for (const kind of values.wal.split(",")) {
  if (!Object.hasOwn(WAL_KINDS, kind)) throw new Error(`--wal is a list of ${Object.keys(WAL_KINDS).join(", ")}`);
  console.log(`| ${bill(kind as WalKindName).join(" | ")} |`);
}
