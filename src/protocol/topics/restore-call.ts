/**
 * The requests of `weir restore --topic`, which sends a topic's batches from a backup to the leaders of a new topic.
 *
 * A request is the length of its JSON as uint32, that JSON, and the bytes of its pieces. In the JSON, a piece has their size in their
 * place.
 */
import { json, ownCall } from "../own-tags.ts";

export type RestoredSettings = Readonly<Record<string, string>>;

/** The data for the offsets [fromOffset, endOffset) of a partition. */
export interface RestorePiece {
  readonly partition: number;
  readonly fromOffset: number;
  readonly endOffset: number;
  readonly bytes: Uint8Array;
}

export type RestoreRequest =
  | { readonly verb: "describe"; readonly name: string }
  /** Creates the topic, unless it is being restored from that source. The settings are only checked. */
  | {
      readonly verb: "begin";
      readonly name: string;
      readonly source: string;
      readonly leaderEpoch: number;
      readonly partitionCount: number;
      readonly replicationFactor: number;
      readonly settings: RestoredSettings;
    }
  /** A piece has all batches that end among its offsets. It is not appended if the log ends below `fromOffset`. */
  | { readonly verb: "append"; readonly topicId: string; readonly pieces: readonly RestorePiece[] }
  /** A piece has the partition's log start, its end, and its checkpoint at that end. Success means that all of it is uploaded. */
  | { readonly verb: "checkpoint"; readonly topicId: string; readonly pieces: readonly RestorePiece[] }
  /** After the checkpoints of all partitions. */
  | { readonly verb: "finish"; readonly topicId: string; readonly endOffsets: readonly number[]; readonly settings: RestoredSettings };

export interface RestoreAnswer {
  /** Missing: there is no such topic. */
  readonly topicId?: string;
  /** Missing: the topic is not being restored. */
  readonly source?: string;
  /** For "begin", the retention that the settings have in this cluster. -1 means no limit. */
  readonly retention?: { readonly ms: number; readonly bytes: number };
  /** For "append": the log's end, for each piece. */
  readonly endOffsets?: readonly number[];
}

const LENGTH_BYTES = 4;
const MAX_SOURCE_LENGTH = 500;
/** The maximum leader epoch of a restored topic. It leaves room for the epochs of later leaders. */
const MAX_LEADER_EPOCH = 2 ** 31 - 2 ** 20;

function encode(request: RestoreRequest): Uint8Array {
  const pieces = "pieces" in request ? request.pieces : [];
  const head = Buffer.from(JSON.stringify({ ...request, pieces: pieces.map((piece) => ({ ...piece, bytes: piece.bytes.length })) }));
  const length = Buffer.alloc(LENGTH_BYTES);
  length.writeUInt32BE(head.length);
  return Buffer.concat([length, head, ...pieces.map(({ bytes }) => bytes)]);
}

const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0;
const isText = (value: unknown): value is string => typeof value === "string";
const isSettings = (value: unknown): boolean => typeof value === "object" && value !== null && Object.values(value).every(isText);

function isValid(request: RestoreRequest): boolean {
  switch (request.verb) {
    case "describe":
      return isText(request.name);
    case "begin": {
      const { name, source, leaderEpoch, partitionCount, replicationFactor, settings } = request;
      const hasCounts = [leaderEpoch, partitionCount, replicationFactor].every((count) => isCount(count) && count > 0);
      const isBounded = leaderEpoch <= MAX_LEADER_EPOCH && replicationFactor < 2 ** 15;
      return isText(name) && isText(source) && source.length <= MAX_SOURCE_LENGTH && hasCounts && isBounded && isSettings(settings);
    }
    case "append":
    case "checkpoint":
      return (
        isText(request.topicId) &&
        request.pieces.every(({ partition, fromOffset, endOffset }) => [partition, fromOffset, endOffset - fromOffset].every(isCount))
      );
    case "finish":
      return isText(request.topicId) && request.endOffsets.every(isCount) && isSettings(request.settings);
    default:
      return false;
  }
}

function decode(data: Uint8Array): RestoreRequest | undefined {
  try {
    const all = Buffer.from(data.buffer, data.byteOffset, data.length);
    let at = LENGTH_BYTES + all.readUInt32BE();
    const fields = JSON.parse(all.toString("utf8", LENGTH_BYTES, at)) as { pieces: { bytes: number }[] };
    if (!fields.pieces.every(({ bytes }) => isCount(bytes))) return undefined;
    const pieces = fields.pieces.map((piece) => {
      at += piece.bytes;
      return { ...piece, bytes: data.subarray(at - piece.bytes, at) };
    });
    const request = { ...fields, pieces } as unknown as RestoreRequest;
    return at === data.length && isValid(request) ? request : undefined;
  } catch {
    return undefined;
  }
}

export const RESTORE_CALL = ownCall<RestoreRequest, RestoreAnswer>(10_210, { encode, decode }, json());
