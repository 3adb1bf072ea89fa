/**
 * At a relay, forwards the requests that carry no records but must reach a partition's leader, such as ListOffsets. Each
 * leader gets a request with its own partitions, and the responses are joined into one.
 */

import { type Steps, visitInSteps, whenDone } from "../../base/work/steps.ts";
import { writeInSteps } from "../../protocol/lists/write-lists.ts";
import type { ListOffsetsRequest } from "../../protocol/messages/list-offsets.ts";
import type { WriteTxnMarkersRequest, WriteTxnMarkersResponse } from "../../protocol/messages/write-txn-markers.ts";
import { Reader } from "../../protocol/reader.ts";
import { Writer } from "../../protocol/writer.ts";
import type { Relay } from "../../zones/relay.ts";
import { clampDeadline } from "../answers.ts";
import * as elsewhere from "../fencing/ask-elsewhere.ts";
import { type ApiHandler, factsOf, type RequestContext, type SerialHandler } from "../handler.ts";
import { toPlainResponse } from "../listings/encoded-response.ts";
import { readSplit, runSplit } from "../listings/split-work.ts";
import type { ApiServices } from "../services.ts";

type Keep = (topicName: string, partition: number) => boolean;

interface Shape<Request, Response> {
  /** Returns a copy of the request with only the partitions for which `keep` returns true. */
  select(request: Request, keep: Keep): Steps<Request>;
  join(answers: readonly Response[]): Steps<Response>;
  /** Builds a response that rejects the request as a broker would that does not lead its partitions. */
  refuse(request: Request): object;
}

/** The names of the fields that hold a topic's name, its partitions and a partition's number. They differ between APIs. */
interface FieldNames {
  readonly name: string;
  readonly partitions: string;
  /** The field that holds a partition's number. It is absent if the partitions are plain numbers. */
  readonly index?: string;
}

type Entry = Readonly<Record<string, unknown>>;
interface WithTopics {
  readonly topics: readonly object[];
}

function* selectTopics<Parent extends WithTopics>(parent: Parent, names: FieldNames, keep: Keep): Steps<Parent> {
  const topics: Entry[] = [];
  yield* visitInSteps(parent.topics as Entry[], (topic) => {
    const indexOf = (partition: Entry | number): number =>
      typeof partition === "number" ? partition : (partition[names.index!] as number);
    const kept = (topic[names.partitions] as (Entry | number)[]).filter((one) => keep(topic[names.name] as string, indexOf(one)));
    if (kept.length > 0) topics.push({ ...topic, [names.partitions]: kept });
  });
  return { ...parent, topics };
}

function* joinTopics<Parent extends WithTopics>(parents: readonly Parent[], nameField: string): Steps<Parent> {
  const byName = new Map<unknown, { readonly partitions: unknown[] }>();
  for (const { topics } of parents) {
    yield* visitInSteps(topics as Entry[], (topic) => {
      const joined = byName.getOrInsertComputed(topic[nameField], () => ({ ...topic, partitions: [] }));
      for (const partition of topic.partitions as unknown[]) joined.partitions.push(partition);
    });
  }
  return { ...parents[0]!, topics: [...byName.values()] };
}

function ofTopics<Request extends WithTopics, Response extends WithTopics>(
  names: FieldNames,
  refuse: (request: Request) => object,
): Shape<Request, Response> {
  return { select: (request, keep) => selectTopics(request, names, keep), join: (answers) => joinTopics(answers, names.name), refuse };
}

const MARKERS: Shape<WriteTxnMarkersRequest, WriteTxnMarkersResponse> = {
  *select(request, keep) {
    const markers: WriteTxnMarkersRequest["markers"] = [];
    for (const marker of request.markers) markers.push(yield* selectTopics(marker, { name: "name", partitions: "partitionIndexes" }, keep));
    return { markers };
  },
  *join(answers) {
    const markers: WriteTxnMarkersResponse["markers"] = [];
    for (const at of answers[0]!.markers.keys()) {
      const same = answers.map((answer) => answer.markers[at]!);
      markers.push(yield* joinTopics(same, "name"));
    }
    return { markers };
  },
  refuse: elsewhere.writeTxnMarkers,
};

// biome-ignore lint/suspicious/noExplicitAny: the table holds shapes of every message type; each is checked where it is made.
const SHAPES: Readonly<Record<string, Shape<any, any>>> = {
  ListOffsets: ofTopics({ name: "name", partitions: "partitions", index: "partitionIndex" }, elsewhere.listOffsets),
  OffsetForLeaderEpoch: ofTopics({ name: "topic", partitions: "partitions", index: "partition" }, elsewhere.offsetForLeaderEpoch),
  DeleteRecords: ofTopics({ name: "name", partitions: "partitions", index: "partitionIndex" }, elsewhere.deleteRecords),
  DescribeProducers: ofTopics({ name: "name", partitions: "partitionIndexes" }, elsewhere.describeProducers),
  WriteTxnMarkers: MARKERS,
};

const USUAL_TIMEOUT_MS = 30_000;
const NO_HEAD = new Uint8Array(0);

export function isForwarded(handler: ApiHandler): handler is SerialHandler<unknown, unknown> {
  return Object.hasOwn(SHAPES, handler.api.name);
}

/**
 * Wraps a handler so that partitions of remote leaders are forwarded to them. `own` is the local handler, including its ACL and fencing
 * checks. A leader applies its own checks to the forwarded part.
 */
export function forwardRequests<Request, Response>(
  { clock, metadata }: Pick<ApiServices, "clock" | "metadata">,
  relay: Relay,
  own: SerialHandler<Request, Response>,
): SerialHandler<Request, Response> {
  const shape: Shape<Request, Response> = SHAPES[own.api.name]!;
  const ask = async (owner: number, part: Request, context: RequestContext): Promise<unknown> => {
    const { apiVersion } = context;
    const body = await runSplit(clock, context, writeInSteps(new Writer(), own.api.writeRequest, part, apiVersion));
    const lane = relay.isDraining ? undefined : relay.channels.getLane(context, owner);
    const leftMs = clampDeadline((part as Partial<ListOffsetsRequest>).timeoutMs || USUAL_TIMEOUT_MS);
    const outcome = (await lane?.ask({ apiKey: own.api.key, apiVersion, leftMs, head: NO_HEAD, body })) ?? "not-sent";
    // An unknown outcome needs no error of its own, because each of these requests can be repeated without harm.
    if (typeof outcome === "string") return shape.refuse(part);
    return readSplit(clock, context, new Reader(outcome), own.api.readResponse, own.api.readResponseInSteps);
  };
  const findOwner = (name: string, partition: number): number | undefined => {
    const topic = metadata.image.getTopic(name);
    return topic && relay.routes.findOwner(topic, partition, false);
  };
  return {
    ...factsOf(own),
    ...(own.noteArrival && { noteArrival: own.noteArrival.bind(own) }),
    handle(request, context) {
      if (!relay.routes.isInUse) return own.handle(request, context);
      return whenDone(runSplit(clock, context, splitByOwner(shape, request, findOwner)), (parts) => {
        if (parts === undefined) return own.handle(request, context);
        const answers = Array.from(parts, async ([owner, part]) => {
          const answer = await (owner === undefined ? own.handle(part, context) : relay.track(ask(owner, part, context)));
          return toPlainResponse(clock, own.api, answer, context);
        });
        return Promise.all(answers).then((all) => runSplit(clock, context, shape.join(all)));
      });
    },
  };
}

/** Splits a request by leader. The key `undefined` stands for this broker. Returns undefined if nothing is forwarded. */
function* splitByOwner<Request>(
  { select }: Pick<Shape<Request, unknown>, "select">,
  request: Request,
  findOwner: (name: string, partition: number) => number | undefined,
): Steps<Map<number | undefined, Request> | undefined> {
  // Each partition's leader is looked up only once, and remembered in `found`. The split takes several event-loop iterations, and a
  // partition that moves meanwhile must still end up in exactly one part.
  const found: (number | undefined)[] = [];
  const owners = new Set<number | undefined>();
  yield* select(request, (name, partition) => {
    found.push(findOwner(name, partition));
    owners.add(found.at(-1));
    return false;
  });
  if (owners.values().every((owner) => owner === undefined)) return undefined;
  const parts = new Map<number | undefined, Request>();
  for (const owner of owners) {
    let next = 0;
    parts.set(owner, yield* select(request, () => found[next++] === owner));
  }
  return parts;
}
