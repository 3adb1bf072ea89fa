/**
 * A producer without idempotence, which retries every batch that has no response. So a batch is stored twice if its connection ends between
 * the append and the response. It reads Metadata all the time from changing brokers, so it learns a new address as early as any client can.
 */
import { metadataApi, newMetadataRequest } from "../../../src/protocol/messages/metadata.ts";
import { produceApi } from "../../../src/protocol/messages/produce.ts";
import { produceRequest } from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { nameAddress, SimConnection } from "../workloads/sim-client.ts";
import type { HostAndPort } from "../workloads/sim-routes.ts";
import { skipLoss } from "../workloads/zones/cluster-view.ts";
import type { SimProcess } from "../world/process.ts";
import { describeAppend, type ScriptedZones, TOPIC } from "./scripted-zones.ts";

const SEND_EVERY_MS = 15;
const REFRESH_EVERY_MS = 40;
const MAX_IN_FLIGHT = 20;

/** It writes the values 0, 1, 2 and so on to partition 0, at broker 1. */
export class PlainProducer {
  /** The addresses at which batches were acknowledged, in their order. */
  readonly used: string[] = [];
  readonly #cluster: ScriptedZones;
  readonly #process: SimProcess;
  readonly #naming;
  readonly #closesFormerAddress: boolean;
  #address: HostAndPort | undefined;
  #connection: SimConnection | undefined;
  #acknowledgedCount = 0;
  #sentCount = 0;
  #endCount = Number.POSITIVE_INFINITY;

  /** librdkafka closes its connection when it learns a new address. Java stays until the broker closes it. */
  constructor(cluster: ScriptedZones, zone: string, library: "librdkafka" | "Java") {
    this.#cluster = cluster;
    this.#process = cluster.brokers.makeProcess("producer", "client");
    this.#naming = { zone, by: "client-id" } as const;
    this.#closesFormerAddress = library === "librdkafka";
    for (const work of [this.#refresh(), this.#write()]) work.catch((error) => this.#process.bug(error));
  }

  /** Returns all its values, when they are acknowledged. */
  finish(): readonly string[] {
    this.#endCount = this.#sentCount;
    this.#cluster.runUntil("all batches are acknowledged", () => this.#acknowledgedCount === this.#endCount);
    this.#process.kill("done");
    return Array.from({ length: this.#endCount }, (_, value) => `${value}`);
  }

  async #open(address: HostAndPort): Promise<SimConnection | undefined> {
    const connection = await SimConnection.open(this.#process, this.#cluster.network, address).catch(skipLoss);
    if (connection !== undefined) connection.naming = this.#naming;
    return connection;
  }

  async #refresh(): Promise<void> {
    const { clock, random } = this.#process;
    for (; ; await clock.sleep(REFRESH_EVERY_MS)) {
      const informant = await this.#open(this.#cluster.brokers.pickHost(random));
      const answer = await informant?.request(metadataApi, 12, newMetadataRequest({ topics: [] })).catch(skipLoss);
      informant?.close();
      const address = answer?.brokers.find(({ nodeId }) => nodeId === 1);
      if (address === undefined) continue;
      this.#address = address;
      const connection = this.#connection;
      if (this.#closesFormerAddress && connection && nameAddress(connection.address) !== nameAddress(address)) connection.close();
    }
  }

  async #write(): Promise<void> {
    const { clock } = this.#process;
    for (; ; await clock.sleep(SEND_EVERY_MS)) {
      const connection = this.#address && (await this.#open(this.#address));
      this.#connection = connection;
      for (let next = this.#acknowledgedCount; connection?.isOpen === true; await clock.sleep(SEND_EVERY_MS)) {
        if (next >= Math.min(this.#endCount, this.#acknowledgedCount + MAX_IN_FLIGHT)) continue;
        this.#send(connection, next++).catch((error) => this.#process.bug(error));
        this.#sentCount = Math.max(this.#sentCount, next);
      }
    }
  }

  /** A rejected batch is retried on the next connection. */
  async #send(connection: SimConnection, value: number): Promise<void> {
    const request = produceRequest(TOPIC, 0, encodeBatch({ values: [`${value}`] }));
    if (typeof (await connection.request(produceApi, 12, request).then(describeAppend, skipLoss)) !== "number") return;
    if (value !== this.#acknowledgedCount++) throw new Error(`batch ${value} is acknowledged, and an earlier one was rejected`);
    if (this.used.at(-1) !== nameAddress(connection.address)) this.used.push(nameAddress(connection.address));
  }
}
