/**
 * Is preloaded into a broker beside `turn-probe.ts`, and measures memory without garbage. From a request for /start on, it collects the
 * young objects every few milliseconds. The next request returns the bytes that have survived a collection, also those of buffers.
 * They need not have existed at the same time. What is made after the last collection, and sent at once, is missing.
 */
import "../long-turns/turn-probe.ts";
import { edenGC } from "bun:jsc";

const INTERVAL_MS = 5;

function startProbe(unix: string): void {
  let [heapBytes, survivedBytes] = [0, 0];
  let timer: ReturnType<typeof setTimeout> | undefined;
  const collect = (): void => {
    const beforeBytes = heapBytes;
    heapBytes = edenGC();
    survivedBytes += Math.max(0, heapBytes - beforeBytes);
    timer = setTimeout(collect, INTERVAL_MS);
  };
  const fetch = (request: Request): Response => {
    clearTimeout(timer);
    if (request.url.endsWith("/start")) {
      collect();
      survivedBytes = 0;
    }
    return Response.json(survivedBytes);
  };
  Bun.serve({ unix, fetch }).unref();
}

if (Bun.isMainThread && process.argv.includes("start")) startProbe(`${process.env.TURN_PROBE_SOCKET}-heap`);
