/**
 * The checks of `weir doctor` that this machine reaches the running brokers, and that they could reach it. They send each broker a TLS
 * handshake at its peer listener, and an ApiVersions request at each of its other listeners. The checks do not authenticate, and change
 * nothing.
 */
import { formatHostAndPort } from "../../base/ip-address.ts";
import { shakeHands } from "../../broker/start/outside-presence.ts";
import { type AddressState, type Asker, askListeners } from "../../broker/start/peer-check.ts";
import type { World } from "../../broker/world.ts";
import type { Config } from "../../config/config.ts";
import { isLoopbackHost } from "../../config/values.ts";
import type { Routes } from "../../machine/routes.ts";
import { findPeerListener, isRunning } from "../../metadata/broker-status.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { listRelayPorts, type RelayPort } from "../../metadata/maps/relay-ports.ts";
import { type Check, failed, ok, warning } from "./doctor-rows.ts";

const WITHIN_MS = 2_000;
const HOST_REMEDY = "set advertised.host=route, or name an address that other machines reach in advertised.listeners";

const PROBLEMS: Readonly<Record<AddressState, string | undefined>> = {
  "same-node": undefined,
  // A rejected TLS handshake is not reported as a problem. The listener was reached, and it only requires a client certificate.
  "tls-rejected": undefined,
  "other-node": "responds as another broker",
  unidentified: "accepts connections, but does not respond as a broker",
  unreachable: "cannot be reached",
};

/**
 * Returns the node id of the running broker that uses this configuration, or undefined if there is none. The broker is recognized by its
 * advertised addresses, and by `node.id` if that is set.
 */
export async function findRunningNodeId(config: Config, image: ClusterImage | undefined, world: World): Promise<number | undefined> {
  if (image === undefined) return undefined;
  const isOwn = ({ host, port }: { readonly host: string; readonly port: number }): boolean =>
    config.advertisedListeners.some((own) => own.host === host && own.port === port);
  const isGiven = config.isSet("node.id") || config.isSet("broker.id");
  const candidates = image.brokers().filter((broker) => isRunning(broker) && broker.listeners.some(isOwn));
  for (const { nodeId, listeners } of candidates.filter((broker) => !isGiven || broker.nodeId === config.nodeId)) {
    const findings = await askListeners({ clusterId: image.clusterId, nodeId, listeners }, world, WITHIN_MS);
    if (findings.some(({ state }) => PROBLEMS[state] === undefined)) return nodeId;
  }
  return undefined;
}

/** Warns of each host in this broker's advertised listeners that other machines probably cannot reach, such as a loopback address. */
export function checkAdvertisedHosts(
  { advertisedListeners }: Pick<Config, "advertisedListeners">,
  routes: Routes,
): Promise<readonly Check[]> {
  const hosts = new Set(advertisedListeners.map(({ host }) => host));
  return Promise.all(
    [...hosts].map(async (host) => {
      const problem = await findHostProblem(host, routes);
      if (problem === undefined) return ok("advertised host", host);
      const remedy = isLoopbackHost(host) ? `for several machines, set listeners=PLAINTEXT://:9092; ${HOST_REMEDY}` : HOST_REMEDY;
      return warning("advertised host", `${host} ${problem}, so other machines may not reach this broker`, remedy);
    }),
  );
}

async function findHostProblem(host: string, routes: Routes): Promise<string | undefined> {
  if (isLoopbackHost(host)) return "is a loopback address";
  const source = await routes.tryFindSource(host);
  if (source === undefined) return "does not resolve on this machine, or has no route";
  return isLoopbackHost(source) ? "resolves to a loopback address" : undefined;
}

/**
 * Checks that this machine can reach the ports of each running broker, except the brokers in `ownNodeIds`. A broker that responds on no
 * port is only a warning, because the metadata log still lists a crashed broker as running.
 * If a broker responds to clients but not on its port for other brokers (`peer.listener`), the check fails if the WAL is replicated.
 * Failover and replication need that port.
 */
export async function checkPeers(
  config: Config,
  image: ClusterImage,
  ownNodeIds: ReadonlySet<number>,
  world: World,
): Promise<readonly Check[]> {
  const brokers = image.brokers().filter((broker) => isRunning(broker) && !ownNodeIds.has(broker.nodeId));
  const sorted = brokers.sort((left, right) => left.nodeId - right.nodeId);
  return (await Promise.all(sorted.map((broker) => checkPeer(config, image, broker, world)))).flat();
}

async function checkPeer(config: Config, image: ClusterImage, { nodeId, listeners }: BrokerState, world: World): Promise<readonly Check[]> {
  const member = image.getMember(nodeId);
  const peer = findPeerListener(member);
  const [findings, isShaken] = await Promise.all([
    askListeners({ clusterId: image.clusterId, nodeId, listeners }, world, WITHIN_MS),
    peer !== undefined && shakeHands(world.makePeerTransport(), peer, world.clock, WITHIN_MS),
  ]);
  const isAlive = isShaken || findings.some(({ state }) => PROBLEMS[state] === undefined);
  const isElsewhere = member?.machineId !== world.describeProcess(config).machineId;
  const judge = async (check: string, { host, port }: { host: string; port: number }, problem: string | undefined): Promise<Check> => {
    const place = formatHostAndPort(host, port);
    if (problem === undefined) return ok(check, `${place} responds`);
    const hostProblem = isElsewhere ? await findHostProblem(host, world.routes) : undefined;
    if (hostProblem !== undefined)
      return warning(check, `${place} ${problem}: ${host} ${hostProblem}`, `on broker ${nodeId}, ${HOST_REMEDY}`);
    if (isAlive) return warning(check, `${place} ${problem}`, `open port ${port} of broker ${nodeId} to this machine`);
    return warning(check, `${place} ${problem}`, `see \`weir cluster brokers\`; if broker ${nodeId} runs, check routes and firewalls`);
  };
  const rows = await Promise.all(findings.map((found) => judge(`listener of broker ${nodeId}`, found, PROBLEMS[found.state])));
  if (peer === undefined) return rows;
  const row = await judge(`peer port of broker ${nodeId}`, peer, isShaken ? undefined : "cannot be reached");
  if (isShaken || !isAlive) return [row, ...rows];
  return [(config.walRemote === undefined ? warning : failed)(row.check, row.detail, row.remedy ?? ""), ...rows];
}

/** Connects to the ports of each running relay. A fault is only a warning, because the ports need not be open to this machine. */
export function checkRunningRelays(image: ClusterImage, asker: Asker): Promise<readonly Check[]> {
  const findFault = async ({ owner: nodeId, ...listener }: RelayPort): Promise<string[]> => {
    const [found] = await askListeners({ clusterId: image.clusterId, nodeId, listeners: [listener] }, asker, WITHIN_MS);
    const problem = PROBLEMS[found!.state];
    return problem === undefined ? [] : [`${formatHostAndPort(listener.host, listener.port)}, for broker ${nodeId}, ${problem}`];
  };
  const checkRelay = async ([relay, ports]: [number, RelayPort[]]): Promise<Check> => {
    const check = `relay ports of broker ${relay}`;
    const [first, ...others] = (await Promise.all(ports.map(findFault))).flat();
    if (first === undefined) return ok(check, `each port responds (${ports.length} tried)`);
    const remedy = `see \`weir cluster brokers\`; if both brokers run, open zone.relay.ports of broker ${relay} to clients and to this machine`;
    return warning(check, others.length === 0 ? first : `${first}, and ${others.length} more of ${ports.length} fail`, remedy);
  };
  const byRelay = [...Map.groupBy(listRelayPorts(image), ({ relay }) => relay)];
  return Promise.all(byRelay.sort(([left], [right]) => left - right).map(checkRelay));
}
