/** A broker over fakes with the copy "t" and the ordinary topic "own". The test answers for the source, and copies by hand. */
import type { ConnectionView, PipelinedHandler } from "../../../../src/api/handler.ts";
import { ProduceHandler } from "../../../../src/api/handlers/00-produce.ts";
import { LinkedProduce } from "../../../../src/api/produce/linked-produce.ts";
import { SchemaDemands } from "../../../../src/api/produce/schema-demands.ts";
import { POISON_BYTE } from "../../../../src/base/buffer-pool.ts";
import type { Trouble } from "../../../../src/base/trouble.ts";
import type { ClientConnection, Place } from "../../../../src/client/client-connection.ts";
import { connectionTrouble } from "../../../../src/client/client-troubles.ts";
import type { KafkaClient } from "../../../../src/client/kafka-client.ts";
import { Forwarder } from "../../../../src/link/forward/forwarder.ts";
import type { LocalCopies } from "../../../../src/link/link-ports.ts";
import type { LinkCommands } from "../../../../src/link/link-services.ts";
import { EARLY_PRODUCER_IDS, LINKS, type Link } from "../../../../src/metadata/links/link-maps.ts";
import type { MetadataMap } from "../../../../src/metadata/maps/metadata-map.ts";
import { PRODUCER_ID_FLOOR } from "../../../../src/metadata/maps/producer-id-floor.ts";
import { LEADER_EPOCH_DISTANCE, LINKED_TOPICS, type LinkedTopic } from "../../../../src/metadata/topics/copied-topics.ts";
import { patchOffsetAndEpoch, readStoredBatch } from "../../../../src/partition/batch/batch-layout.ts";
import type { PartitionLog } from "../../../../src/partition/partition-log.ts";
import { viewOf } from "../../../../src/protocol/big-endian.ts";
import {
  newPartitionProduceData,
  newPartitionProduceResponse,
  newProduceRequest,
  newProduceResponse,
  newTopicProduceData,
  newTopicProduceResponse,
  type PartitionProduceResponse,
  type ProduceRequest,
  type ProduceResponse,
} from "../../../../src/protocol/messages/produce.ts";
import { ZERO_UUID } from "../../../../src/protocol/reader.ts";
import { ApiHarness } from "../../support/api-harness.ts";
import { onBug } from "../../support/on-bug.ts";
import { NO_METRICS } from "../../support/recording-telemetry.ts";

export const FLOOR = 2 ** 45;
/** The cluster has assigned the ids below it before its first link. */
export const EARLY_IDS = 1_000;

export interface SourceRequest {
  readonly port: number;
  readonly acks: number;
  readonly batches: readonly Uint8Array[];
  answer(fields: Partial<PartitionProduceResponse>): Promise<void>;
  drop(): Promise<void>;
}

export interface Sent {
  /** Undefined until the producer is answered. */
  answers?: PartitionProduceResponse[];
  error?: unknown;
}

export class ForwardingBroker extends ApiHarness {
  readonly topicId: string;
  readonly forwarder: Forwarder;
  readonly requests: SourceRequest[] = [];
  readonly connections: { isOpen: boolean }[] = [];
  leaderPort = 1;
  isFollowing = true;
  connecting = Promise.resolve();
  loginTrouble: Trouble | undefined;
  settle: (topicId: string) => Promise<boolean> = () => Promise.reject(new Error("nothing was registered"));
  log!: PartitionLog;
  readonly #handler: PipelinedHandler<ProduceRequest, ProduceResponse>;
  readonly #waiting = new Set<() => void>();
  #admitted: Promise<unknown> = Promise.resolve();

  static async start(configs: Record<string, string> = {}, topic = "t"): Promise<ForwardingBroker> {
    const broker = new ForwardingBroker(configs, topic);
    broker.log = (await broker.partitions.open(broker.topicId, 0)) as PartitionLog;
    return broker;
  }

  private constructor(configs: Record<string, string>, topic: string) {
    super();
    const { metadata, clock, logger } = this;
    metadata.addTopic("own");
    this.topicId = metadata.addTopic(topic, 1, configs).topicId;
    this.#set(PRODUCER_ID_FLOOR, null, FLOOR);
    this.#set(EARLY_PRODUCER_IDS, null, EARLY_IDS);
    this.setLink({});
    this.setTopic({});
    metadata.setPartition(this.topicId, 0, { leaderEpoch: LEADER_EPOCH_DISTANCE });
    const copies: LocalCopies = {
      isFollowing: () => this.isFollowing,
      noteForwarding: () => {},
      noteForwarded: () => {},
      awaitCopied: (_id, endOffset, deadlineMs) =>
        new Promise((resolve) => {
          const check = (): void => void (this.log.highWatermark >= endOffset && resolve(true));
          this.#waiting.add(check);
          clock.schedule(deadlineMs, () => resolve(false));
          check();
        }),
      beforePromotion: (settle) => {
        this.settle = settle;
      },
    };
    const sources = { open: () => this.#makeClient() };
    this.forwarder = new Forwarder({ metadata, clock, logger, onBug, metrics: NO_METRICS, sources, copies });
    const services = { ...this.services, links: { commands: {} as LinkCommands, forwarder: this.forwarder } };
    this.#handler = new LinkedProduce(services, new ProduceHandler(services, new SchemaDemands(services)));
  }

  setLink(fields: Partial<Link>): void {
    const link = { name: "old", from: "source:1", sourceClusterId: "s", topics: [], excludes: [], forwards: true, acls: "none" } as const;
    this.#set(LINKS, "old", { ...link, createdAtMs: 0, hasCopiedRights: true, hasSwitched: false, ...fields });
  }

  /** Undefined: the link was deleted. */
  setTopic(fields: Partial<LinkedTopic> | undefined): void {
    const entry = {
      link: "old",
      state: "copying",
      revision: 0,
      changedAtMs: 0,
      sourceTopicId: null,
      firstTerm: LEADER_EPOCH_DISTANCE,
    } as const;
    this.#set(LINKED_TOPICS, this.topicId, fields && { ...entry, ...fields });
  }

  /** As the server does it: in the order of admission, and the frame is reused after the answer. */
  async produce(batches: Record<string, Uint8Array>, fields: Partial<ProduceRequest> = {}, connection: ConnectionView = this.connection) {
    const topicData = Object.entries(batches).map(([name, bytes]) =>
      newTopicProduceData({ name, partitionData: [newPartitionProduceData({ index: 0, records: Uint8Array.from(bytes) })] }),
    );
    const request = newProduceRequest({ acks: -1, timeoutMs: 30_000, transactionalId: null, topicData, ...fields });
    const sent: Sent = {};
    this.#admitted = this.#admitted.then(() => {
      const { admitted, answer } = this.#handler.begin(request, { ...this.context(9), connection });
      answer
        .then((response) => (sent.answers = response?.responses.flatMap((topic) => topic.partitionResponses) ?? []))
        .catch((error: unknown) => (sent.error = error))
        .finally(() => topicData.map(({ partitionData }) => (partitionData[0]!.records as Uint8Array).fill(POISON_BYTE)));
      return admitted;
    });
    await this.runPromises();
    return sent;
  }

  /** The chains of a forwarded batch are longer than those that the clock waits for. */
  runPromises(): Promise<void> {
    return new Promise((resolve) => setImmediate(resolve));
  }

  async advance(byMs: number): Promise<void> {
    await this.clock.advance(byMs);
    await this.runPromises();
  }

  /** The copy receives a batch at its end. */
  async copy(batch: Uint8Array): Promise<void> {
    const { log, storage } = this;
    const source = Uint8Array.from(batch);
    patchOffsetAndEpoch(source, log.logEndOffset, 0);
    const stored = readStoredBatch(viewOf(source), 0);
    const reservation = storage.tryReserve(source.length, 1)!;
    log.stream.append({ ...stored, leaderEpoch: log.leaderEpoch, source }, reservation);
    log.replayBatch(stored, source, this.clock.wallMs());
    reservation.release();
    storage.release();
    for (const check of this.#waiting) check();
    await this.runPromises();
  }

  #set<Key, Value>({ layout }: MetadataMap<Key, Value>, key: Key, value: Value | undefined): void {
    const resource = `${layout.type}:${layout.resource(key)}`;
    const texts = new Map(this.metadata.configs.get(resource));
    if (value === undefined) texts.delete(layout.name(key));
    else texts.set(layout.name(key), layout.codec.format(value));
    this.metadata.replaceConfigs(resource, texts);
    this.metadata.notify(this.topicId);
  }

  #makeClient(): KafkaClient {
    const metadata = async () => ({
      brokers: [{ nodeId: 1, host: "source", port: this.leaderPort }],
      topics: [{ name: "t", errorCode: 0, topicId: ZERO_UUID, partitions: [{ partitionIndex: 0, leaderId: 1 }] }],
    });
    return {
      metadata,
      close: () => {},
      options: { openConnection: (place: Place) => this.connecting.then(() => this.#connect(place)) },
    } as unknown as KafkaClient;
  }

  #connect({ port }: Place): ClientConnection {
    if (this.loginTrouble !== undefined) throw this.loginTrouble;
    const request = (_api: unknown, { acks, topicData }: ProduceRequest) =>
      new Promise<ProduceResponse>((resolve, reject) => {
        const batches = topicData.flatMap(({ partitionData }) =>
          partitionData.map(({ records }) => Uint8Array.from(records as Uint8Array)),
        );
        const answer = (fields: Partial<PartitionProduceResponse>): Promise<void> => {
          const topic = newTopicProduceResponse({ name: "t", partitionResponses: [newPartitionProduceResponse(fields)] });
          resolve(newProduceResponse({ responses: [topic] }));
          return this.runPromises();
        };
        const drop = (): Promise<void> => {
          connection.close();
          reject(connectionTrouble("source", "the broker closed the connection"));
          return this.runPromises();
        };
        this.requests.push({ port, acks, batches, answer, drop });
      });
    const connection = {
      isOpen: true,
      request,
      pickVersion: () => 7,
      close: (): void => void Object.assign(connection, { isOpen: false }),
    };
    this.connections.push(connection);
    return connection as unknown as ClientConnection;
  }
}
