/** Reads the body of an HTTP request, with limits on size and time. */
import type { Clock } from "../../base/clock.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import { ApiProblem } from "../api/problems.ts";
import { GrowingBytes } from "./growing-bytes.ts";
import { MemoryFull, type RequestMemory } from "./http-memory.ts";

/** The time that a request body may take to arrive. The limit grows by one second for each BYTES_PER_SECOND bytes that have arrived. */
const GRACE_MS = 10_000;
const BYTES_PER_SECOND = 64 * 1024;
const SMALL_BYTES = 16 * 1024;
export const READS_PER_ITERATION = 256;

/** The copies of a body on its way to a Kafka handler: its text, its values, the batch, and the request at both ends of the pipe. */
const BODY_COPIES = 5;
/** The memory of the JavaScript objects for one JSON object of a body, such as a record and its delivery report. */
const OBJECT_BYTES = 600;
const MAX_COUNTED_OBJECTS = 100_000;
const OBJECT_START = 0x7b;

/** Estimates the memory that the work on a body takes. Each of its JSON objects may repeat `sharedBytes`. */
export const estimateWork = (bodyBytes: number, objects: number, sharedBytes: number): number =>
  BODY_COPIES * bodyBytes + objects * (OBJECT_BYTES + sharedBytes);

/** It also counts braces in strings, which only makes the estimate higher. */
function countObjects(body: Buffer): number {
  let count = 0;
  for (let at = body.indexOf(OBJECT_START); at >= 0 && count < MAX_COUNTED_OBJECTS; at = body.indexOf(OBJECT_START, at + 1)) count++;
  return count;
}

/** Returns the size of the query and of Weir's headers, from which each record of a body may get a key and headers. */
function measureShared({ url, headers }: Request): number {
  let bytes = url.includes("?") ? url.length - url.indexOf("?") : 0;
  for (const [name, value] of headers) if (name.startsWith("weir-")) bytes += name.length + value.length;
  return bytes;
}

export interface BodyBounds {
  readonly clock: Clock;
  readonly maxBytes: number;
  /** Is charged with the body and the work on it. It is undefined for the small bodies of logins, so that strangers take nobody's memory. */
  readonly memory: RequestMemory | undefined;
}

/** Reads the whole body. Rejects with an ApiProblem if the body is too large, too slow or incomplete, or with MemoryFull. */
export async function readBody(request: Request, bounds: BodyBounds): Promise<Uint8Array | null> {
  const { headers } = request;
  const lengthBytes = headers.has("transfer-encoding") ? 0 : Number(headers.get("content-length"));
  const isSmall = lengthBytes > 0 && lengthBytes <= Math.min(SMALL_BYTES, bounds.maxBytes);
  const whole = await (isSmall ? readAtOnce(request, lengthBytes, bounds) : readInChunks(request, bounds));
  if (whole !== null) await bounds.memory?.reserve("body", estimateWork(whole.length, countObjects(whole), measureShared(request)));
  return whole;
}

const tooSlow = (): ApiProblem =>
  new ApiProblem(408, "body-too-slow", `the request body arrived at less than ${BYTES_PER_SECOND} bytes per second`);
const incomplete = (): ApiProblem => new ApiProblem(400, "body-incomplete", "the connection closed before the request body was complete");

/** A stream would cost more than all other work on a small body. */
async function readAtOnce(request: Request, lengthBytes: number, { clock, memory }: BodyBounds): Promise<Buffer> {
  memory?.addBody(lengthBytes);
  const bytes = await withDeadline(clock, GRACE_MS, request.arrayBuffer().catch(incomplete), tooSlow);
  if (bytes instanceof ApiProblem) throw bytes;
  return Buffer.from(bytes);
}

async function readInChunks({ body, headers }: Request, { clock, maxBytes, memory }: BodyBounds): Promise<Buffer | null> {
  if (body === null) return null;
  let charged = 0;
  const admit = (bytes: number): void => {
    if (bytes > maxBytes) {
      const remedy = maxBytes === memory?.shared.largestTextBytes ? "send less at once, or raise request.memory.bytes" : undefined;
      throw new ApiProblem(413, "body-too-large", `the request body may have at most ${maxBytes} bytes`, { remedy });
    }
    if (bytes > charged) memory?.addBody(bytes - charged);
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
    throw error instanceof ApiProblem || error instanceof MemoryFull ? error : incomplete();
  } finally {
    timer.cancel();
  }
  if (isLate) throw tooSlow();
  return bytes.take();
}
