/**
 * The requests of `weir restore --topic`, which sends a topic's batches from a backup to the leaders of a new topic.
 *
 * A request is encoded as a uint32 length, a JSON header of that length, and then the bytes of its pieces. In the JSON, the field `bytes`
 * of each piece has its size instead of its data.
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
  /** Ends the pause of retention that the restore of a whole cluster has begun. */
  | { readonly verb: "apply-retention" }
  | { readonly verb: "describe"; readonly name: string }
  /** Creates the topic, unless an unfinished restore from the same `source` has already done so. The settings are only validated here. */
  | {
      readonly verb: "begin";
      readonly name: string;
      readonly source: string;
      readonly leaderEpoch: number;
      readonly partitionCount: number;
      readonly replicationFactor: number;
      readonly settings: RestoredSettings;
    }
  /**
   * Appends batches to the partitions of the topic that is being restored. Each piece has all batches of one partition that end within its
   * offset range. A piece is not appended if the partition's log end offset is below the piece's `fromOffset`.
   */
  | { readonly verb: "append"; readonly topicId: string; readonly pieces: readonly RestorePiece[] }
  /**
   * Completes the restore of some partitions. Each entry of `pieces` has a partition's log start offset and end offset, and its producer
   * state and leader epochs as of that end offset. Success means that the whole partition is uploaded.
   */
  | { readonly verb: "checkpoint"; readonly topicId: string; readonly pieces: readonly RestorePiece[] }
  /** Ends the restore and applies the settings. It is sent after the "checkpoint" requests of all partitions. */
  | { readonly verb: "finish"; readonly topicId: string; readonly endOffsets: readonly number[]; readonly settings: RestoredSettings };

export interface RestoreAnswer {
  /** The topic's id. It is missing if there is no such topic. */
  readonly topicId?: string;
  /** The backup point and topic that the restore reads. It is missing if the topic is not being restored. */
  readonly source?: string;
  /**
   * The retention that the restored topic will have on this cluster, given its settings. -1 means no limit. It is sent in the response to
   * "begin".
   */
  readonly retention?: { readonly ms: number; readonly bytes: number };
  /** In the response to "append", this has the log end offset of each piece's partition. */
  readonly endOffsets?: readonly number[];
  /** In the response to "apply-retention", this is the number of topics whose retention was paused. */
  readonly topics?: number;
}

const LENGTH_BYTES = 4;
/** The longest JSON header. It is enough for the end offsets of 100,000 partitions. */
const MAX_HEADER_BYTES = 4 * 1024 * 1024;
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
    case "apply-retention":
      return true;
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
    if (at > MAX_HEADER_BYTES) return undefined;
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
