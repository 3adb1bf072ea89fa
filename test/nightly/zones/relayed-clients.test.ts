// Watches: src/zones
/** Five client libraries in zone b produce and consume through relays, while those change and the owners stay. */
import { expect } from "bun:test";
import { randomBytes } from "node:crypto";
import { waitUntil } from "../../chaos/cluster/stage.ts";
import { EchoClient, echoLibraries } from "../../conformance/support/echo-clients.ts";
import { ZonedBrokers } from "../../conformance/support/zoned-brokers.ts";
import { readMetadata } from "../../support/raw-client.ts";
import { mustRunTool, testIf } from "../../support/tools.ts";
import { hasWeir, weirExecutable, weirMissing } from "../../support/weir-process.ts";

/** Brokers 2 and 3 each relay for one of the owners in other zones. Broker 2 is an owner too. */
const ZONES = ["a", "b", "b", "c"];
const [RELAYS, REMOTE_OWNERS] = [
  [2, 3],
  [1, 4],
];
const OWNERS = [...REMOTE_OWNERS, 2];
const CLIENT = { clientId: "zone=b,echo" };
/** Random, because some clients compress. Each value goes to two partitions in other zones. */
const VALUE_BYTES = 2000;

const whyNot = hasWeir ? echoLibraries.find(({ missing }) => missing !== undefined)?.missing : weirMissing;

interface Application {
  readonly topic: string;
  readonly client: EchoClient;
}

async function echo({ topic, client }: Application): Promise<void> {
  await client.echo(`${client.sent.length}:${randomBytes(VALUE_BYTES).toBase64()}`).catch((error: unknown) => {
    throw new Error(`${topic}: ${error}`);
  });
}

/** A client needs a few requests to find its relay. The metric has no label for the topic, so only one application is active at a time. */
async function waitForWay(cluster: ZonedBrokers, applications: readonly Application[], way: "relayed" | "direct"): Promise<void> {
  const count = (senders: readonly number[], api: string) => cluster.sum(senders, "weir_relay_bytes_total", { api });
  const readBytes = () => Promise.all([count(RELAYS, "Produce"), count(REMOTE_OWNERS, "Fetch")]);
  await Promise.all(applications.map(echo));
  for (const application of applications) {
    await waitUntil(
      `the records of ${application.topic} are ${way}`,
      async () => {
        const before = await readBytes();
        await echo(application);
        const grown = (await readBytes()).map((bytes, index) => bytes - before[index]!);
        return grown.every((bytes) => (way === "relayed" ? bytes >= 2 * VALUE_BYTES : bytes === 0));
      },
      { limitMs: 40_000 },
    );
  }
}

async function readLeaders(cluster: ZonedBrokers, topic: string) {
  using connection = await cluster.connect(1, CLIENT);
  const partitions = (await readMetadata(connection, [topic])).topics[0]?.partitions ?? [];
  return { ids: partitions.map(({ leaderId }) => leaderId), epochs: partitions.map(({ leaderEpoch }) => leaderEpoch) };
}

testIf(whyNot === undefined, whyNot ?? "")(
  "every client library finds its relay, follows to another one, and returns to the owners",
  async () => {
    await using cluster = await ZonedBrokers.start(ZONES);
    await using running = new AsyncDisposableStack();
    const { bootstrap } = cluster.get(1);
    const applications: Application[] = [];
    for (const { name: topic, prepare } of echoLibraries) {
      await cluster.createTopic(topic, OWNERS);
      const client = new EchoClient(await prepare(), { bootstrap, topic, partitions: OWNERS.length, ...CLIENT });
      applications.push({ topic, client: running.use(client) });
    }
    await waitForWay(cluster, applications, "relayed");
    const before = await readLeaders(cluster, "java");
    expect(before.ids).toEqual(OWNERS);
    expect(await Promise.all(RELAYS.map((relay) => cluster.sum([relay], "weir_relay_routes")))).toEqual([1, 1]);

    expect(await cluster.get(3).stop()).toBe(0);
    await waitForWay(cluster, applications, "relayed");
    expect(await readLeaders(cluster, "java")).toEqual(before);

    await mustRunTool([weirExecutable, "config", "set", "broker", "all", "zone.relay=none", "--bootstrap-server", bootstrap]);
    await waitForWay(cluster, applications, "direct");
    expect(await readLeaders(cluster, "java")).toEqual(before);

    const toNumbers = (values: readonly string[]): number[] => values.map((value) => Number.parseInt(value, 10));
    for (const { topic, client } of applications) {
      expect(client.failures, topic).toEqual([]);
      for (const values of [...client.acked, ...client.read]) expect(toNumbers(values), topic).toEqual(toNumbers(client.sent));
    }
  },
  300_000,
);
