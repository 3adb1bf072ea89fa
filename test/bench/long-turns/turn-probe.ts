/**
 * Is preloaded into a broker, and measures the CPU time of its event loop between the runs of a timer of 1 ms. A request to the socket
 * TURN_PROBE_SOCKET returns the long turns since the request before. With the path /profile, the next ones get their busiest call stack.
 *
 * The runtime logs its collections to stderr, which must be a file. Their pauses are subtracted. They are in wall time, so on a busy
 * machine a turn with a collection seems shorter than it was.
 */
import { openSync, readSync } from "node:fs";
import { SystemProfiler } from "../../../src/base/system/system-profiler.ts";

export interface LongTurn {
  /** Wall time. */
  readonly startMs: number;
  readonly endMs: number;
  readonly cpuMs: number;
  readonly hasCollection: boolean;
  stack?: string;
}

interface Profile {
  readonly nodes: readonly { id: number; children?: number[]; callFrame: { functionName: string; url: string } }[];
  readonly startTime: number;
  readonly samples: readonly number[];
  readonly timeDeltas: readonly number[];
}

const KEPT_FROM_MS = 1;

function readCpuMs(): number {
  // This call makes the kernel account the running thread's time. Otherwise it advances only with the scheduler's ticks.
  process.cpuUsage();
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}

/** A turn's stack has the functions that are in at least a third of its samples. */
function addStacks(turns: readonly LongTurn[], { nodes, startTime, samples, timeDeltas }: Profile): void {
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const parents = new Map(nodes.flatMap((node) => (node.children ?? []).map((child) => [child, node] as const)));
  let [at, sampleMs] = [0, (startTime + (timeDeltas[0] ?? 0)) / 1000];
  for (const turn of turns) {
    const counts = new Map<string, number>();
    let total = 0;
    for (; at < samples.length && sampleMs <= turn.endMs; sampleMs += (timeDeltas[++at] ?? 0) / 1000) {
      if (sampleMs < turn.startMs) continue;
      total++;
      const names: string[] = [];
      for (let node = byId.get(samples[at]!); node !== undefined; node = parents.get(node.id)) {
        const { functionName, url } = node.callFrame;
        names.unshift(/^[#\w]/.test(functionName) ? functionName : url.slice(url.lastIndexOf("/") + 1));
      }
      for (const name of new Set(names)) counts.set(name, (counts.get(name) ?? 0) + 1);
    }
    turn.stack = [...counts].flatMap(([name, count]) => (name !== "" && count >= total / 3 ? name : [])).join(" ");
  }
}

function startProbe(unix: string): void {
  const [log, buffer, profiler] = [openSync("/proc/self/fd/2", "r"), Buffer.alloc(1 << 20), new SystemProfiler()];
  let turns: LongTurn[] = [];
  let [startMs, startCpuMs] = [Date.now(), readCpuMs()];
  const endTurn = (): void => {
    const [endMs, endCpuMs] = [Date.now(), readCpuMs()];
    const logged = buffer.toString("latin1", 0, readSync(log, buffer));
    let cpuMs = endCpuMs - startCpuMs;
    if (logged !== "") for (const [, ms] of logged.matchAll(/(?: p=|epilogue )([\d.]+)ms/g)) cpuMs -= Number(ms);
    if (cpuMs >= KEPT_FROM_MS) turns.push({ startMs, endMs, cpuMs, hasCollection: logged !== "" });
    [startMs, startCpuMs] = [endMs, endCpuMs];
  };
  setInterval(endTurn, 1).unref();
  const fetch = (request: Request): Response => {
    endTurn();
    if (profiler.isRunning) addStacks(turns, JSON.parse(profiler.stop()) as Profile);
    if (request.url.endsWith("/profile")) profiler.start(1_000);
    const response = Response.json(turns);
    endTurn();
    turns = [];
    return response;
  };
  Bun.serve({ unix, fetch }).unref();
}

// The broker's threads and child processes load this file too.
if (Bun.isMainThread && process.argv.includes("start")) startProbe(process.env.TURN_PROBE_SOCKET!);
