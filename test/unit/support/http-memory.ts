/** The memory of HTTP requests, for tests that are not about its limits. */
import type { Clock } from "../../../src/base/clock.ts";
import { HttpMemory, RequestMemory } from "../../../src/console/access/http-memory.ts";

export function makeHttpMemory(clock: Clock, requestMemoryBytes = 2 ** 30): HttpMemory {
  return new HttpMemory(clock, { requestMemoryBytes, sizeLimits: { largestBatchBytes: 3, largestCommitBytes: 3, boundBy: "wal" } });
}

export const makeRequestMemory = (clock: Clock): RequestMemory => new RequestMemory(makeHttpMemory(clock), "127.0.0.1");
