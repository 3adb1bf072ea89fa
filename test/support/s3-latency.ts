/** How long S3 takes for a request, for stand-ins: a log-normal delay, and the bytes at the speed of one connection. */
import { SeededRandom } from "../unit/support/seeded-random.ts";
import type { SeenRequest } from "./fake-s3.ts";

export interface LatencyModel {
  readonly putMs: { readonly p50: number; readonly p99: number };
  readonly otherMs: { readonly p50: number; readonly p99: number };
  readonly bytesPerMs: number;
}

const STANDARD: LatencyModel = { putMs: { p50: 30, p99: 150 }, otherMs: { p50: 25, p99: 120 }, bytesPerMs: 90_000 };

/** Models, not measurements. "fast" stands for S3 Express One Zone, and the others for S3 Standard. */
export const LATENCY_MODELS = {
  standard: STANDARD,
  fast: { putMs: { p50: 4, p99: 9 }, otherMs: { p50: 3, p99: 8 }, bytesPerMs: 400_000 },
  cluster: { putMs: { p50: 30, p99: 150 }, otherMs: { p50: 15, p99: 120 }, bytesPerMs: 100_000 },
} as const satisfies Record<string, LatencyModel>;

const random = new SeededRandom(1);

/** Of the standard normal distribution. */
const P99_DEVIATIONS = 2.326;

export function drawLatencyMs({ method }: SeenRequest, bytes: number, model: LatencyModel = STANDARD): number {
  const { p50, p99 } = method === "PUT" ? model.putMs : model.otherMs;
  const normal = Math.sqrt(-2 * Math.log(1 - random.nextFloat())) * Math.cos(2 * Math.PI * random.nextFloat());
  return p50 * (p99 / p50) ** (normal / P99_DEVIATIONS) + bytes / model.bytesPerMs;
}

/** The bytes that a request sends, or that its response will have. */
export function countBytes(objects: ReadonlyMap<string, Uint8Array>, request: SeenRequest): number {
  const size = request.method === "GET" ? (objects.get(request.key)?.length ?? 0) : request.body.length;
  const [, first = "", last = ""] = /^bytes=(\d*)-(\d+)$/.exec(request.headers.get("range") ?? "") ?? [];
  return last === "" ? size : Math.min(size, Number(last) - (first === "" ? 0 : Number(first) - 1));
}

/** A value for `FakeS3.delayMs`. It is rounded, because timers count whole milliseconds. */
export function delayByModel(objects: ReadonlyMap<string, Uint8Array>, model: LatencyModel): (request: SeenRequest) => number {
  return (request) => Math.round(drawLatencyMs(request, countBytes(objects, request), model));
}
