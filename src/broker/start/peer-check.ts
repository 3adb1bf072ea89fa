/**
 * Checks whether a broker is alive at its registered addresses. Each listener gets an ApiVersions v5 request with the cluster id and node
 * id (KIP-1242), which only that node accepts. The request needs no login.
 *
 * It has three uses:
 * - Before a starting broker registers, it checks the process that last had its node id, because registering would fence that process.
 *   Otherwise two machines with the same configuration would fence each other for ever.
 * - The recovery commands check a broker before they abandon its WAL (`liveness.ts`).
 * - Running brokers check whether a new broker's address works (`cluster/moves/arrival.ts`).
 */
import { IDENTITY_CHECK_CLIENT_ID } from "../../api/handlers/18-api-versions.ts";
import type { Clock } from "../../base/clock.ts";
import type { ClientTls, ConnectionEvents, Transport } from "../../base/transport.ts";
import { messageOf, Trouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import type { Routes } from "../../machine/routes.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { apiVersionsApi, newApiVersionsRequest } from "../../protocol/messages/api-versions.ts";
import { Reader } from "../../protocol/reader.ts";
import { Writer } from "../../protocol/writer.ts";

export interface PeerAddress {
  readonly host: string;
  readonly port: number;
}

export interface PeerIdentity {
  readonly clusterId: string;
  readonly nodeId: number;
  readonly listeners: readonly (PeerAddress & { readonly securityProtocol: string })[];
}

type Listener = PeerIdentity["listeners"][number];

export type AddressState =
  | "same-node"
  | "other-node"
  /** The connection attempt has failed. */
  | "unreachable"
  /** A TLS server has ended the connection. A broker does that if it requires a client certificate. */
  | "tls-rejected"
  /** The address accepts connections, but whatever listens there does not identify itself. It may be a stopped process or a proxy. */
  | "unidentified";

export interface AddressFinding extends PeerAddress {
  readonly state: AddressState;
}

export interface Asker {
  readonly transport: Pick<Transport, "connect">;
  readonly clock: Clock;
}

/**
 * How long a starting broker waits for a response from the previous process with its node id. A live broker responds far sooner, and a dead
 * machine must not delay the start.
 */
const START_WAITS_MS = 1500;
const API_VERSIONS_VERSION = 5;
const CORRELATION_ID = 1;
const MAX_ANSWER_BYTES = 64 * 1024;
/** Matches the runtime's error message for a TLS handshake that the server has refused. */
const TLS_ALERT = /alert/i;

/**
 * Rejects with the error "broker-alive" if the previous process with this node id still responds at its registered address. Otherwise the
 * starting broker may replace that process, and leaves its WAL untouched.
 *
 * A TLS server at that address may reject the check because it has no client certificate. That server is taken for the previous process,
 * unless `holdsWal` is true. In that case this process has locked the previous process's WAL, so the server is assumed to be another
 * program.
 */
export async function refuseLivingPeer(peer: PeerIdentity, asker: Asker, holdsWal: boolean): Promise<void> {
  for (const { host, port, state } of await askListeners(peer, asker, START_WAITS_MS)) {
    if (state !== "same-node" && (state !== "tls-rejected" || holdsWal)) continue;
    const found =
      state === "same-node"
        ? `a broker of cluster ${peer.clusterId} with it is alive at ${host}:${port}`
        : `its registered address ${host}:${port} has a TLS server that accepts no client without a certificate`;
    throw new Trouble({
      code: "broker-alive",
      message: `node.id=${peer.nodeId} is taken: ${found}`,
      remedy: holdsWal
        ? "this WAL is that broker's. After a forced attach, stop that broker or its machine. Never use a shared disk or a copy of a WAL"
        : "stop that broker, or give this one another node.id",
      retryable: false,
    });
  }
}

export function askListeners(peer: PeerIdentity, asker: Asker, withinMs: number): Promise<readonly AddressFinding[]> {
  const askOne = async (listener: Listener): Promise<AddressFinding> => {
    const { host, port, tls } = toPlace(listener);
    // For a TLS listener, also try a plain TCP connection. A suspended process does not complete a TLS handshake, but its kernel still
    // accepts connections, so it must not count as unreachable.
    const isAccepting = tls === undefined ? undefined : acceptsConnections({ host, port }, asker, withinMs);
    const state = await ask(peer, { host, port, tls }, asker, withinMs);
    return { host, port, state: state === "unreachable" && (await isAccepting) === true ? "unidentified" : state };
  };
  return Promise.all(peer.listeners.map(askOne));
}

/** Returns whether the broker `peer` responds at all of its listeners. Their host names are resolved again for each call. */
export async function respondsAt(
  peer: PeerIdentity,
  asker: Asker & { readonly routes: Pick<Routes, "resolve"> },
  withinMs: number,
): Promise<boolean> {
  const connect: Transport["connect"] = async (host, port, events, tls) => {
    const [address] = await asker.routes.resolve(host);
    if (address === undefined) throw new Error(`${host} does not resolve`);
    return asker.transport.connect(address, port, events, tls && { ...tls, serverName: host });
  };
  const resolving = { clock: asker.clock, transport: { connect } };
  const states = await Promise.all(peer.listeners.map((listener) => ask(peer, toPlace(listener), resolving, withinMs)));
  // A listener that requires a client certificate rejects this check before it can identify itself. Such a rejection counts as a response
  // too.
  return states.every((state) => state === "same-node" || state === "tls-rejected");
}

/** Whether a TCP connection can be made. Nothing is sent. */
export async function acceptsConnections({ host, port }: PeerAddress, { transport, clock }: Asker, withinMs: number): Promise<boolean> {
  const connecting = transport.connect(host, port, { data: () => {}, drained: () => {}, ended: () => {} });
  const accepted = connecting.then((connection) => connection.terminate()).then(() => true);
  return withDeadline(clock, withinMs, accepted, () => false).catch(() => false);
}

interface AskedPlace extends PeerAddress {
  readonly tls: ClientTls | undefined;
}

/**
 * Returns the connection options for checking a listener. A TLS certificate is not verified, because the request itself identifies the
 * broker: only the node with the given cluster id and node id accepts it.
 */
function toPlace({ host, port, securityProtocol }: Listener): AskedPlace {
  return { host, port, tls: securityProtocol.endsWith("SSL") ? { verify: "nothing" } : undefined };
}

async function ask(peer: PeerIdentity, { host, port, tls }: AskedPlace, asker: Asker, withinMs: number): Promise<AddressState> {
  const { promise, resolve } = Promise.withResolvers<AddressState>();
  let isConnected = false;
  let received = Buffer.alloc(0);
  const timer = asker.clock.schedule(withinMs, () => resolve(isConnected ? "unidentified" : "unreachable"));
  const events: ConnectionEvents = {
    data: (chunk) => {
      received = Buffer.concat([received, chunk]);
      if (received.length > MAX_ANSWER_BYTES) resolve("unidentified");
      else if (received.length >= 4 && received.length >= 4 + received.readInt32BE(0)) resolve(judgeAnswer(received.subarray(4)));
    },
    drained: () => {},
    ended: () => {
      connecting.then(
        () => resolve(tls === undefined ? "unidentified" : "tls-rejected"),
        () => {},
      );
    },
  };
  const connecting = asker.transport.connect(host, port, events, tls);
  connecting.then(
    (connection) => {
      isConnected = true;
      connection.write(encodeRequest(peer));
    },
    (error) => resolve(tls !== undefined && TLS_ALERT.test(messageOf(error)) ? "tls-rejected" : "unreachable"),
  );
  const state = await promise;
  timer.cancel();
  connecting.then(
    (connection) => connection.terminate(),
    () => {},
  );
  return state;
}

function encodeRequest({ clusterId, nodeId }: PeerIdentity): Uint8Array {
  const writer = new Writer();
  writer.reserveFrameLength();
  writer.writeInt16(apiVersionsApi.key);
  writer.writeInt16(API_VERSIONS_VERSION);
  writer.writeInt32(CORRELATION_ID);
  writer.writeNullableString(IDENTITY_CHECK_CLIENT_ID, "clientId");
  writer.writeTagSection(undefined);
  const message = newApiVersionsRequest({ clientSoftwareName: "weir", clientSoftwareVersion: "1", clusterId, nodeId });
  apiVersionsApi.writeRequest(writer, message, API_VERSIONS_VERSION);
  return writer.toBytes();
}

function judgeAnswer(answer: Uint8Array): AddressState {
  try {
    const reader = new Reader(answer);
    if (reader.readInt32() !== CORRELATION_ID) return "unidentified";
    const { errorCode } = apiVersionsApi.readResponse(reader, API_VERSIONS_VERSION);
    if (errorCode === ErrorCodes.NONE) return "same-node";
    return errorCode === ErrorCodes.REBOOTSTRAP_REQUIRED ? "other-node" : "unidentified";
  } catch {
    return "unidentified";
  }
}
