/**
 * Forwards leader requests without records, such as ListOffsets, from a zone proxy (relay). Each leader gets its own partitions, and the
 * responses are joined.
 */
import type { ListOffsetsRequest } from "../../protocol/messages/list-offsets.ts";
import type { WriteTxnMarkersRequest, WriteTxnMarkersResponse } from "../../protocol/messages/write-txn-markers.ts";
import { Reader } from "../../protocol/reader.ts";
import { Writer } from "../../protocol/writer.ts";
import type { Relay } from "../../zones/relay.ts";
import { clampDeadline } from "../answers.ts";
import * as elsewhere from "../fencing/ask-elsewhere.ts";
import { type ApiHandler, factsOf, type RequestContext, type SerialHandler } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import { laneEnded } from "./relay-troubles.ts";

type Keep = (topicName: string, partition: number) => boolean;

interface Shape<Request, Response> {
  /** The request with only the partitions that are kept. */
  select(request: Request, keep: Keep): Request;
  join(answers: readonly Response[]): Response;
  /** As from a broker that is not the leader. */
  refuse(request: Request): Response;
}

/** Requests and answers name the same things differently. */
interface FieldNames {
  readonly name: string;
  readonly partitions: string;
  /** Absent: a partition is only its number. */
  readonly index?: string;
}

type Entry = Readonly<Record<string, unknown>>;
interface WithTopics {
  readonly topics: readonly object[];
}

function selectTopics<Parent extends WithTopics>(parent: Parent, names: FieldNames, keep: Keep): Parent {
  const topics = (parent.topics as Entry[]).flatMap((topic) => {
    const indexOf = (partition: Entry | number): number =>
      typeof partition === "number" ? partition : (partition[names.index!] as number);
    const kept = (topic[names.partitions] as (Entry | number)[]).filter((one) => keep(topic[names.name] as string, indexOf(one)));
    return kept.length === 0 ? [] : [{ ...topic, [names.partitions]: kept }];
  });
  return { ...parent, topics };
}

function joinTopics<Parent extends WithTopics>(parents: readonly Parent[], nameField: string): Parent {
  const all = parents.flatMap(({ topics }) => topics as Entry[]);
  const topics = [...Map.groupBy(all, (topic) => topic[nameField]).values()].map((same) => ({
    ...same[0],
    partitions: same.flatMap(({ partitions }) => partitions),
  }));
  return { ...parents[0]!, topics };
}

function ofTopics<Request extends WithTopics, Response extends WithTopics>(
  names: FieldNames,
  refuse: (request: Request) => Response,
): Shape<Request, Response> {
  return { select: (request, keep) => selectTopics(request, names, keep), join: (answers) => joinTopics(answers, names.name), refuse };
}

const MARKERS: Shape<WriteTxnMarkersRequest, WriteTxnMarkersResponse> = {
  select: ({ markers }, keep) => ({
    markers: markers.map((marker) => selectTopics(marker, { name: "name", partitions: "partitionIndexes" }, keep)),
  }),
  join: (answers) => ({
    markers: answers[0]!.markers.map((_, at) =>
      joinTopics(
        answers.map(({ markers }) => markers[at]!),
        "name",
      ),
    ),
  }),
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

/** `own`: as it is served, with its permissions and confirmations. The owner applies its own to what it is sent. */
export function forwardRequests<Request, Response>(
  { metadata }: Pick<ApiServices, "metadata">,
  relay: Relay,
  own: SerialHandler<Request, Response>,
): SerialHandler<Request, Response> {
  const shape: Shape<Request, Response> = SHAPES[own.api.name]!;
  const ask = async (owner: number, part: Request, context: RequestContext): Promise<Response> => {
    const { apiVersion } = context;
    const lane = relay.isDraining ? undefined : relay.channels.getLane(context, owner);
    const writer = new Writer();
    own.api.writeRequest(writer, part, apiVersion);
    const leftMs = clampDeadline((part as Partial<ListOffsetsRequest>).timeoutMs || USUAL_TIMEOUT_MS);
    const outcome = (await lane?.ask({ apiKey: own.api.key, apiVersion, leftMs, head: NO_HEAD, body: writer.toBytes() })) ?? "not-sent";
    if (outcome === "unknown") throw laneEnded(owner, lane?.endReason);
    return outcome === "not-sent" ? shape.refuse(part) : own.api.readResponse(new Reader(outcome), apiVersion);
  };
  const findOwner = (name: string, partition: number): number | undefined => {
    const topic = metadata.image.getTopic(name);
    return topic && relay.routes.findOwner(topic, partition, false);
  };
  return {
    ...factsOf(own),
    ...(own.noteArrival && { noteArrival: own.noteArrival.bind(own) }),
    handle(request, context) {
      const owners = new Set<number | undefined>();
      if (relay.routes.isInUse) shape.select(request, (name, partition) => !owners.add(findOwner(name, partition)));
      if (owners.values().every((owner) => owner === undefined)) return own.handle(request, context);
      const parts = [...owners].map((owner) => ({ owner, part: shape.select(request, (name, index) => findOwner(name, index) === owner) }));
      const answers = parts.map(({ owner, part }) =>
        owner === undefined ? own.handle(part, context) : relay.track(ask(owner, part, context)),
      );
      return Promise.all(answers).then((all) => shape.join(all as Response[]));
    },
  };
}
