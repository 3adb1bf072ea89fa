/**
 * Serves, at the leader, the requests that a relay forwards. Each goes to the ordinary handler, with the client's principal,
 * groups and address. So ACLs, sequences, transactions and fencing are checked here. Only quotas are counted at the relay.
 */

import { PlainSignal } from "../../base/waits/plain-signal.ts";
import { whenDone } from "../../base/work/steps.ts";
import { DamagedBytes } from "../../metadata/byte-codec.ts";
import { fetchApi } from "../../protocol/messages/fetch.ts";
import { type ProduceRequest, type ProduceResponse, produceApi } from "../../protocol/messages/produce.ts";
import { Reader } from "../../protocol/reader.ts";
import { Writer } from "../../protocol/writer.ts";
import { resolveUser } from "../../security/authorizer.ts";
import type { LaneClient } from "../../zones/lanes/lane-messages.ts";
import type { ArrivedRequest, LaneHandler, LaneRelay } from "../../zones/lanes/owner-lane.ts";
import {
  type ApiHandler,
  beginAfter,
  type ConnectionView,
  type PipelinedHandler,
  type RequestContext,
  type SerialHandler,
} from "../handler.ts";
import { encodeResponse, isListing } from "../listings/encoded-response.ts";
import { readSplit } from "../listings/split-work.ts";
import { findProducedTopic } from "../served-log.ts";
import { decodeProduceHead, encodeProduceAnswer, joinProduce, refuseProduce, splitProduce } from "./forwarded-produce.ts";
import { PollServer, type PollServerParts } from "./poll-server.ts";
import { notForwarded, tooLate } from "./relay-troubles.ts";

export interface LaneServerParts extends PollServerParts {
  /** This broker's own request handlers. They never forward a request, so a request passes through at most one relay. */
  readonly produce: PipelinedHandler<ProduceRequest, ProduceResponse>;
  readonly others: ReadonlyMap<number, SerialHandler<unknown, unknown>>;
}

type Begun = ReturnType<LaneHandler["begin"]>;
type Relayed = NonNullable<RequestContext["relayed"]>;

const NO_ANSWER = new Uint8Array(0);

export class LaneServer implements LaneHandler {
  readonly #parts: LaneServerParts;
  readonly #connection: ConnectionView & { groups?: readonly string[] | undefined };
  readonly #clientId: string;
  readonly #polls: PollServer;
  #stopWaiting = new PlainSignal();

  constructor(parts: LaneServerParts, { principal, host, listenerName, clientId }: LaneClient, closed: AbortSignal, relay: LaneRelay) {
    this.#parts = parts;
    this.#clientId = clientId;
    const software = { clientSoftwareName: "unknown", clientSoftwareVersion: "unknown" };
    this.#connection = {
      id: -1,
      ...resolveUser(principal),
      host,
      listenerName,
      remoteAddress: host,
      ...software,
      closed,
      pauseReading: () => {},
    };
    this.#polls = new PollServer(parts, relay);
    closed.addEventListener("abort", () => {
      this.#polls.close();
      this.#stopWaiting.abort();
    });
  }

  endWait(): void {
    this.#polls.endWait();
    this.#stopWaiting.abort();
  }

  begin(request: ArrivedRequest, body: Uint8Array): Begun {
    const { apiKey, apiVersion, leftMs, groups } = request;
    if (groups !== undefined) this.#connection.groups = groups.length === 0 ? undefined : groups;
    if (apiKey === fetchApi.key) {
      return { admitted: undefined, answer: this.#polls.answer(body, leftMs, this.#makeContext(fetchApi.name, apiVersion, body)) };
    }
    if (leftMs < 0) throw tooLate();
    if (apiKey === produceApi.key) return this.#beginProduce(request, body);
    const handler = this.#parts.others.get(apiKey);
    if (handler === undefined) throw new DamagedBytes(`API key ${apiKey} is not relayed`);
    this.#stopWaiting = new PlainSignal();
    const context = { ...this.#makeContext(handler.api.name, apiVersion, body), stopWaiting: this.#stopWaiting };
    const { api } = handler;
    const { clock } = this.#parts.services;
    const message = readSplit(clock, context, new Reader(body), api.readRequest, api.readRequestInSteps);
    const answer = Promise.resolve(whenDone(message, (decoded) => handler.handle(decoded, context))).then((response) => {
      if (!isListing(response)) return encode(handler, response, apiVersion);
      return whenDone(encodeResponse(clock, api, response, context), (encoded): Uint8Array => encoded.toBytes());
    });
    // The next forwarded request must wait until this one is decoded. A relay sends ShareAcknowledge requests without waiting for
    // responses, and a small one must not overtake a large one that is still being decoded.
    return { admitted: message instanceof Promise ? message : undefined, answer };
  }

  #makeContext(apiName: string, apiVersion: number, body: Uint8Array, relayed: Relayed = { mayOvertake: false }): RequestContext {
    const client = { clientId: this.#clientId, connection: this.#connection };
    return { apiName, apiVersion, correlationId: 0, requestBytes: body.length, ...client, relayed };
  }

  #beginProduce({ apiVersion, head, leftMs, isFromParcel }: ArrivedRequest, body: Uint8Array): Begun {
    const { services } = this.#parts;
    const { mayOvertake, leaderEpochs } = decodeProduceHead(head);
    const request = { ...produceApi.readRequest(new Reader(body), apiVersion), timeoutMs: leftMs };
    const context = this.#makeContext(produceApi.name, apiVersion, body, { mayOvertake, isOnLane: !isFromParcel });
    const listLeads = (): number[] => {
      const { image } = services.metadata;
      const views = request.topicData.flatMap((data) => {
        const topic = findProducedTopic(image, data, apiVersion);
        return data.partitionData.map(({ index }) => topic && image.getPartition(topic.topicId, index));
      });
      return views.map((view, at) => (view?.leaderEpoch ?? -1) - leaderEpochs[at]!);
    };
    const begin = (): Begun => {
      const { admitted, answer } = this.#appendCurrent(request, listLeads(), context);
      return {
        admitted,
        answer: answer.then((response) => (response === undefined ? NO_ANSWER : encodeProduceAnswer(response, apiVersion))),
      };
    };
    // The forwarding broker may have learned of a new topic or a leader change before this broker. If its leader epoch for any partition is
    // higher, catch up with the metadata log first.
    const reading = listLeads().some((lead) => lead < 0) ? services.metadata.readOn() : undefined;
    if (reading === undefined) return begin();
    return beginAfter(reading, begin);
  }

  /**
   * Appends the batches of a forwarded Produce request. It rejects those for a partition whose leader epoch has advanced since the relay
   * received the request. Such a partition may have moved away and back, and accepted later batches of the client meanwhile. `leads` has,
   * for each partition, its current leader epoch minus the one that the relay knew.
   */
  #appendCurrent(
    request: ProduceRequest,
    leads: readonly number[],
    context: RequestContext,
  ): ReturnType<LaneServerParts["produce"]["begin"]> {
    const { produce, services } = this.#parts;
    if (leads.every((lead) => lead <= 0)) return produce.begin(request, context);
    if (request.acks === 0) throw notForwarded(services.config.nodeId);
    let next = 0;
    const { keys, parts } = splitProduce(request, () => leads[next++]! <= 0);
    const { admitted, answer } = produce.begin(parts.get(true) ?? { ...request, topicData: [] }, context);
    const refused = refuseProduce(parts.get(false)!);
    const join = (response: ProduceResponse | undefined) =>
      joinProduce(request, keys, new Map([[true, response!] as const, [false, refused]]));
    return { admitted, answer: answer.then(join) };
  }
}

function encode({ api }: ApiHandler, response: unknown, apiVersion: number): Uint8Array {
  const writer = new Writer();
  api.writeResponse(writer, response, apiVersion);
  const bytes = writer.toBytes();
  // The encoder may hold references to the records of a ShareFetch response. They can be released now, because `toBytes` has copied the
  // records, which were all in memory.
  for (const piece of writer.finish().pieces) if (!(piece instanceof Uint8Array)) piece.release();
  return bytes;
}
