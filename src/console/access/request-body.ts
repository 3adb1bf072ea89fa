/** Reads the body of an HTTP request, with limits on size and time. */
import type { Clock } from "../../base/clock.ts";
import type { Config } from "../../config/config.ts";
import { ApiProblem } from "../api/problems.ts";
import { GrowingBytes } from "./growing-bytes.ts";

/** The time that any request body may take. It gets one more second for each BYTES_PER_SECOND that have arrived. */
const GRACE_MS = 10_000;
const BYTES_PER_SECOND = 64 * 1024;
export const READS_PER_ITERATION = 256;

/** Returns the maximum size of a body with records. In JSON they may be base64. */
export const getRecordsBodyBytes = ({ sizeLimits }: Config): number => Math.ceil((sizeLimits.largestBatchBytes * 4) / 3) + 1024 ** 2;

export interface BodyBounds {
  readonly clock: Clock;
  readonly maxBytes: number;
  /** Is called before `bytes` more bytes are kept in memory. It may throw. */
  charge(bytes: number): void;
}

/** Rejects with an ApiProblem. */
export async function readBody({ body, headers }: Request, { clock, maxBytes, charge }: BodyBounds): Promise<Uint8Array | null> {
  if (body === null) return null;
  let charged = 0;
  const admit = (bytes: number): void => {
    if (bytes > maxBytes) throw new ApiProblem(413, "body-too-large", `the request body may have at most ${maxBytes} bytes`);
    if (bytes > charged) charge(bytes - charged);
    charged = Math.max(charged, bytes);
  };
  // The declared length is charged at once, so that large bodies do not each get a part of the memory and all fail.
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
      // While no read is pending, the runtime joins the chunks that arrive. Otherwise it delivers a million tiny ones in one event-loop
      // iteration.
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
