/**
 * Serves ShareFetch and ShareAcknowledge at a relay, a broker that forwards requests to leaders in other zones. With
 * `weir.zone.relay=all`, Metadata names the relay as the leader, so share consumers come here too. Their requests and records cross zones
 * over the network, and not through the bucket.
 *
 * The local handler gets every request, reduced to this broker's partitions, so that it checks the member and the session. The records in a
 * leader's response are locked for the member, so that response cannot be kept for a later request. When one broker has records or an error
 * to report, the others therefore stop waiting, and the client gets all their responses together.
 */
import { randomUuid } from "../../base/random.ts";
import { PlainSignal, type Signal } from "../../base/waits/plain-signal.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import * as acknowledging from "../../protocol/messages/share-acknowledge.ts";
import * as fetching from "../../protocol/messages/share-fetch.ts";
import { CLOSING_EPOCH, OPENING_EPOCH } from "../../protocol/session-epoch.ts";
import type { FetchRoom } from "../../security/quotas.ts";
import type { ShareSession } from "../../share/share-sessions.ts";
import { streamKey } from "../../storage/types.ts";
import type { Relay } from "../../zones/relay.ts";
import { factsOf, type RequestContext, type SerialHandler } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import { checkPartition, NO_HINT, type PartitionPlace, RECORD_LIMIT_MODE } from "../share/share-requests.ts";
import { ShareLeg } from "./share-leg.ts";
import { describeChange, divide, listNamed, type NamedPartition, type Places, type SharePart, toTopics } from "./share-split.ts";

type Services = Pick<ApiServices, "authorizer" | "clock" | "metadata" | "quotas" | "random" | "shares">;

type FetchHandler = SerialHandler<fetching.ShareFetchRequest, fetching.ShareFetchResponse>;
type AcknowledgeHandler = SerialHandler<acknowledging.ShareAcknowledgeRequest, acknowledging.ShareAcknowledgeResponse>;
type Request = fetching.ShareFetchRequest | acknowledging.ShareAcknowledgeRequest;
type Response = fetching.ShareFetchResponse | acknowledging.ShareAcknowledgeResponse;

/** The key that stands for this broker when a request is split by leader. */
const HERE = -1;
/**
 * The delay before a response that reports an unreachable leader. Without it the client would retry in a busy loop, because such a request
 * fails at once.
 */
const FAILURE_PAUSE_MS = 100;
const NOT_LEADER = ErrorCodes.NOT_LEADER_OR_FOLLOWER;
const NO_RECORDS = new Uint8Array(0);

export class RelayedShares {
  readonly #services: Services;
  readonly #relay: Relay;
  /** For each client's share session, the sessions that this relay keeps at remote leaders, by the leader's node id. */
  readonly #legs = new WeakMap<ShareSession, Map<number, ShareLeg>>();

  constructor(services: Services, relay: Relay) {
    this.#services = services;
    this.#relay = relay;
  }

  wrapFetch(own: FetchHandler): FetchHandler {
    return { ...factsOf(own), handle: (request, context) => this.#tryFetch(own, request, context) ?? own.handle(request, context) };
  }

  wrapAcknowledge(own: AcknowledgeHandler): AcknowledgeHandler {
    return { ...factsOf(own), handle: (request, context) => this.#tryAcknowledge(own, request, context) ?? own.handle(request, context) };
  }

  #findSession({ groupId, memberId }: Request): ShareSession | undefined {
    return this.#services.shares.sessions.find(groupId ?? "", memberId ?? "");
  }

  /**
   * Splits a share request by the leaders of its partitions. Every remote leader at which this relay already has a session for the client
   * gets a part, even an empty one. Returns undefined if only this broker is involved.
   */
  #split(request: Request, context: RequestContext, wanted: Iterable<PartitionPlace>): Map<number, SharePart> | undefined {
    const session = this.#findSession(request);
    const parts = new Map<number, SharePart>();
    const getPart = (owner: number): SharePart => parts.get(owner) ?? parts.set(owner, { wanted: new Map(), named: [] }).get(owner)!;
    for (const owner of [HERE, ...((session && this.#legs.get(session)?.keys()) ?? [])]) getPart(owner);
    for (const place of wanted) getPart(this.#findOwner(place, context)).wanted.set(streamKey(place), place);
    for (const named of listNamed(request.topics)) getPart(this.#findOwner(named, context)).named.push(named);
    return parts.size > 1 ? parts : undefined;
  }

  #findOwner(place: PartitionPlace, context: RequestContext): number {
    const topic = this.#services.metadata.image.getTopicById(place.topicId);
    const owner = topic && this.#relay.routes.findOwner(topic, place.partition, true);
    return owner !== undefined && checkPartition(this.#services, context, place) === undefined ? owner : HERE;
  }

  /**
   * Starts this broker's own part of a share request by calling `begin`. It also prepares a share session at each remote leader in
   * `owners`, and returns those sessions as `legs`. If the local handler has rejected the request, `legs` is undefined and nothing is
   * forwarded.
   */
  #beginOwn<Answer>(request: Request, context: RequestContext, owners: Iterable<number>, begin: () => Answer) {
    const before = this.#findSession(request);
    const turn = before?.turn;
    const own = begin();
    const session = before ?? this.#findSession(request);
    if (session === undefined || session.turn === turn) return { own, legs: undefined };
    const legs = this.#legs.getOrInsertComputed(session, () => new Map());
    for (const owner of owners) {
      if (owner === HERE) continue;
      const leg = legs.getOrInsertComputed(owner, () => new ShareLeg(randomUuid(this.#services.random)));
      leg.use(this.#relay.channels.getLane(context, owner));
    }
    return { own, legs };
  }

  #tryFetch(
    own: FetchHandler,
    request: fetching.ShareFetchRequest,
    context: RequestContext,
  ): Promise<fetching.ShareFetchResponse> | undefined {
    if (!this.#relay.routes.wasInUse) return undefined;
    const isOpening = request.shareSessionEpoch === OPENING_EPOCH;
    const session = this.#findSession(request);
    const here: Places = new Map(Array.from((!isOpening && session?.list()) || [], (place) => [streamKey(place), place]));
    const legs = (!isOpening && session && this.#legs.get(session)?.values()) || [];
    const wanted: Places = new Map([...here, ...[...legs].flatMap((leg) => [...leg.wanted])]);
    for (const { topicId, partition } of listNamed(request.topics)) wanted.set(streamKey({ topicId, partition }), { topicId, partition });
    for (const { topicId, partitions } of request.forgottenTopicsData) {
      for (const partition of partitions) wanted.delete(streamKey({ topicId, partition }));
    }
    // A request that opens a session and has acknowledgements is invalid. It is not split, because the local handler must see the
    // acknowledgements to reject it.
    const isMalformed = isOpening && listNamed(request.topics).some(({ batches }) => batches.length > 0);
    const parts = isMalformed ? undefined : this.#split(request, context, wanted.values());
    return parts && this.#fetch(own, request, context, parts, here);
  }

  async #fetch(
    handler: FetchHandler,
    request: fetching.ShareFetchRequest,
    context: RequestContext,
    parts: ReadonlyMap<number, SharePart>,
    here: Places,
  ): Promise<fetching.ShareFetchResponse> {
    const { quotas, clock } = this.#services;
    const room = quotas.getFetchRoom(context);
    const limitsOf = divideLimits(request, room, parts);
    const stopWaiting = new PlainSignal();
    const ownRequest = { ...request, ...describeChange(here, parts.get(HERE)!), ...limitsOf(HERE) };
    const { own, legs } = this.#beginOwn(request, context, parts.keys(), () => handler.handle(ownRequest, { ...context, stopWaiting }));
    if (legs === undefined) return (await own)!;
    const asks = [...legs].map(async ([owner, leg]) => {
      const answer = await this.#fetchAt(leg, parts.get(owner)!, { ...request, ...limitsOf(owner) }, context, stopWaiting);
      return answer ?? fetching.newShareFetchResponse();
    });
    const all = [Promise.resolve(own as Promise<fetching.ShareFetchResponse>), ...asks];
    for (const answer of all) answer.then((one) => hasNews(one) && stopWaiting.abort()).catch(() => undefined);
    const [response, ...others] = (await Promise.all(all)) as [fetching.ShareFetchResponse, ...fetching.ShareFetchResponse[]];
    const relayed = others.flatMap(({ responses }) => responses.flatMap(({ partitions }) => partitions));
    const bytes = relayed.reduce((sum, { records }) => sum + ((records as Uint8Array | null)?.length ?? 0), 0);
    if (bytes > 0) this.#relay.count("ShareFetch", "peer", bytes);
    response.throttleTimeMs = Math.max(response.throttleTimeMs, room.throttleMs, quotas.countFetched(context, bytes));
    if (!stopWaiting.aborted && relayed.some(({ errorCode }) => errorCode === NOT_LEADER)) await clock.sleep(FAILURE_PAUSE_MS);
    return join(response, others);
  }

  async #fetchAt(leg: ShareLeg, part: SharePart, request: fetching.ShareFetchRequest, context: RequestContext, stopWaiting: Signal) {
    leg.wanted = part.wanted;
    const acknowledged = part.named.filter(({ batches }) => batches.length > 0);
    const mayAsk = leg.isOpen || (request.shareSessionEpoch !== CLOSING_EPOCH && acknowledged.length === 0);
    if (part.wanted.size + acknowledged.length + leg.known.size === 0 && request.shareSessionEpoch !== CLOSING_EPOCH) return undefined;
    const change = describeChange(leg.known, part);
    if (mayAsk) leg.known = part.wanted;
    const endLegWait = (): void => leg.endWait();
    stopWaiting.addEventListener("abort", endLegWait);
    const answer = mayAsk
      ? await this.#relay.track(leg.ask(fetching.shareFetchApi, context.apiVersion, { ...request, ...change }))
      : undefined;
    stopWaiting.removeEventListener("abort", endLegWait);
    return answer ?? refuseFetch(part, acknowledged);
  }

  #tryAcknowledge(handler: AcknowledgeHandler, request: acknowledging.ShareAcknowledgeRequest, context: RequestContext) {
    const parts = this.#relay.routes.wasInUse ? this.#split(request, context, []) : undefined;
    if (parts === undefined) return undefined;
    const partOf = (owner: number) => ({ ...request, topics: toTopics(parts.get(owner)!.named) });
    const { own, legs = new Map<number, ShareLeg>() } = this.#beginOwn(request, context, parts.keys(), () =>
      handler.handle(partOf(HERE), context),
    );
    const asks = [...legs].map(async ([owner, leg]) => {
      const acknowledged = parts.get(owner)!.named.filter(({ batches }) => batches.length > 0);
      const mayAsk = leg.isOpen && (acknowledged.length > 0 || request.shareSessionEpoch === CLOSING_EPOCH);
      const answer = mayAsk
        ? await this.#relay.track(leg.ask(acknowledging.shareAcknowledgeApi, context.apiVersion, partOf(owner)))
        : undefined;
      return answer ?? refuseAcknowledgements(acknowledged);
    });
    return Promise.all([own, ...asks]).then(([response, ...others]) => join(response!, others as acknowledging.ShareAcknowledgeResponse[]));
  }
}

/**
 * Divides a ShareFetch's limits among the leaders that serve it. In `record_limit` mode, the leaders' record limits must not add up to more
 * than the client's. A client above its quota gets no records.
 */
function divideLimits(request: fetching.ShareFetchRequest, room: FetchRoom, parts: ReadonlyMap<number, SharePart>) {
  const active = [...parts].flatMap(([owner, { wanted }]) => (wanted.size > 0 ? owner : []));
  const turn = request.shareSessionEpoch + 1;
  return (owner: number) => {
    const index = active.indexOf(owner);
    const isLimited = request.shareAcquireMode === RECORD_LIMIT_MODE;
    const maxRecords = isLimited ? divide(request.maxRecords, active.length, index, turn) : request.maxRecords;
    // A ShareFetch that renews acquisition locks must have limits of 0. So it is forwarded with the client's limits unchanged.
    if (request.isRenewAck) return {};
    if (index < 0 || maxRecords <= 0 || room.throttleMs > 0) return { maxRecords: 0, maxWaitMs: 0 };
    return { maxRecords, maxBytes: Math.ceil(Math.min(request.maxBytes, room.maxBytes) / active.length) };
  };
}

/** Returns whether the response has records, failed acknowledgements, or a new leader. */
function hasNews({ responses }: fetching.ShareFetchResponse): boolean {
  return responses.some(({ partitions }) =>
    partitions.some(
      ({ acquiredRecords, acknowledgeErrorCode, errorCode, currentLeader }) =>
        acquiredRecords.length > 0 || acknowledgeErrorCode !== ErrorCodes.NONE || (errorCode === NOT_LEADER && currentLeader.leaderId >= 0),
    ),
  );
}

function refuseFetch({ wanted }: SharePart, acknowledged: readonly NamedPartition[]): fetching.ShareFetchResponse {
  const keys = new Set(acknowledged.map(streamKey));
  const places = new Map([...wanted, ...acknowledged.map((place) => [streamKey(place), place] as const)]);
  const responses = Array.from(places, ([key, { topicId, partition }]) => {
    const codes = { errorCode: NOT_LEADER, acknowledgeErrorCode: keys.has(key) ? NOT_LEADER : ErrorCodes.NONE };
    return {
      topicId,
      partitions: [fetching.newPartitionData({ partitionIndex: partition, ...codes, currentLeader: NO_HINT, records: NO_RECORDS })],
    };
  });
  return fetching.newShareFetchResponse({ responses });
}

function refuseAcknowledgements(acknowledged: readonly NamedPartition[]): acknowledging.ShareAcknowledgeResponse {
  const responses = acknowledged.map(({ topicId, partition }) => ({
    topicId,
    partitions: [acknowledging.newPartitionData({ partitionIndex: partition, errorCode: NOT_LEADER, currentLeader: NO_HINT })],
  }));
  return acknowledging.newShareAcknowledgeResponse({ responses });
}

function join<Answer extends Response>(own: Answer, others: readonly Answer[]): Answer {
  const all = [own, ...others];
  const topics = all.flatMap(({ responses }): readonly { topicId: string; partitions: readonly object[] }[] => responses);
  const responses = Array.from(
    Map.groupBy(topics, ({ topicId }) => topicId),
    ([topicId, same]) => ({ topicId, partitions: same.flatMap(({ partitions }) => partitions) }),
  );
  const endpoints = new Map(all.flatMap(({ nodeEndpoints }) => nodeEndpoints.map((endpoint) => [endpoint.nodeId, endpoint] as const)));
  return { ...own, responses, nodeEndpoints: [...endpoints.values()] };
}
