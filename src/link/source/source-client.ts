/**
 * A Kafka client for the source cluster of a link. Each new connection uses the link's current settings, and is checked before it is used.
 * The link's settings file has both the credentials and the bootstrap addresses. The credentials are sent only to those addresses, and to
 * the brokers that the cluster there advertises.
 */
import { escapeControls, keepTrouble, messageOf, nonRetryable, Trouble } from "../../base/trouble.ts";
import { ClientConnection, type ConnectionOptions, formatPlace, type Place } from "../../client/client-connection.ts";
import { connectionTrouble } from "../../client/client-troubles.ts";
import { KafkaClient } from "../../client/kafka-client.ts";
import type { ClientSettings } from "../../client/settings/client-settings.ts";
import { fetchApi } from "../../protocol/messages/fetch.ts";
import { type MetadataResponse, metadataApi, newMetadataRequest } from "../../protocol/messages/metadata.ts";
import { type Reacher, rewordForLink, tooOld } from "./source-troubles.ts";

export type SourceSettings = Pick<ClientSettings, "bootstrap" | "tls" | "login" | "clientId" | "connectTimeoutMs" | "requestTimeoutMs">;

export interface SourceClientOptions extends Pick<ConnectionOptions, "transport" | "clock" | "random" | "softwareVersion">, Reacher {
  readonly ownClusterId: string;
  /** The cluster id that every connection must report. If this is undefined, it is the id that the first connection reports. */
  readonly sourceClusterId: string | undefined;
  readonly namePrefix: string;
  /** Returns the link's current client settings. Throws a Trouble if its file cannot be used. */
  readSettings(): SourceSettings;
  /** Runs before each connection. Rejects with a Trouble if the link must not reach its source. */
  confirm(): Promise<void>;
}

/** The minimum versions of Fetch and Metadata that a source cluster must support. They have leader epochs, and came with Kafka 2.1. */
const LEAST_VERSIONS = [
  [fetchApi, 10],
  [metadataApi, 7],
] as const;

export class SourceClient extends KafkaClient {
  readonly #source: SourceClientOptions;
  readonly #bootstrap: Place[];
  #clusterId: string | undefined;
  /**
   * The addresses to which connections may be opened, or undefined if any is allowed. The restriction begins when the bootstrap address in
   * the link's settings file changes. It keeps the new credentials away from brokers that only the former cluster has advertised.
   */
  #allowed: Set<string> | undefined;

  /** Throws if `readSettings` cannot read the link's client settings. */
  constructor(source: SourceClientOptions) {
    const { transport, clock, random, softwareVersion, namePrefix } = source;
    const { clientId, connectTimeoutMs, requestTimeoutMs, bootstrap: first } = source.readSettings();
    const bootstrap = [...first];
    super({
      ...{ transport, clock, random, softwareVersion, bootstrap, clientId, connectTimeoutMs, requestTimeoutMs, namePrefix },
      retries: 0,
      retryBackoffMs: 100,
      openConnection: (place) => this.#open(place),
    });
    this.#source = source;
    this.#bootstrap = bootstrap;
    this.#clusterId = source.sourceClusterId;
  }

  override async any(): Promise<ClientConnection> {
    const allowed = this.#allowed;
    try {
      return await super.any();
    } catch (error) {
      return this.#allowed === allowed ? this.#fail(error) : this.any();
    }
  }

  override broker(nodeId: number): Promise<ClientConnection> {
    return super.broker(nodeId).catch(this.#fail);
  }

  override coordinator(groupId: string): Promise<ClientConnection> {
    return super.coordinator(groupId).catch(this.#fail);
  }

  override async metadata(...requests: Parameters<KafkaClient["metadata"]>): Promise<MetadataResponse> {
    const allowed = this.#allowed;
    const answer = await super.metadata(...requests);
    for (const broker of answer.brokers) allowed?.add(formatPlace(broker));
    return answer;
  }

  readonly #reword = (trouble: Trouble): Trouble => rewordForLink(trouble, this.#source);

  readonly #fail = (error: unknown): never => {
    throw this.#reword(keepTrouble(error));
  };

  async #open(place: Place): Promise<ClientConnection> {
    const { transport, clock, random, softwareVersion, namePrefix, readSettings } = this.#source;
    await this.#source.confirm();
    const settings = readSettings();
    this.#follow(settings.bootstrap);
    const allowed = this.#allowed;
    if (allowed?.has(formatPlace(place)) === false) throw connectionTrouble(formatPlace(place), "the link's file has another address now");
    let connection: ClientConnection | undefined;
    try {
      // If the source is a Weir cluster and the link logs in as a user of one of its tenants, `usesShortNames` makes the link see only that
      // tenant, with topic and group names that lack the tenant's prefix.
      const own = { softwareVersion, namePrefix, usesShortNames: true, reword: this.#reword };
      connection = await ClientConnection.open(place, { ...settings, transport, clock, random, ...own });
      for (const broker of (await this.#check(connection)).brokers) allowed?.add(formatPlace(broker));
      return connection;
    } catch (error) {
      connection?.close();
      // Expected errors are of the class `Trouble`. Any other error comes from a SASL exchange that could not parse the source's messages.
      if (!(error instanceof Trouble)) throw connectionTrouble(formatPlace(place), `authentication has failed: ${messageOf(error)}`);
      // The original "broker-unreachable" error is thrown instead of the reworded one, because that code makes the client try the next
      // bootstrap server.
      throw error.cause instanceof Trouble && error.cause.code === "broker-unreachable" ? error.cause : error;
    }
  }

  #follow(bootstrap: readonly Place[]): void {
    const places = bootstrap.map(formatPlace);
    if (places.join() === this.#bootstrap.map(formatPlace).join()) return;
    this.#bootstrap.splice(0, this.#bootstrap.length, ...bootstrap);
    this.#allowed = new Set(places);
    this.close();
  }

  async #check(connection: ClientConnection): Promise<MetadataResponse> {
    const { nodeId, ownClusterId } = this.#source;
    const place = formatPlace(connection.place);
    for (const [{ key, name }, least] of LEAST_VERSIONS) {
      const served = connection.versions.apiKeys.find(({ apiKey }) => apiKey === key)?.maxVersion ?? -1;
      if (served < least) throw tooOld(`${place} does not serve version ${least} of ${name}`);
    }
    const answer = await connection.request(metadataApi, newMetadataRequest({ topics: [], allowAutoTopicCreation: false }));
    const refuse = (code: string, found: string, remedy: string): Trouble =>
      nonRetryable(code, `broker ${nodeId} finds ${found} at ${place}`, remedy);
    const { clusterId } = answer;
    if (clusterId === ownClusterId)
      throw refuse("source-is-this-cluster", "its own cluster", "give the link an address that leads only to the source");
    if (!clusterId || clusterId.length > 255 || escapeControls(clusterId) !== clusterId)
      throw refuse("source-without-cluster-id", "no usable cluster id", "give the link the address of a Kafka broker");
    this.#clusterId ??= clusterId;
    if (clusterId === this.#clusterId) return answer;
    throw refuse(
      "source-cluster-changed",
      `the cluster ${clusterId} instead of ${this.#clusterId}`,
      "give the link an address of its source. Another cluster needs a new link",
    );
  }
}
