/**
 * Turns the single broker of a test into a cluster whose clients use relays. The test keeps its `WeirProcess`, which is broker 1.
 *
 * | Broker | Zone | Role                                                                             |
 * |--------|------|----------------------------------------------------------------------------------|
 * | 1      | a    | It leads partitions, and is every coordinator.                                   |
 * | 2      | c    | It leads partitions.                                                             |
 * | 3      | b    | It is a relay, and leads nothing. All clients are in zone b by their address.    |
 * | 4      | b    | Only with two brokers in the zone. It leads partitions, and is a relay too.      |
 *
 * When the test stops or kills its broker, the others end with it. They return at their ports when it starts again in the same folder.
 */
import { join } from "node:path";
import { COSTS_CALL } from "../../../../src/protocol/cost-report.ts";
import { describeClusterApi, newDescribeClusterRequest } from "../../../../src/protocol/messages/describe-cluster.ts";
import { waitUntil } from "../../../chaos/cluster/stage.ts";
import { getFreePortRun } from "../../../support/ports.ts";
import { readMetadata } from "../../../support/raw-client.ts";
import { mustRunTool } from "../../../support/tools.ts";
import { type WeirOptions, WeirProcess, weirExecutable } from "../../../support/weir-process.ts";
import { createCoordinators, getRelayPorts, waitForRoutes } from "../zoned-brokers.ts";
import { openPlain } from "./routed-connection.ts";

export interface Shape {
  readonly brokersInZone: 1 | 2;
  /** The value of `zone.relay`. */
  readonly relay: "all" | "none";
  /** Broker 1 leads all partitions, so that two runs name the same leaders. */
  readonly hasOneLeader: boolean;
}

/** They begin lines of the output that have bytes of records. Those have passed a relay, or have crossed zones without one. */
export const RELAYED_BYTES = "relayed bytes: ";
export const DIRECT_BYTES = "direct bytes: ";

const ZONES = ["a", "c", "b", "b"];
const CLIENT_ZONE = "b";
/** Enough for two owners with four listeners. */
const RELAY_PORTS = 8;
const EMPTY_RELAY = 3;
/** The harness has a listener of its own, because those of a test may need a login. */
const LISTENER = "HARNESS";

const startBroker = WeirProcess.start;

/** A broker's ports, by those that the test has given to broker 1. */
type Ports = Map<number | string, number>;
const portsByFolder = new Map<string, Ports[]>();
const relayPortsByBroker = new WeakMap<Ports, string>();

function makeOptions(options: WeirOptions, { relay }: Shape, nodeId: number, ports: Ports): WeirOptions {
  const { folder, settings = {}, kafkaPort = 0 } = options;
  const getPort = (key: number | string): number =>
    nodeId === 1 && typeof key === "number" ? key : ports.getOrInsertComputed(key, () => getFreePortRun(1));
  const listeners = (settings.listeners ?? `PLAINTEXT://127.0.0.1:${kafkaPort}`).replace(
    /(?<=:)\d+/g,
    (port) => `${getPort(Number(port))}`,
  );
  const protocols = settings["listener.security.protocol.map"] ?? "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT";
  const walSize = /size=(\w+)/.exec(settings.wal ?? "")?.[1] ?? "256MiB";
  const superUsers = settings["super.users"];
  return {
    ...options,
    kafkaPort: getPort(kafkaPort),
    httpPort: getPort((nodeId === 1 && options.httpPort) || "http"),
    settings: {
      ...settings,
      ...{ "zone.relay": relay, "zone.subnets": `${CLIENT_ZONE}=127.0.0.0/8` },
      ...(ZONES[nodeId - 1] === CLIENT_ZONE && {
        "zone.relay.ports": relayPortsByBroker.getOrInsertComputed(ports, () => getRelayPorts(RELAY_PORTS)),
      }),
      ...{ "node.id": `${nodeId}`, "broker.rack": ZONES[nodeId - 1]!, "cluster.brokers": "many", "auto.leader.rebalance.enable": "false" },
      listeners: `${listeners},${LISTENER}://127.0.0.1:${getPort(LISTENER)}`,
      "listener.security.protocol.map": `${protocols},${LISTENER}:PLAINTEXT`,
      ...(superUsers !== undefined && { "super.users": `${superUsers};User:ANONYMOUS` }),
      ...(nodeId > 1 && { wal: `file:${join(folder, `wal-${nodeId}`)}?size=${walSize}` }),
    },
  };
}

async function waitForLeaders(port: number, brokerCount: number): Promise<void> {
  using connection = await openPlain(port);
  await waitUntil("all brokers serve their partitions", async () => {
    const { brokers, topics } = await readMetadata(connection, null);
    return brokers.length === brokerCount && topics.every(({ partitions }) => partitions.every(({ leaderId }) => leaderId >= 0));
  });
}

/** After a restart, clients may rightly reach a leader before its relay is back. So only a new cluster reports direct bytes. */
async function reportBytes(port: number, isNew: boolean): Promise<void> {
  using connection = await openPlain(port);
  const request = newDescribeClusterRequest({ unknownTaggedFields: COSTS_CALL.request.write(null) });
  const { relaying, topics } = COSTS_CALL.answer.read(await connection.request(describeClusterApi, 2, request))!.zones!;
  console.error(`${RELAYED_BYTES}${relaying!.laneBytes + relaying!.bucketBytes}`);
  for (const topic of isNew ? topics : [])
    for (const kind of ["produced", "fetched", "shareFetched"] as const)
      console.error(`${DIRECT_BYTES}${(topic[kind]?.crossed ?? 0) - (topic.onLanes?.[kind] ?? 0)}`);
}

/** Lets the other brokers end with `first`. In a stop they go before it, so that it keeps the coordinators. */
function endTogether(first: WeirProcess, others: readonly WeirProcess[], report: () => Promise<void>): void {
  const [stop, kill] = [first.stop.bind(first), first.kill.bind(first)];
  first.stop = async (timeoutMs) => {
    await report();
    await Promise.all(others.map((other) => other.stop(timeoutMs)));
    return await stop(timeoutMs);
  };
  first.kill = async () => {
    await report();
    await Promise.all([kill(), ...others.map((other) => other.kill())]);
  };
}

export async function startRelayed(given: WeirOptions, shape: Shape): Promise<WeirProcess> {
  const options = { ...given, kafkaPort: given.kafkaPort ?? getFreePortRun(1) };
  const isNew = !portsByFolder.has(options.folder);
  const ports = portsByFolder.getOrInsertComputed(options.folder, () => Array.from({ length: 2 + shape.brokersInZone }, () => new Map()));
  const all = ports.map((own, index) => makeOptions(options, shape, index + 1, own));
  const harnessPorts = ports.map((own) => own.get(LISTENER)!);
  await using unlessStarted = new AsyncDisposableStack();
  const start = async (each: WeirOptions): Promise<WeirProcess> => unlessStarted.use(await startBroker(each));
  const starting: Promise<WeirProcess>[] = [];
  for (const each of all) {
    starting.push(start(each));
    // New brokers join in order, so that each run has the same controller. After a kill they return together.
    if (isNew) await starting.at(-1);
    if (isNew && starting.length === 1) {
      using connection = await openPlain(harnessPorts[0]!);
      await createCoordinators(connection);
    }
  }
  await Promise.allSettled(starting);
  const [first, ...others] = await Promise.all(starting);
  for (const port of harnessPorts) await waitForLeaders(port, all.length);
  const bootstrap = `127.0.0.1:${harnessPorts[0]}`;
  for (const nodeId of shape.hasOneLeader ? others.map((_, index) => index + 2) : [EMPTY_RELAY])
    await mustRunTool([weirExecutable, "cluster", "drain", `${nodeId}`, "--keep-empty", "--bootstrap-server", bootstrap]);
  for (const port of shape.relay === "all" ? harnessPorts : []) {
    using connection = await openPlain(port);
    await waitForRoutes(connection, CLIENT_ZONE, harnessPorts);
  }
  endTogether(first!, others, async () => {
    for (const [index, { hasExited }] of [first!, ...others].entries()) if (!hasExited) await reportBytes(harnessPorts[index]!, isNew);
  });
  unlessStarted.move();
  return first!;
}
