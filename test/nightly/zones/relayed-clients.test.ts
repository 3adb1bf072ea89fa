// Watches: src/zones src/api/relay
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
const RELAYS = [2, 3];
const OWNERS = [1, 4, 2];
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
async function waitForRelayedApis(cluster: ZonedBrokers, applications: readonly Application[], wanted: readonly string[]): Promise<void> {
  const apis = ["Produce", "Fetch"];
  const readBytes = () => Promise.all(apis.map((api) => cluster.sum(RELAYS, "weir_relay_bytes_total", { api })));
  await Promise.all(applications.map(echo));
  for (const application of applications) {
    await waitUntil(
      `${application.topic} has ${wanted.join(" and ") || "nothing"} relayed`,
      async () => {
        const before = await readBytes();
        await echo(application);
        const grown = (await readBytes()).map((bytes, index) => bytes - before[index]!);
        return apis.every((api, index) => (wanted.includes(api) ? grown[index]! >= 2 * VALUE_BYTES : grown[index] === 0));
      },
      { limitMs: 40_000 },
    );
  }
}

async function readLeaders(cluster: ZonedBrokers, topic: string) {
  using connection = await cluster.connect(1, { clientId: "zone=b" });
  const partitions = (await readMetadata(connection, [topic])).topics[0]?.partitions ?? [];
  return { ids: partitions.map(({ leaderId }) => leaderId), epochs: partitions.map(({ leaderEpoch }) => leaderEpoch) };
}

testIf(whyNot === undefined, whyNot ?? "")(
  "every client library finds its relay, follows to another one, and returns to the owners",
  async () => {
    await using cluster = await ZonedBrokers.start(ZONES, { settings: { "zone.parcel.ms": "10" } });
    await using running = new AsyncDisposableStack();
    const { bootstrap } = cluster.get(1);
    const start = async (mode: "all" | "reads", zone: { readonly clientId: string; readonly rack?: string }): Promise<Application[]> => {
      const applications: Application[] = [];
      for (const library of echoLibraries) {
        const topic = `${library.name}-${mode}`;
        await cluster.createTopic(topic, OWNERS, mode);
        const client = new EchoClient(await library.prepare(), { bootstrap, topic, partitions: OWNERS.length, ...zone });
        applications.push({ topic, client: running.use(client) });
      }
      return applications;
    };
    const withAll = await start("all", { clientId: "zone=b,echo" });
    const withReads = await start("reads", { clientId: "echo", rack: "b" });
    const applications = [...withAll, ...withReads];
    const waitUntilRelayed = async (): Promise<void> => {
      await Promise.all(applications.map(echo));
      await waitForRelayedApis(cluster, withAll, ["Produce", "Fetch"]);
      await waitForRelayedApis(cluster, withReads, ["Fetch"]);
    };
    await waitUntilRelayed();
    const before = await readLeaders(cluster, "java-all");
    expect(before.ids.toSorted()).toEqual([2, 2, 3]);

    expect(await cluster.get(3).stop()).toBe(0);
    await waitUntilRelayed();
    expect(await readLeaders(cluster, "java-all")).toEqual({ ids: [2, 2, 2], epochs: before.epochs });

    for (const { topic } of applications) {
      await mustRunTool([weirExecutable, "config", "set", "topic", topic, "weir.zone.relay=none", "--bootstrap-server", bootstrap]);
    }
    await waitForRelayedApis(cluster, applications, []);
    expect(await readLeaders(cluster, "java-all")).toEqual({ ids: OWNERS, epochs: before.epochs });

    const toNumbers = (values: readonly string[]): number[] => values.map((value) => Number.parseInt(value, 10));
    for (const { topic, client } of applications) {
      expect(client.failures, topic).toEqual([]);
      for (const values of [...client.acked, ...client.read]) expect(toNumbers(values), topic).toEqual(toNumbers(client.sent));
    }
  },
  300_000,
);
