/**
 * Serves a Produce at a relay. Batches for leaders in other zones travel over a lane or through parcels. All other
 * batches go to the ordinary handler, which also counts the whole request against the client's quota. The client gets one response.
 *
 * The trouble of one leader fails only that leader's batches. They get NOT_LEADER_OR_FOLLOWER if they were not forwarded, and
 * REQUEST_TIMED_OUT if their outcome is unknown. The connection stays open, because it also carries the responses of other leaders.
 */
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import { inspectFirstBatch, tryReadIdempotentProducer } from "../../partition/batch/batch-validation.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { type ProduceRequest, type ProduceResponse, produceApi, type TopicProduceData } from "../../protocol/messages/produce.ts";
import { Writer } from "../../protocol/writer.ts";
import type { MemoryLease } from "../../storage/cache/memory-budget.ts";
import type { AskOutcome } from "../../zones/lanes/relay-lane.ts";
import type { Relay, RelayWay } from "../../zones/relay.ts";
import type { LentBytes, RelayBuffers } from "../../zones/relay-buffers.ts";
import { FIRST_BATCHES_MS } from "../../zones/relay-routes.ts";
import { clampDeadline, listNodeEndpoints } from "../answers.ts";
import { beginAfter, type ConnectionView, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import { type Begun, type ProduceServer, ProduceWrapper } from "../produce/produce-wrapper.ts";
import { findProducedTopic } from "../served-log.ts";
import type { ApiServices } from "../services.ts";
import { findHintedLeader } from "./client-routes.ts";
import { decodeProduceAnswer, encodeProduceHead, failProduce, joinProduce, refuseProduce, splitProduce } from "./forwarded-produce.ts";
import { notForwarded } from "./relay-troubles.ts";
import { REJECTED, restoresOrder, UnsequencedOrder } from "./unsequenced-order.ts";

type Services = Pick<ApiServices, "admin" | "authorizer" | "clock" | "logger" | "metadata" | "partitions" | "relay" | "zoneTraffic">;

/** The destination of the partitions that this broker handles itself. The other destinations are the node ids of leaders. */
const HERE = -1;
/** The timeout of a request with acks=0. The client waits for no response, so the request's own timeout is meaningless. */
const UNACKNOWLEDGED_MS = 30_000;

export class RelayedProduce extends ProduceWrapper {
  readonly #services: Services;
  readonly #relay: Relay;
  /**
   * For each connection, the monotonic time at which this broker last failed a batch itself. That happens if it does not know the
   * topic yet, or has lost the leader. The connection's next batches may be forwarded, and so overtake that batch.
   */
  readonly #refusedMs = new WeakMap<ConnectionView, number>();
  /** For each connection, a topic without parcels that it has written to. Its batches must not wait in a lane behind those of other topics. */
  readonly #urgentTopicIds = new WeakMap<ConnectionView, string>();
  readonly #orders = new WeakMap<ConnectionView, UnsequencedOrder | undefined>();

  constructor(services: Services, relay: Relay, inner: ProduceServer) {
    super(inner);
    this.#services = services;
    this.#relay = relay;
  }

  begin(request: ProduceRequest, context: RequestContext): Begun {
    const { metadata } = this.#services;
    const isKnown = request.topicData.every((topic) => findProducedTopic(metadata.image, topic, context.apiVersion));
    const reading = isKnown && !this.#lacksPreviousBatch(request, context) ? undefined : metadata.readOn();
    if (reading === undefined) return this.#begin(request, context, isKnown);
    return beginAfter(reading, () => this.#begin(request, context, false));
  }

  /**
   * Returns whether the producer's previous batch is missing from a partition that this broker leads. That batch may still be at a relay.
   * In that case, a metadata change has sent the producer to this broker, and this broker may not have read the change yet.
   */
  #lacksPreviousBatch({ topicData }: ProduceRequest, context: RequestContext): boolean {
    const { routes } = this.#relay;
    return (
      routes.isInUse &&
      topicData.some((data) => {
        const topic = this.#findTopic(data, context);
        if (topic === undefined || routes.getMode(topic) !== "all") return false;
        return data.partitionData.some(({ index, records }) => {
          const log = this.#services.partitions.find(topic.topicId, index);
          const producer = tryReadIdempotentProducer(records);
          if (typeof log === "string" || producer === undefined || producer.baseSequence <= 0) return false;
          const { producerId, producerEpoch, baseSequence } = producer;
          // A cluster link copies this partition, so a batch arrives here only after the source cluster has stored it. The batches in
          // flight are therefore always absent. So the previous batch counts as missing only if the partition does not know the producer at
          // all.
          if (log?.isCopy === true) return !log.knowsProducer(producerId);
          return log?.hasSequenceOf({ producerId, producerEpoch, lastSequence: baseSequence - 1 }) !== true;
        });
      })
    );
  }

  #begin(request: ProduceRequest, context: RequestContext, isKnown: boolean): Begun {
    const { routes } = this.#relay;
    const isRelayed = (data: TopicProduceData): boolean => {
      const topic = this.#findTopic(data, context);
      return topic !== undefined && routes.getMode(topic) === "all";
    };
    if (isKnown && !(routes.isInUse && request.topicData.some(isRelayed))) return this.inner.begin(request, context);
    const mayForward = this.#mayForward(request, context);
    let order: UnsequencedOrder | undefined;
    const { keys, parts } = splitProduce(request, (data, batch) => {
      if (!mayForward) return HERE;
      const topic = this.#findTopic(data, context);
      if (topic !== undefined && !routes.allowsParcels(topic.topicId)) this.#urgentTopicIds.set(context.connection, topic.topicId);
      const destination = this.#findOwner(topic, batch.index, context);
      if (topic === undefined || request.acks === 0 || tryReadIdempotentProducer(batch.records) !== undefined) return destination;
      order ??= this.#orders.getOrInsertComputed(context.connection, this.#tryMakeOrder);
      if (order === undefined) return destination;
      const leaderEpoch = this.#services.metadata.image.getPartition(topic.topicId, batch.index)?.leaderEpoch ?? -1;
      return order.admit(topic.topicId, batch, destination, leaderEpoch);
    });
    // All parts are encoded before any of them begins, because encoding can throw. Otherwise some parts could be under way, and nobody
    // would await their responses.
    const forwarded = [...parts].flatMap(([owner, part]) =>
      owner === HERE || owner === REJECTED ? [] : { owner, part, body: encode(part, context, this.#relay.buffers) },
    );
    const own = this.inner.begin(parts.get(HERE) ?? { ...request, topicData: [] }, context);
    const all = new Map([[HERE, own]]);
    for (const { owner, part, body } of forwarded) all.set(owner, this.#forward(owner, part, body, context));
    if (parts.has(REJECTED)) all.set(REJECTED, { admitted: undefined, answer: Promise.resolve(refuseProduce(parts.get(REJECTED)!)) });
    const waits = [...all.values()].flatMap(({ admitted }) => admitted ?? []);
    const admitted = waits.length === 0 ? undefined : Promise.all(waits).then(() => {});
    const answer = this.#answer(request, keys, all, context);
    order?.follow(
      Array.from(parts, ([destination, part]) => [part, all.get(destination)!.answer]),
      answer,
    );
    return { admitted, answer };
  }

  readonly #tryMakeOrder = (connection: ConnectionView): UnsequencedOrder | undefined =>
    restoresOrder(connection) ? new UnsequencedOrder(this.#services.clock, connection) : undefined;

  #findTopic(data: TopicProduceData, { apiVersion }: RequestContext): TopicView | undefined {
    return findProducedTopic(this.#services.metadata.image, data, apiVersion);
  }

  /** Returns false if the whole request is invalid or unauthorized. Nothing is forwarded then, and the local handler rejects it. */
  #mayForward({ topicData, transactionalId }: ProduceRequest, context: RequestContext): boolean {
    const verdicts = topicData.flatMap(({ partitionData }) =>
      partitionData.map(({ records }) => inspectFirstBatch(records as Uint8Array | null)),
    );
    const first = verdicts.find((verdict) => verdict !== "plain");
    if (first !== "transactional") return first === undefined;
    return transactionalId !== null && isAllowed(this.#services, context, PERMISSIONS[0].transaction, transactionalId, true);
  }

  #findOwner(topic: TopicView | undefined, partition: number, context: RequestContext): number {
    const { metadata, clock } = this.#services;
    const owner = topic && this.#relay.routes.findOwner(topic, partition, true);
    if (topic !== undefined && owner !== undefined && isAllowed(this.#services, context, PERMISSIONS[0].topic, topic.name, true))
      return owner;
    if (!topic || !metadata.image.getPartition(topic.topicId, partition)) this.#refusedMs.set(context.connection, clock.monotonicMs());
    return HERE;
  }

  #forward(owner: number, part: ProduceRequest, { bytes: body, giveBack }: LentBytes, context: RequestContext): Begun {
    const { outgoing } = this.#relay.budgets;
    const send = (lease: MemoryLease): Promise<ProduceResponse | undefined> =>
      this.#ask(owner, part, body, context)
        .then((outcome) => this.#readAnswer(owner, part, outcome, context))
        .finally(() => {
          giveBack();
          lease.release();
        });
    const lease = outgoing.tryAcquire(body.length);
    if (lease !== undefined) return { admitted: undefined, answer: this.#relay.track(send(lease)) };
    const sent = outgoing.acquire(body.length).then((granted) => ({ answer: send(granted) }));
    return { admitted: sent.then(() => {}), answer: this.#relay.track(sent.then(({ answer }) => answer)) };
  }

  /**
   * Forwards a part of a Produce request to its leader. The request is queued before this function first yields, which keeps a connection's
   * requests in order.
   */
  async #ask(owner: number, part: ProduceRequest, body: Uint8Array, context: RequestContext): Promise<AskOutcome> {
    const { metadata, clock, logger } = this.#services;
    const { routes, channels, writer, way: choice, isDraining } = this.#relay;
    const { connection, apiVersion } = context;
    const streams = part.topicData.flatMap((data) =>
      data.partitionData.map(({ index }) => ({ topic: this.#findTopic(data, context), index })),
    );
    const listViews = () => streams.map(({ topic, index }) => topic && metadata.image.getPartition(topic.topicId, index));
    const isStillWanted = (): boolean => listViews().some((view) => view?.ownerNodeId === owner);
    const lane = isDraining ? undefined : channels.getLane(context, owner);
    const noteFailure = (): void => void this.#refusedMs.set(connection, clock.monotonicMs());
    if (lane === undefined) {
      noteFailure();
      return "not-sent";
    }
    const isAfterRefusal = clock.monotonicMs() - (this.#refusedMs.get(connection) ?? Number.NEGATIVE_INFINITY) < FIRST_BATCHES_MS;
    const mayOvertake = isAfterRefusal || streams.some(({ topic }) => topic !== undefined && routes.hasChangedLately(topic, owner));
    const allowsParcels = this.#allowsParcels(connection);
    if (allowsParcels) choice.noteProduced(owner, body.length);
    const usesParcels = allowsParcels && choice.usesParcels;
    let way: RelayWay = "parcel";
    const outcome = await lane.ask({
      apiKey: produceApi.key,
      apiVersion,
      leftMs: part.acks === 0 ? UNACKNOWLEDGED_MS : clampDeadline(part.timeoutMs),
      head: encodeProduceHead({ mayOvertake, leaderEpochs: listViews().map((view) => view?.leaderEpoch ?? 0) }),
      body,
      place: usesParcels && !channels.sendsDirectly(owner) ? writer.add(owner, body) : undefined,
      isStillWanted,
      isRepeated: part.acks !== 0,
      onSentDirectly: () => {
        way = usesParcels ? "peer" : "lane";
      },
      onLaneEnded: noteFailure,
    });
    if (outcome !== "not-sent") this.#relay.count("Produce", way, body.length);
    if (outcome === "unknown" && !connection.closed.aborted)
      logger.warn("relay.batches-failed", describeUnknown(owner), { peer: owner, reason: lane.endReason });
    return outcome;
  }

  #allowsParcels(connection: ConnectionView): boolean {
    const topicId = this.#urgentTopicIds.get(connection);
    return topicId === undefined || this.#relay.routes.allowsParcels(topicId);
  }

  #readAnswer(owner: number, part: ProduceRequest, outcome: AskOutcome, { apiVersion }: RequestContext): ProduceResponse | undefined {
    if (part.acks === 0) return typeof outcome === "string" ? this.#dropUnacknowledged(owner, outcome) : undefined;
    if (outcome === "unknown") return failProduce(part, { errorCode: ErrorCodes.REQUEST_TIMED_OUT, errorMessage: describeUnknown(owner) });
    return outcome === "not-sent" ? refuseProduce(part) : decodeProduceAnswer(outcome, apiVersion);
  }

  /**
   * Only a closed connection makes a producer with acks=0 read Metadata again. But that also loses its unread requests for other leaders.
   * So the connection is closed only if Metadata would no longer send the producer here.
   */
  #dropUnacknowledged(owner: number, outcome: "not-sent" | "unknown"): undefined {
    const { admin, logger } = this.#services;
    if (this.#relay.isDraining || admin.isDown(owner) || !this.#relay.routes.isRelayOf(owner)) throw notForwarded(owner);
    if (outcome === "not-sent")
      logger.warn("relay.batches-failed", `batches with acks=0 are lost, because broker ${owner} is not reached`, { peer: owner });
  }

  async #answer(
    request: ProduceRequest,
    keys: readonly number[],
    all: ReadonlyMap<number, Begun>,
    context: RequestContext,
  ): Promise<ProduceResponse | undefined> {
    const ofOwners = Promise.all([...all].map(async ([owner, { answer }]) => [owner, (await answer)!] as const));
    // Wait for the local handler's response even if another part of the request has failed. The handler may use the request's buffer until
    // then.
    const answers = await ofOwners.finally(() => Promise.allSettled([all.get(HERE)?.answer]));
    if (request.acks === 0) return undefined;
    const response = joinProduce(request, keys, new Map(answers));
    if (context.apiVersion >= 10) this.#hintLeaders(request, response, context);
    return response;
  }

  /** Adds the current leaders (KIP-951), as Metadata would report them to this client. */
  #hintLeaders(request: ProduceRequest, response: ProduceResponse, context: RequestContext): void {
    const { image } = this.#services.metadata;
    const leaders: number[] = [];
    for (const [at, { partitionResponses }] of response.responses.entries()) {
      const topic = this.#findTopic(request.topicData[at]!, context);
      for (const answer of partitionResponses) {
        const { leaderId: owner, leaderEpoch } = answer.currentLeader;
        if (topic === undefined || owner < 0 || answer.errorCode === ErrorCodes.NONE) continue;
        const leaderId = findHintedLeader(this.#services, context, topic, owner);
        answer.currentLeader = leaderId === undefined ? { leaderId: -1, leaderEpoch: -1 } : { leaderId, leaderEpoch };
        if (leaderId !== undefined) leaders.push(leaderId);
      }
    }
    response.nodeEndpoints = listNodeEndpoints(image, leaders, context.connection.listenerName);
  }
}

function describeUnknown(owner: number): string {
  return `broker ${owner} has not responded to relayed batches, and may or may not have stored them`;
}

/**
 * Encodes a request for forwarding. Throws EncodeError if the transactional id is now too long. That can happen if the client sent invalid
 * UTF-8, which grows when it is decoded.
 */
function encode(part: ProduceRequest, { apiVersion }: RequestContext, buffers: RelayBuffers): LentBytes {
  const writer = new Writer();
  produceApi.writeRequest(writer, part, apiVersion);
  const { pieces, sizeBytes } = writer.finish();
  const body = buffers.take(sizeBytes);
  let at = 0;
  // The cast is safe. The records of a decoded request are views of its receive buffer, so every piece is a plain byte array.
  for (const piece of pieces as Uint8Array[]) {
    body.bytes.set(piece, at);
    at += piece.length;
  }
  return body;
}
