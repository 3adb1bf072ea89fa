/** What the command line computes from a CPU profile. */
import { expect, test } from "bun:test";
import { type CpuProfile, markIdleTime, rankFunctions } from "../../../../../src/cli/remote/profile/cpu-profile.ts";

const node = (id: number, functionName: string, url: string, children: number[] = []) => ({
  id,
  callFrame: { functionName, scriptId: "0", url, lineNumber: url === "" ? -1 : 9, columnNumber: 0 },
  children,
});

/** `walk` calls itself, and then a native function. */
const PROFILE: CpuProfile = {
  nodes: [node(1, "(root)", "", [2]), node(2, "walk", "src/a.ts", [3]), node(3, "walk", "src/a.ts", [4]), node(4, "crc32c", "")],
  startTime: 0,
  endTime: 1_002_000,
  samples: [2, 3, 4],
  timeDeltas: [1_000, 1_000, 1_000_000],
};

test("functions are ranked by their own samples, and recursion counts once", () => {
  expect(rankFunctions(PROFILE)).toEqual([
    { name: "walk", place: "src/a.ts:10", selfSamples: 2, totalSamples: 3 },
    { name: "crc32c", place: null, selfSamples: 1, totalSamples: 1 },
  ]);
});

test("a time without samples is idle, and not part of the function before it", () => {
  const { nodes, samples, timeDeltas } = markIdleTime(PROFILE, 1_000);
  expect({ samples, timeDeltas, belowRoot: nodes[0]?.children, added: nodes.at(-1)?.callFrame.functionName }).toEqual({
    samples: [2, 3, 5, 4],
    timeDeltas: [1_000, 1_000, 1_000, 999_000],
    belowRoot: [2, 5],
    added: "(idle)",
  });
});
