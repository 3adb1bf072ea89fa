/** The `.cpuprofile` format of Chrome's DevTools: a tree of calls, and the node that was running at each sample. Times are microseconds. */

interface CallFrame {
  readonly functionName: string;
  readonly scriptId: string;
  readonly url: string;
  /** The line number counts from 0. A native function has -1. */
  readonly lineNumber: number;
  readonly columnNumber: number;
}

interface ProfileNode {
  readonly id: number;
  readonly callFrame: CallFrame;
  readonly hitCount?: number;
  readonly children?: readonly number[];
}

export interface CpuProfile {
  /** The first node is the root. */
  readonly nodes: readonly ProfileNode[];
  readonly startTime: number;
  readonly endTime: number;
  readonly samples: readonly number[];
  /** The time from the previous sample to each sample. */
  readonly timeDeltas: readonly number[];
}

export interface FunctionShare {
  readonly name: string;
  /** The source location, such as "src/server/connection.ts:120". It is null for a function of the runtime or of the addon. */
  readonly place: string | null;
  /** The samples in which the function itself was running. */
  readonly selfSamples: number;
  /** The number of samples in which the function was anywhere on the stack. */
  readonly totalSamples: number;
}

const IDLE: CallFrame = { functionName: "(idle)", scriptId: "0", url: "", lineNumber: -1, columnNumber: -1 };

/**
 * Inserts an idle sample into each gap of a CPU profile. The runtime takes no sample while no JavaScript runs, and profile viewers
 * attribute such a gap to the sample before it. For example, a function that was sampled just before an idle second would seem to have run
 * for that second. An idle sample one sampling interval after it corrects that.
 */
export function markIdleTime(profile: CpuProfile, intervalMicros: number): CpuProfile {
  const [root, ...others] = profile.nodes;
  if (root === undefined) return profile;
  const id = profile.nodes.reduce((highest, node) => Math.max(highest, node.id), 0) + 1;
  const samples: number[] = [];
  const timeDeltas: number[] = [];
  for (const [index, sample] of profile.samples.entries()) {
    const delta = profile.timeDeltas[index] ?? 0;
    const isGap = delta > 2 * intervalMicros;
    samples.push(...(isGap ? [id, sample] : [sample]));
    timeDeltas.push(...(isGap ? [intervalMicros, delta - intervalMicros] : [delta]));
  }
  const idle = { id, callFrame: IDLE, hitCount: samples.length - profile.samples.length };
  return { ...profile, nodes: [{ ...root, children: [...(root.children ?? []), id] }, ...others, idle], samples, timeDeltas };
}

/** Counts the samples of each function, and sorts the functions by their own samples, the highest first. */
export function rankFunctions({ nodes, samples }: CpuProfile): FunctionShare[] {
  const parents = new Map(nodes.flatMap(({ id, children = [] }) => children.map((child) => [child, id] as const)));
  const shares = new Map<string, { name: string; place: string | null; selfSamples: number; totalSamples: number }>();
  const shareOfNode = new Map(
    nodes.map(({ id, callFrame: { functionName, url, lineNumber } }) => {
      const name = functionName === "" ? "(anonymous)" : functionName;
      const place = url === "" ? null : `${url}${lineNumber < 0 ? "" : `:${lineNumber + 1}`}`;
      return [id, shares.getOrInsert(`${name} ${place}`, { name, place, selfSamples: 0, totalSamples: 0 })];
    }),
  );
  for (const sample of samples) {
    const stack = [];
    for (let id: number | undefined = sample; id !== undefined; id = parents.get(id)) stack.push(shareOfNode.get(id)!);
    stack[0]!.selfSamples++;
    // A function that is on the stack several times, through recursion, counts only once for this sample.
    for (const share of new Set(stack)) share.totalSamples++;
  }
  return [...shares.values()].filter(({ selfSamples }) => selfSamples > 0).sort((a, b) => b.selfSamples - a.selfSamples);
}
