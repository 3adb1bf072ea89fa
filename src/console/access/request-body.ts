/** Reads the body of an HTTP request, with limits on size and time. */
import type { Clock } from "../../base/clock.ts";
import type { Config } from "../../config/config.ts";
import { ApiProblem } from "../api/problems.ts";
import { GrowingBytes } from "./growing-bytes.ts";

/** The time that a request body may take to arrive. The limit grows by one second for each BYTES_PER_SECOND bytes that have arrived. */
const GRACE_MS = 10_000;
const BYTES_PER_SECOND = 64 * 1024;
export const READS_PER_ITERATION = 256;

/** Returns the maximum size of a request body with records. It allows for base64 in JSON, which makes the records a third larger. */
export const getRecordsBodyBytes = ({ sizeLimits }: Config): number => Math.ceil((sizeLimits.largestBatchBytes * 4) / 3) + 1024 ** 2;

export interface BodyBounds {
  readonly clock: Clock;
  readonly maxBytes: number;
  /** Is called before `bytes` more bytes are kept in memory. It may throw. */
  charge(bytes: number): void;
}

/** Reads the whole body. Rejects with an ApiProblem if the body is too large, too slow or incomplete. */
export async function readBody({ body, headers }: Request, { clock, maxBytes, charge }: BodyBounds): Promise<Uint8Array | null> {
  if (body === null) return null;
  let charged = 0;
  const admit = (bytes: number): void => {
    if (bytes > maxBytes) throw new ApiProblem(413, "body-too-large", `the request body may have at most ${maxBytes} bytes`);
    if (bytes > charged) charge(bytes - charged);
    charged = Math.max(charged, bytes);
  };
  // The whole Content-Length counts against the memory limit at once. Otherwise several large bodies could each get a part of the memory,
  // and all fail.
  admit(Number(headers.get("content-length")) || 0);

  const reader = body.getReader();
  const stop = (): void => void reader.cancel().catch(() => {});
  const bytes = new GrowingBytes(charged);
  let reads = 0;
  const startedMs = clock.monotonicMs();
  let size = 0;
  let isLate = false;
  const watch = (): void => {
    const leftMs = startedMs + GRACE_MS + (1000 * size) / BYTES_PER_SECOND - clock.monotonicMs();
    isLate = leftMs <= 0;
    if (isLate) stop();
    else timer = clock.schedule(Math.ceil(leftMs), watch);
  };
  let timer = clock.schedule(GRACE_MS, watch);
  try {
    for (let read = await reader.read(); !read.done; read = await reader.read()) {
      size += read.value.length;
      admit(size);
      bytes.add(read.value);
      // Yields to the event loop now and then. While no read is pending, the runtime joins the chunks that arrive. Without the pause, it
      // could deliver a million tiny chunks in one event-loop iteration.
      if (++reads % READS_PER_ITERATION === 0) await new Promise<void>((resolve) => clock.defer(resolve));
    }
  } catch (error) {
    stop();
    throw error instanceof ApiProblem
      ? error
      : new ApiProblem(400, "body-incomplete", "the connection closed before the request body was complete");
  } finally {
    timer.cancel();
  }
  if (isLate) throw new ApiProblem(408, "body-too-slow", `the request body arrived at less than ${BYTES_PER_SECOND} bytes per second`);
  return bytes.take();
}
