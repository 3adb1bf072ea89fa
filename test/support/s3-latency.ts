/** How long S3 takes for a request, for stand-ins: a log-normal delay, and the bytes at the speed of one connection. */
import type { SeenRequest } from "./fake-s3.ts";

const PUT_MS = { p50: 30, p99: 150 };
const OTHER_MS = { p50: 25, p99: 120 };
const BYTES_PER_MS = 90_000;
/** Of the standard normal distribution. */
const P99_DEVIATIONS = 2.326;

export function drawLatencyMs({ method }: SeenRequest, bytes: number): number {
  const { p50, p99 } = method === "PUT" ? PUT_MS : OTHER_MS;
  const normal = Math.sqrt(-2 * Math.log(1 - Math.random())) * Math.cos(2 * Math.PI * Math.random());
  return p50 * (p99 / p50) ** (normal / P99_DEVIATIONS) + bytes / BYTES_PER_MS;
}
