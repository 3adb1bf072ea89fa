/** From what `rawload` reports and what the server used, to the figures of a run. */
import { type Answer, numberIn } from "../load-program.ts";
import type { Usage } from "../measure.ts";

export interface StoreBytes {
  readonly uploaded: number;
  readonly received: number;
}

export function lightFigures(
  answer: Answer,
  usage: Pick<Usage, "serverCpuSeconds" | "diskReadBytes" | "otherCores">,
  store: StoreBytes | undefined,
): Record<string, number> {
  const [bytes, batches, seconds] = [numberIn(answer, "bytes"), numberIn(answer, "batches"), numberIn(answer, "seconds")];
  return {
    megabytesPerSecond: bytes / 1e6 / seconds,
    batchesPerSecond: batches / seconds,
    fetchesPerSecond: numberIn(answer, "fetches") / seconds,
    cpuMicrosecondsPerBatch: (usage.serverCpuSeconds * 1e6) / batches,
    cpuSecondsPerGigabyte: (usage.serverCpuSeconds * 1e9) / bytes,
    diskReadShare: usage.diskReadBytes / bytes,
    loadCores: numberIn(answer, "loadCpuSeconds") / seconds,
    otherCores: usage.otherCores,
    ...("p50" in answer ? { ackP50Ms: numberIn(answer, "p50"), ackP99Ms: numberIn(answer, "p99") } : {}),
    ...(store === undefined ? {} : { storedShare: store.uploaded / bytes, storeReadShare: store.received / bytes }),
  };
}
