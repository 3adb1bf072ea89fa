/** How a client of several brokers finds who leads a partition: it asks one of them for Metadata, and asks again whenever that answer has not helped. */
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { metadataApi, newMetadataRequest, newMetadataRequestTopic } from "../../../src/protocol/messages/metadata.ts";
import type { SimProcess } from "../world/process.ts";
import type { SimNetwork } from "../world/sim-network.ts";
import { ConnectionLost, nameAddress, SimConnection, type ZoneNaming } from "./sim-client.ts";

export interface HostAndPort {
  readonly host: string;
  readonly port: number;
  /** The broker for which a response has named this address. */
  readonly nodeId?: number;
}

/** What a request is about: a partition has a leader, a group and a transactional id have coordinators. */
export type Target =
  { readonly topic: string; readonly partition: number } | { readonly groupId: string } | { readonly transactionalId: string };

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
  /** One to each broker, by address, for as long as it lasts. */
  private readonly connections = new Map<string, SimConnection>();

  constructor(process: SimProcess, network: SimNetwork, pickBootstrap: () => HostAndPort, naming?: ZoneNaming) {
    this.naming = naming;
    this.process = process;
    this.network = network;
    this.pickBootstrap = pickBootstrap;
  }

  /** From now on the connection names the client's zone. */
  adopt(connection: SimConnection): void {
    connection.naming = this.naming;
  }

  /** Asks one broker after the other until one names somebody. */
  async find(target: Target): Promise<HostAndPort> {
    for (;;) {
      const found = await this.tryFind(target);
      if (found !== undefined) return found;
      await this.process.clock.sleep(20 + this.process.random.nextFloat() * 100);
    }
  }

  /** Asks one broker. */
  async tryFind(target: Target): Promise<HostAndPort | undefined> {
    try {
      const connection = await this.connect(this.pickBootstrap());
      return await ("topic" in target ? findLeader(connection, target) : findCoordinator(connection, target));
    } catch (error) {
      if (!(error instanceof ConnectionLost)) throw error;
      return undefined;
    }
  }

  private async connect(place: HostAndPort): Promise<SimConnection> {
    const known = this.connections.get(nameAddress(place));
    if (known?.isOpen === true) return known;
    const connection = await SimConnection.open(this.process, this.network, place, PATIENCE_MS);
    this.adopt(connection);
    this.connections.set(nameAddress(place), connection);
    return connection;
  }
}

async function findLeader(
  connection: SimConnection,
  { topic, partition }: Extract<Target, { readonly topic: string }>,
): Promise<HostAndPort | undefined> {
  const request = newMetadataRequest({ topics: [newMetadataRequestTopic({ name: topic })], allowAutoTopicCreation: false });
  const { topics, brokers } = await connection.request(metadataApi, METADATA_VERSION, request);
  const found = topics[0]?.partitions.find(({ partitionIndex }) => partitionIndex === partition);
  return brokers.find(({ nodeId }) => nodeId === found?.leaderId);
}

async function findCoordinator(
  connection: SimConnection,
  target: Exclude<Target, { readonly topic: string }>,
): Promise<HostAndPort | undefined> {
  const request = newFindCoordinatorRequest(
    "groupId" in target ? { key: target.groupId, keyType: 0 } : { key: target.transactionalId, keyType: 1 },
  );
  const { errorCode, host, port, nodeId } = await connection.request(findCoordinatorApi, FIND_COORDINATOR_VERSION, request);
  return errorCode === 0 ? { host, port, nodeId } : undefined;
}
