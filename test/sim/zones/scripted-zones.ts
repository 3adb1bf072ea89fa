/** Brokers in zones, where nothing breaks unless the test says so, and clients whose requests stay open while the test goes on. */
import { expect } from "bun:test";
import type { ApiDefinition } from "../../../src/protocol/api-definition.ts";
import { type FetchResponse, fetchApi } from "../../../src/protocol/messages/fetch.ts";
import { incrementalAlterConfigsApi } from "../../../src/protocol/messages/incremental-alter-configs.ts";
import { metadataApi, newMetadataRequest } from "../../../src/protocol/messages/metadata.ts";
import { type ProduceResponse, produceApi } from "../../../src/protocol/messages/produce.ts";
import { ANNOUNCE_AFTER_MS } from "../../../src/zones/routes/relay-addresses.ts";
import { createTopicRaw, produceRequest } from "../../support/raw-client.ts";
import { type BatchOptions, decodeBatches, encodeBatch } from "../../support/record-batch.ts";
import { listHeld } from "../checkers/rest-check.ts";
import { ScriptedHosts } from "../machines/scripted-hosts.ts";
import { NEVER_MS } from "../scripted-world.ts";
import { SimConnection } from "../workloads/sim-client.ts";
import type { HostAndPort } from "../workloads/sim-routes.ts";
import { fetchRequest } from "../workloads/transactions/txn-requests.ts";
import { skipLoss } from "../workloads/zones/cluster-view.ts";
import { makeConfigRequest } from "../workloads/zones/sim-zones.ts";
import { KAFKA_PORT } from "../world/broker-launcher.ts";
import { WITH_RELAYS } from "../world/relay-ports.ts";
import type { SimHost, WalKindName } from "../world/sim-hosts.ts";
import type { Sizes } from "../world/sim-world.ts";
import { isOfParcel } from "../world/store-rules.ts";

export const TOPIC = "orders";
export const NOT_LEADER = 6;
/** After it, all brokers name the addresses that the metadata log has. */
const ANNOUNCED_MS = ANNOUNCE_AFTER_MS + 150;

const DEAR_NETWORK = ["zone.price=1000", "zone.compression=off"];

export interface ZonesOptions {
  /** Of the brokers 1, 2 and so on. Broker N owns partition N - 1 of the topic. Default: a, b and c. */
  readonly zones?: readonly string[];
  readonly kind?: WalKindName;
  /** Default: true. */
  readonly hasRelays?: boolean;
  readonly sizes?: Partial<Sizes>;
  readonly settings?: readonly string[];
  /** The settings that decide between parcels and lanes. By default, even one small record takes a parcel. */
  readonly prices?: readonly string[];
  /** In the order of `zones`. */
  readonly hostSettings?: readonly (readonly string[])[];
  /** As in `ScriptedHostsOptions`. */
  readonly fastZones?: readonly string[];
}

/** Lets time pass until the answer is there. Undefined: the connection was closed instead. */
export type Pending<Answer> = () => Answer | undefined;

export class ScriptedZones extends ScriptedHosts {
  readonly #clients: ScriptedClient[] = [];

  constructor({
    zones = ["a", "b", "c"],
    kind = "s3",
    hasRelays = true,
    settings = [],
    hostSettings = [],
    prices = DEAR_NETWORK,
    ...rest
  }: ZonesOptions = {}) {
    super({
      hosts: zones.map((zone, at) => ({ kind, zone, nodeId: at + 1, settings: [...prices, ...(hostSettings[at] ?? [])] })),
      settings: [...(hasRelays ? [WITH_RELAYS] : []), "zone.parcels=true", ...settings],
      ...rest,
    });
    expect(this.ask(1, (connection) => createTopicRaw(connection, TOPIC, { partitions: zones.length })).errorCode).toBe(0);
    this.run(500);
    for (const partition of zones.keys()) this.move(partition, partition + 1);
    if (hasRelays) this.runUntilRouted();
    this.run(500);
  }

  runUntilRouted(): void {
    this.runUntil("all routes exist", () => this.brokers.hasAllRoutes);
    this.run(ANNOUNCED_MS);
  }

  /** SIGTERM. Returns when the process has ended. */
  stop(host: SimHost): void {
    this.brokers.drain(host);
    this.runUntil(`${host.name} has stopped`, () => host.current === undefined);
  }

  /** Returns when its broker serves, and has its routes. */
  restart(host: SimHost): void {
    this.brokers.startBroker(host);
    this.runUntilServing(host);
    this.runUntilRouted();
  }

  getHost(nodeId: number): SimHost {
    return this.brokers.tryFindHost(nodeId)!;
  }

  /** Connects to the address that Metadata gives the zone for this broker. By default that is the broker's zone. null: the client names none. */
  connect(nodeId: number, zone: string | null = this.getHost(nodeId).zone ?? null): ScriptedClient {
    const isDirect = zone === null || zone === this.getHost(nodeId).zone;
    const address = isDirect ? this.#getOwnAddress(nodeId) : this.readAddresses(zone, nodeId).find((each) => each.nodeId === nodeId)!;
    return this.dial(address, zone);
  }

  /** A client of zone b at broker 1. It has written "before" to partition 0, so its next batches may take parcels. The ways begin anew. */
  startProducer(): ScriptedClient {
    const client = this.connect(1, "b");
    expect(client.produce(0, "before")()).toBe(0);
    this.brokers.launcher.relayedBytes.clear();
    return client;
  }

  /** Returns undefined if the connection is refused or closed. */
  tryOpen(address: HostAndPort): SimConnection | undefined {
    return this.start(SimConnection.open(this.brokers.makeProcess("client", "client"), this.network, address, NEVER_MS))();
  }

  dial(address: HostAndPort, zone: string | null): ScriptedClient {
    const connection = this.tryOpen(address)!;
    connection.naming = zone === null ? undefined : { zone, by: "client-id" };
    this.#clients.push(new ScriptedClient(this, connection));
    return this.#clients.at(-1)!;
  }

  start<Answer>(work: Promise<Answer>): Pending<Answer> {
    let outcome: PromiseSettledResult<Answer | undefined> | undefined;
    void Promise.allSettled([work.catch(skipLoss)]).then((outcomes) => {
      [outcome] = outcomes;
    });
    return () => {
      this.runUntil("the client has its answer", () => outcome !== undefined);
      if (outcome?.status === "rejected") throw outcome.reason;
      return outcome?.value;
    };
  }

  move(partition: number, nodeId: number): void {
    if (this.listOwners(TOPIC)[partition] === nodeId) return;
    expect(this.reassign(1, TOPIC, partition, nodeId)).toBe(0);
    this.runUntil(`broker ${nodeId} owns the partition`, () => this.listOwners(TOPIC)[partition] === nodeId);
    this.run(100);
  }

  /** `topic` undefined: the default of the cluster. */
  configure(topic: string | undefined, name: string, value: string): void {
    const answer = this.connect(1).send(incrementalAlterConfigsApi, 1, makeConfigRequest(topic, name, value))();
    expect(answer?.responses[0]?.errorCode).toBe(0);
    this.run(ANNOUNCED_MS);
  }

  /** What Metadata tells a client of the zone, in the order of the node ids. */
  readAddresses(zone: string | null, through = 1): readonly Required<HostAndPort>[] {
    const client = this.dial(this.#getOwnAddress(through), zone);
    const { brokers } = client.send(metadataApi, 12, newMetadataRequest({ topics: [] }))()!;
    client.connection.close();
    return brokers.map(({ nodeId, host, port }) => ({ nodeId, host, port })).sort((left, right) => left.nodeId - right.nodeId);
  }

  /** The broker whose host the clients of the zone dial for `owner`. Without a relay, that is the owner. */
  findRelay(zone: string, owner: number, through = 1): number {
    const { host } = this.readAddresses(zone, through).find(({ nodeId }) => nodeId === owner)!;
    return this.getNodeId(this.hosts.find(({ address }) => address === host)!);
  }

  #getOwnAddress(nodeId: number): HostAndPort {
    return { host: this.getAddress(nodeId), port: KAFKA_PORT };
  }

  /** All its values, from its owner. */
  read(partition: number): readonly string[] {
    const client = this.connect(this.listOwners(TOPIC)[partition]!);
    const values: string[] = [];
    for (;;) {
      const answer = client.fetch({ [partition]: values.length })();
      values.push(...listValues(answer));
      if (values.length >= listParts(answer)[0]!.highWatermark) return values;
    }
  }

  /** The next parcel that is written or read waits. Returns the function that lets it go on. */
  holdParcel(operation: "put" | "get"): () => void {
    const { promise: until, resolve } = Promise.withResolvers<void>();
    let held: string | undefined;
    const endRule = this.addStoreRule((request) => {
      if (!isOfParcel(request) || request.operation !== operation) return undefined;
      held ??= request.key;
      return request.key === held ? { kind: "hold-request", until } : undefined;
    });
    return () => {
      expect(held).toBeDefined();
      endRule();
      resolve();
    };
  }

  /** The ways in which records were relayed so far. */
  listWays(): readonly string[] {
    return [...this.brokers.launcher.relayedBytes].flatMap(([way, bytes]) => (bytes > 0 ? [way] : [])).sort();
  }

  /** The clients leave. Nothing was found, and the brokers hold nothing more. */
  finish(): void {
    for (const client of this.#clients) client.connection.close();
    this.run(10_000);
    expect([...this.history.findings, ...listHeld(this.brokers, this.network)]).toEqual([]);
  }
}

export class ScriptedClient {
  readonly connection: SimConnection;
  readonly #cluster: ScriptedZones;

  constructor(cluster: ScriptedZones, connection: SimConnection) {
    this.#cluster = cluster;
    this.connection = connection;
  }

  send<Request, Answer>(api: ApiDefinition<Request, Answer>, version: number, request: Request): Pending<Answer> {
    return this.#cluster.start(this.connection.request(api, version, request));
  }

  /** One record. The answer is its offset, or "error N". */
  produce(partition: number, value: string, options: Partial<BatchOptions> = {}, timeoutMs = 10_000): Pending<number | string> {
    const request = { ...produceRequest(TOPIC, partition, encodeBatch({ values: [value], ...options })), timeoutMs };
    return this.#cluster.start(this.connection.request(produceApi, 12, request).then(describeAppend));
  }

  /** `offsets`: by partition. */
  fetch(offsets: Readonly<Record<number, number>>, maxWaitMs = 0, isCommitted = false, maxBytes = 1 << 20): Pending<FetchResponse> {
    const positions = new Map(
      Object.entries(offsets).map(([partition, offset]) => [{ topic: TOPIC, partition: Number(partition) }, offset]),
    );
    return this.send(fetchApi, 12, fetchRequest({ positions, isCommitted, maxBytes, maxWaitMs }));
  }
}

export function describeAppend({ responses }: ProduceResponse): number | string {
  const { errorCode, baseOffset } = responses[0]!.partitionResponses[0]!;
  return errorCode === 0 ? Number(baseOffset) : `error ${errorCode}`;
}

export function listParts(answer: FetchResponse | undefined) {
  return answer!.responses.flatMap(({ partitions }) => partitions);
}

/** Of all partitions. An error is listed as "error N". */
export function listValues(answer: FetchResponse | undefined): readonly string[] {
  return listParts(answer).flatMap(({ errorCode, records }) => {
    if (errorCode !== 0) return [`error ${errorCode}`];
    return records instanceof Uint8Array ? decodeBatches(records).map(({ value }) => `${value}`) : [];
  });
}
