/** How a client of several brokers finds who leads a partition: it asks one of them for Metadata, and asks again whenever that answer has not helped. */
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { metadataApi, newMetadataRequest, newMetadataRequestTopic } from "../../../src/protocol/messages/metadata.ts";
import type { SimProcess } from "../world/process.ts";
import type { SimNetwork } from "../world/sim-network.ts";
import { ConnectionLost, SimConnection, type ZoneNaming } from "./sim-client.ts";

export interface HostAndPort {
  readonly host: string;
  readonly port: number;
}

/** What a request is about: a partition has a leader, a group and a transactional id have coordinators. */
export type Target =
  | { readonly topic: string; readonly partition: number }
  | { readonly groupId: string }
  | { readonly transactionalId: string };

export function nameOf(target: Target | undefined): string {
  if (target === undefined) return "";
  if ("topic" in target) return `${target.topic}-${target.partition}`;
  return "groupId" in target ? `group ${target.groupId}` : `transactional id ${target.transactionalId}`;
}

/** Then another broker is asked. */
const PATIENCE_MS = 1_000;
const METADATA_VERSION = 12;
const FIND_COORDINATOR_VERSION = 2;

export class SimRoutes {
  /** Undefined: the client names no zone. */
  readonly naming: ZoneNaming | undefined;
  private readonly process: SimProcess;
  private readonly network: SimNetwork;
  private readonly pickBootstrap: () => HostAndPort;
  /** One to each broker, by host, for as long as it lasts. */
  private readonly connections = new Map<string, SimConnection>();
  /** By partition: the read replica that a broker has named. It is tried once. */
  readonly #preferred = new Map<string, number>();

  constructor(process: SimProcess, network: SimNetwork, pickBootstrap: () => HostAndPort, naming?: ZoneNaming) {
    this.naming = naming;
    this.process = process;
    this.network = network;
    this.pickBootstrap = pickBootstrap;
  }

  /** From now on the connection names the client's zone, and preferred read replicas are followed. A former relay names one also to a client without a zone. */
  adopt(connection: SimConnection): void {
    connection.naming = this.naming;
    connection.onPreferredReplica = (topic, partition, nodeId) => this.#preferred.set(nameOf({ topic, partition }), nodeId);
  }

  /** Asks one broker after the other until one names somebody. `isRead`: it is for Fetch. */
  async find(target: Target, isRead = false): Promise<HostAndPort> {
    for (;;) {
      const found = await this.tryFind(target, isRead);
      if (found !== undefined) return found;
      await this.process.clock.sleep(20 + this.process.random.nextFloat() * 100);
    }
  }

  /** Asks one broker. */
  async tryFind(target: Target, isRead = false): Promise<HostAndPort | undefined> {
    const preferredId = isRead ? this.#preferred.get(nameOf(target)) : undefined;
    if (isRead) this.#preferred.delete(nameOf(target));
    try {
      const connection = await this.connect(this.pickBootstrap());
      return await ("topic" in target ? findLeader(connection, target, preferredId) : findCoordinator(connection, target));
    } catch (error) {
      if (!(error instanceof ConnectionLost)) throw error;
      return undefined;
    }
  }

  private async connect(place: HostAndPort): Promise<SimConnection> {
    const known = this.connections.get(place.host);
    if (known?.isOpen === true) return known;
    const connection = await SimConnection.open(this.process, this.network, place, PATIENCE_MS);
    this.adopt(connection);
    this.connections.set(place.host, connection);
    return connection;
  }
}

async function findLeader(
  connection: SimConnection,
  { topic, partition }: Extract<Target, { readonly topic: string }>,
  preferredId: number | undefined,
): Promise<HostAndPort | undefined> {
  const request = newMetadataRequest({ topics: [newMetadataRequestTopic({ name: topic })], allowAutoTopicCreation: false });
  const { topics, brokers } = await connection.request(metadataApi, METADATA_VERSION, request);
  const found = topics[0]?.partitions.find(({ partitionIndex }) => partitionIndex === partition);
  const wanted = brokers.some(({ nodeId }) => nodeId === preferredId) ? preferredId : found?.leaderId;
  return brokers.find(({ nodeId }) => nodeId === wanted);
}

async function findCoordinator(
  connection: SimConnection,
  target: Exclude<Target, { readonly topic: string }>,
): Promise<HostAndPort | undefined> {
  const request = newFindCoordinatorRequest(
    "groupId" in target ? { key: target.groupId, keyType: 0 } : { key: target.transactionalId, keyType: 1 },
  );
  const { errorCode, host, port } = await connection.request(findCoordinatorApi, FIND_COORDINATOR_VERSION, request);
  return errorCode === 0 ? { host, port } : undefined;
}
