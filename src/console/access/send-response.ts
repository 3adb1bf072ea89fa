/**
 * Keeps a response charged to its request's memory until the connection has taken it. The runtime would accept a body of any size at once,
 * and keep it for a client that does not read. So a large body is handed over in pieces.
 */
import type { TimerHandle } from "../../base/clock.ts";
import { IDLE_MS } from "../http-listener.ts";
import { FREE_BYTES, type RequestMemory } from "./http-memory.ts";

const PIECE_BYTES = 64 * 1024;
/** While others need its memory, a response is broken off if its client has taken nothing for this long. */
const STALL_MS = 3000;

/** Returns the next bytes of a body, or undefined at its end. */
type ReadChunk = () => Promise<Uint8Array | undefined> | Uint8Array | undefined;

/** Whether the body is made while it is sent, as that of an export is. Such a response also tells proxies not to buffer it. */
const isLive = ({ headers }: Response): boolean =>
  headers.get("x-accel-buffering") === "no" || headers.get("content-type")?.startsWith("text/event-stream") === true;

/**
 * Returns the response that the listener sends in place of `response`, and closes `memory` when it is sent. Rejects with MemoryFull if a
 * large response to a read has no room. The response to a change is always sent, because it has the outcome.
 */
export async function sendResponse({ method, signal }: Request, response: Response, memory: RequestMemory): Promise<Response> {
  const isRead = method === "GET" || method === "HEAD";
  // The response to a change is taken whole, which costs far less than a stream.
  const whole = isRead || isLive(response) ? undefined : await response.bytes();
  if (whole !== undefined && whole.length <= FREE_BYTES) {
    memory.close();
    return new Response(whole.length === 0 ? null : whole, response);
  }
  const reader = (whole === undefined ? response : new Response(whole)).body?.getReader();
  const read = async (): Promise<Uint8Array | undefined> => (await reader?.read())?.value;
  const cancel = (): void => void reader?.cancel().catch(() => {});
  if (reader === undefined || (isLive(response) && method === "HEAD")) {
    cancel();
    memory.close();
    return new Response(null, response);
  }
  if (isLive(response)) {
    const readLive = async (): Promise<Uint8Array | undefined> => {
      const chunk = await read();
      memory.holdResponse(chunk?.length ?? 0);
      return chunk;
    };
    return new Response(inPieces(readLive, cancel, memory, signal), response);
  }
  const chunks: Uint8Array[] = [];
  let sizeBytes = 0;
  memory.releaseBody();
  for (let chunk = await read(); chunk !== undefined; chunk = await read()) {
    chunks.push(chunk);
    sizeBytes += chunk.length;
    memory.holdResponse(sizeBytes);
    if (isRead) memory.expectRoomForResponse();
  }
  if (sizeBytes > FREE_BYTES && method !== "HEAD") {
    const forget = (): void => void chunks.splice(0);
    return new Response(
      inPieces(() => chunks.shift(), forget, memory, signal),
      response,
    );
  }
  memory.close();
  return new Response(chunks.length === 1 ? chunks[0] : Buffer.concat(chunks), response);
}

function inPieces(read: ReadChunk, cancel: () => void, memory: RequestMemory, gone: AbortSignal): ReadableStream<Uint8Array> {
  const { shared } = memory;
  let output: ReadableStreamDefaultController<Uint8Array>;
  let rest: Uint8Array | undefined;
  let isOver = false;
  /** Since when the connection has asked for nothing. It is undefined while the connection waits for the source. */
  let stalledSinceMs: number | undefined = shared.clock.monotonicMs();
  let timer: TimerHandle | undefined;
  const end = (finish?: () => void): void => {
    if (isOver) return;
    isOver = true;
    rest = undefined;
    timer?.cancel();
    gone.removeEventListener("abort", close);
    cancel();
    memory.close();
    finish?.();
  };
  const close = (): void => end(() => output.close());
  const breakOff = (): void => end(() => output.error());
  const watch = (): void => {
    const stalledMs = stalledSinceMs === undefined ? 0 : shared.clock.monotonicMs() - stalledSinceMs;
    if (stalledMs > IDLE_MS || (stalledMs >= STALL_MS && memory.isInTheWay && shared.isWanted(STALL_MS))) breakOff();
    else timer = shared.clock.schedule(STALL_MS / 3, watch);
  };
  return new ReadableStream<Uint8Array>(
    {
      start(controller) {
        output = controller;
        if (gone.aborted) return close();
        gone.addEventListener("abort", close);
        watch();
      },
      async pull() {
        stalledSinceMs = undefined;
        try {
          const chunk = rest ?? (await read());
          if (isOver || chunk === undefined) return close();
          rest = chunk.length > PIECE_BYTES ? chunk.subarray(PIECE_BYTES) : undefined;
          stalledSinceMs = shared.clock.monotonicMs();
          output.enqueue(chunk.subarray(0, PIECE_BYTES));
        } catch {
          // The source has logged its failure, or has written it into the body.
          breakOff();
        }
      },
      cancel: () => end(),
    },
    { highWaterMark: 0 },
  );
}
