/**
 * Loads a partition of a coordinator's internal topic. It reads the log once, from its start to the end offset that it had when the load
 * began. A read that ends early is retried, and never mistaken for the end of the log. Records that cannot be read are not
 * treated as absent. The load reports the problem, and waits until they can be read.
 */
import { longestPauseMs } from "../base/backoff.ts";
import type { Clock } from "../base/clock.ts";
import { Trouble } from "../base/trouble.ts";
import { readStoredBatch } from "../partition/batch/batch-layout.ts";
import { viewOf } from "../protocol/big-endian.ts";
import { DecodeError } from "../protocol/codec-error.ts";
import { inStretches } from "./in-stretches.ts";
import type { ShardLog } from "./shard-log.ts";

/**
 * While a coordinator loads its log, consecutive small record batches are collected up to about this many bytes, and passed to `replay` in
 * one call. The fixed cost of a call is as high as the cost of replaying one small batch.
 */
const PIECE_BYTES = 16 * 1024;
/**
 * The backoff for retrying a read of the coordinator's log. A read that returned nothing is retried after `firstPauseMs`. The pause grows
 * with each read that fails, because a quick retry does not help if the records are damaged.
 */
const RETRIES = { firstPauseMs: 100, maxPauseMs: 5000 } as const;

export interface LoadProblem {
  /** True if the records are not in Kafka's format. False if the read itself failed, or returned nothing. */
  readonly isMalformed: boolean;
  readonly message: string;
  readonly offset: number;
  readonly endOffset: number;
}

export interface LoadOptions {
  readonly log: ShardLog;
  readonly clock: Clock;
  readonly bufferBytes: number;
  /** Receives whole batches. The records below `fromOffset` have already been replayed. It may throw a DecodeError. */
  replay(bytes: Uint8Array, fromOffset: number): void;
  onProblem(problem: LoadProblem): void;
  isClosed(): boolean;
}

export interface RangeOptions extends Omit<LoadOptions, "replay"> {
  readonly fromOffset: number;
  readonly endOffset: number;
  /** Receives all batches of one read. The records below `fromOffset` have already been processed. It may throw a DecodeError. */
  take(bytes: Uint8Array, fromOffset: number): Promise<void>;
}

/** Replays the whole log, and returns its end offset. It returns early if `isClosed` returns true. */
export function loadToEnd(options: LoadOptions): Promise<number> {
  const { log, clock, replay, isClosed } = options;
  const take = (bytes: Uint8Array, fromOffset: number): Promise<void> => {
    const replayOne = ({ start, end, nextOffset }: Piece): void => {
      replay(bytes.subarray(start, end), fromOffset);
      log.sizes.note(nextOffset, end - start);
    };
    return inStretches(clock, listPieces(bytes), replayOne, isClosed);
  };
  return readRange({ ...options, fromOffset: log.log.logStartOffset, endOffset: log.log.logEndOffset, take });
}

/**
 * Passes the batches from `fromOffset` to `endOffset` to `take`, and retries failed reads. Returns the offset after the last record that
 * was read. It returns early if `isClosed` returns true.
 */
export async function readRange({
  log,
  clock,
  bufferBytes,
  fromOffset,
  endOffset,
  take,
  onProblem,
  isClosed,
}: RangeOptions): Promise<number> {
  let at = fromOffset;
  let failures = 0;
  const report = (message: string, error?: Trouble | DecodeError): void => {
    const offset = Math.max(at, log.log.logStartOffset);
    log.log.loadTrouble = error instanceof Trouble ? undefined : unloadable(message);
    log.log.noteFailedRead(offset);
    onProblem({ isMalformed: error instanceof DecodeError, message, offset: at, endOffset });
  };
  while (at < endOffset && !isClosed()) {
    try {
      const { bytes, nextOffset } = await log.read(Math.max(at, log.log.logStartOffset), bufferBytes);
      if (bytes.length > 0) {
        await take(bytes, at);
        at = nextOffset;
        failures = 0;
        log.log.loadTrouble = undefined;
        continue;
      }
      report("the log ends early; the read is retried");
    } catch (error) {
      if (isClosed()) return endOffset;
      if (!(error instanceof Trouble || error instanceof DecodeError)) throw error;
      failures++;
      report(error.message, error);
    }
    await clock.sleep(longestPauseMs(RETRIES, Math.max(1, failures)));
  }
  return Math.max(at, endOffset);
}

function unloadable(detail: string): Trouble {
  return new Trouble({
    code: "log-not-loaded",
    message: `its coordinator cannot load it: ${detail}`,
    retryable: true,
    remedy:
      "Its groups, transactions or schemas are not served meanwhile. If this lasts, report a bug with the file of `weir cluster report`.",
  });
}

interface Piece {
  readonly start: number;
  readonly end: number;
  readonly nextOffset: number;
}

function* listPieces(bytes: Uint8Array): Generator<Piece> {
  const view = viewOf(bytes);
  for (let start = 0, at = 0; at < bytes.length;) {
    const { end, lastOffset } = readStoredBatch(view, at);
    at = end;
    if (end - start < PIECE_BYTES && end < bytes.length) continue;
    yield { start, end, nextOffset: lastOffset + 1 };
    start = end;
  }
}
