/**
 * What a client knows of the cluster, kept as Java keeps it, and its one connection to each broker.
 *
 * Metadata replaces a leader under an equal or a higher epoch. A hint in an answer (KIP-951) needs a higher one. Connections stay open when
 * leaders change, so requests may be open at the former leader while the next ones go to the new leader.
 *
 * Java uses a new address of a broker for its next connection. librdkafka closes the present one at once. Both ask any broker for Metadata,
 * at the address that they have for it, and otherwise their bootstrap servers.
 *
 *   needless-disconnect  a broker has closed a connection, although nothing breaks and its address has not changed
 *   shared-address       Metadata has the same port of a relay for two brokers
 */
import { metadataApi, newMetadataRequest, newMetadataRequestTopic } from "../../../../src/protocol/messages/metadata.ts";
import type { LogModel } from "../../checkers/history.ts";
import { KAFKA_PORT } from "../../world/broker-launcher.ts";
import { ConnectionLost, nameAddress, SimConnection } from "../sim-client.ts";
import type { ClientPlace } from "../sim-clients.ts";
import type { HostAndPort } from "../sim-routes.ts";

export interface Leadership {
  readonly leaderId: number;
  readonly leaderEpoch: number;
  readonly topicId: string;
}

const METADATA_VERSION = 12;
const METADATA_PATIENCE_MS = 1_000;
const RETRY_MS = 100;
/** A broker turns away the connections to its former address that are opened up to 5 s after it has read of the change. */
const TURNED_AWAY_MS = 6_000;

export class ClusterView {
  /** Called when a connection has opened, and when leaders may have changed. */
  onChange: () => void = () => {};
  readonly #place: ClientPlace;
  readonly #logs: readonly LogModel[];
  readonly #timeoutMs: number;
  readonly #maxAgeMs: number;
  readonly #leaders = new Map<LogModel, Leadership>();
  readonly #brokers = new Map<number, HostAndPort>();
  readonly #connections = new Map<number, SimConnection | "opening">();
  readonly #closesFormerAddresses: boolean;
  #bootstrap: SimConnection | undefined;
  #refreshedMs = Number.NEGATIVE_INFINITY;
  #isRefreshing = false;
  #isClosed = false;

  constructor(place: ClientPlace, logs: readonly LogModel[], closesFormerAddresses: boolean) {
    const { random } = place.process;
    this.#place = place;
    this.#logs = logs;
    this.#closesFormerAddresses = closesFormerAddresses;
    this.#timeoutMs = random.pick([5_000, 8_000, 15_000]);
    this.#maxAgeMs = random.pick([2_000, 10_000, 300_000]);
  }

  tryGetLeader(log: LogModel): Leadership | undefined {
    const known = this.#leaders.get(log);
    const isKnown = known !== undefined && this.#brokers.has(known.leaderId);
    if (!isKnown || this.#place.history.nowMs - this.#refreshedMs > this.#maxAgeMs) this.refresh();
    return isKnown ? known : undefined;
  }

  /** Undefined: it is being opened. */
  tryGetConnection(nodeId: number): SimConnection | undefined {
    const known = this.#connections.get(nodeId);
    if (known === "opening") return undefined;
    if (known?.isOpen === true) return known;
    if (known?.wasDropped === true && this.#place.history.isCalm && !this.#mayBeOutdated(nodeId, known))
      this.#place.history.find("needless-disconnect", `${this.#place.process.name} has lost its connection to ${known.host}`);
    void this.#open(nodeId);
    return undefined;
  }

  /** A broker has refused the partition. */
  noteRefusal(log: LogModel, hint: Pick<Leadership, "leaderId" | "leaderEpoch">): void {
    const known = this.#leaders.get(log);
    if (known !== undefined && hint.leaderEpoch > known.leaderEpoch && this.#brokers.has(hint.leaderId))
      this.#leaders.set(log, { ...known, leaderId: hint.leaderId, leaderEpoch: hint.leaderEpoch });
    this.refresh();
  }

  refresh(): void {
    if (this.#isRefreshing || this.#isClosed) return;
    this.#isRefreshing = true;
    void this.#askForMetadata().then(() => {
      this.#isRefreshing = false;
      this.onChange();
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#bootstrap?.close();
    for (const connection of this.#connections.values()) if (connection !== "opening") connection.close();
  }

  #mayBeOutdated(nodeId: number, { openedMs }: SimConnection): boolean {
    return openedMs < this.#place.getAddressChangedMs(nodeId) + TURNED_AWAY_MS;
  }

  async #open(nodeId: number): Promise<void> {
    const address = this.#brokers.get(nodeId);
    this.#connections.set(nodeId, "opening");
    const connection = address && (await this.#tryConnect(address, this.#timeoutMs));
    if (connection === undefined) {
      this.refresh();
      await this.#place.process.clock.sleep(RETRY_MS);
      this.#connections.delete(nodeId);
    } else this.#connections.set(nodeId, connection);
    this.onChange();
  }

  async #tryConnect(address: HostAndPort, timeoutMs: number): Promise<SimConnection | undefined> {
    const { process, network, routes } = this.#place;
    const connection = await SimConnection.open(process, network, address, timeoutMs).catch(skipLoss);
    if (connection !== undefined) connection.naming = routes?.naming;
    if (this.#isClosed) connection?.close();
    return connection;
  }

  /** Brokers are not all at the same slot, so two answers in a row may name different relays. */
  async #pickInformant(): Promise<SimConnection | undefined> {
    const { process, pickHost } = this.#place;
    const idle = [...this.#connections.values()].filter((each): each is SimConnection => each !== "opening" && each.isIdle);
    if (idle.length > 0 && process.random.chance(50)) return process.random.pick(idle);
    if (process.random.chance(30)) this.#bootstrap?.close();
    if (this.#bootstrap?.isOpen !== true) this.#bootstrap = await this.#tryConnect(pickHost(), METADATA_PATIENCE_MS);
    return this.#bootstrap;
  }

  async #askForMetadata(): Promise<void> {
    const { process, history } = this.#place;
    await process.clock.sleep(Math.max(0, this.#refreshedMs + RETRY_MS - history.nowMs));
    const informant = await this.#pickInformant();
    const names = new Set(this.#logs.map(({ topic }) => topic));
    const request = newMetadataRequest({
      topics: Array.from(names, (name) => newMetadataRequestTopic({ name })),
      allowAutoTopicCreation: false,
    });
    const answer = await informant?.request(metadataApi, METADATA_VERSION, request).catch(skipLoss);
    this.#refreshedMs = history.nowMs;
    if (answer === undefined) return;
    this.#brokers.clear();
    for (const broker of answer.brokers) this.#brokers.set(broker.nodeId, broker);
    // As in Kafka, a new broker on the host of a dead one has its address, and both are listed until that death is known.
    const addresses = answer.brokers.filter(({ port }) => port !== KAFKA_PORT).map(nameAddress);
    if (new Set(addresses).size < addresses.length) history.find("shared-address", `${informant?.host} names ${addresses.join(", ")}`);
    for (const [nodeId, connection] of this.#closesFormerAddresses ? this.#connections : []) {
      const address = this.#brokers.get(nodeId);
      if (connection !== "opening" && address !== undefined && nameAddress(address) !== nameAddress(connection.address)) connection.close();
    }
    for (const { name, topicId, partitions } of answer.topics) {
      for (const { partitionIndex, leaderId, leaderEpoch } of partitions) {
        const log = history.log(name ?? "", partitionIndex);
        if (leaderEpoch >= (this.#leaders.get(log)?.leaderEpoch ?? -1)) this.#leaders.set(log, { leaderId, leaderEpoch, topicId });
      }
    }
  }
}

/** For `catch`. */
export function skipLoss(error: unknown): undefined {
  if (error instanceof ConnectionLost) return undefined;
  throw error;
}
