/**
 * The objects of uploads that have not begun yet, in the order of their commits. A cut that has left the ring is uploaded in the WAL's order
 * (`wal-order.ts`). Its objects are planned only when they begin, because a plan for millions of batches would block the event loop, and
 * would hold a run for each partition in each object.
 */
import type { Part } from "./upload-parts.ts";
import type { CutRun } from "./upload-plan.ts";
import { hasLeftRing, joinRuns, type WalOrderOptions, WalOrderPlanner } from "./wal-order.ts";

/** What an object has from its cut, and from its place in that cut. */
export type PartRole = Omit<Part, "plan" | "isLastOfGroup" | "weight" | "uploaded">;

/** The rest of a cut in the WAL's order. Each of its objects is committed by itself. */
interface Backlog {
  readonly planner: WalOrderPlanner;
  readonly inner: PartRole;
  readonly last: PartRole;
}

export class PartQueue {
  readonly #options: WalOrderOptions;
  readonly #items: (Part | Backlog)[] = [];
  #groupCount = 0;
  #checkpointBytes = 0;

  constructor(options: WalOrderOptions) {
    this.#options = options;
  }

  /** The rest of a backlog counts as one object, and as one group. */
  get length(): number {
    return this.#items.length;
  }

  /** The number of groups whose last object is here. */
  get groupCount(): number {
    return this.#groupCount;
  }

  get checkpointBytes(): number {
    return this.#checkpointBytes;
  }

  add(part: Part): void {
    this.#items.push(part);
    this.#checkpointBytes += sumCheckpointBytes(part.plan.runs);
    if (part.isLastOfGroup) this.#groupCount += 1;
  }

  /** Adds a whole cut that has left the ring. */
  addBacklog(runs: readonly CutRun[], inner: PartRole, last: PartRole): void {
    this.#items.push({ planner: new WalOrderPlanner(runs, this.#options.uploadSizeBytes), inner, last });
    this.#checkpointBytes += sumCheckpointBytes(runs);
    this.#groupCount += 1;
  }

  /**
   * Turns the rest of the next cut into a backlog, if it was planned by partition and has left the ring while it waited. Returns whether it
   * did. A group whose first objects have begun then has no last object here any more.
   */
  followWal(): boolean {
    const [first] = this.#items;
    if (first === undefined || "planner" in first || first.isLastOfCut) return false;
    const rest = this.#items.slice(0, this.#items.findIndex((item) => (item as Part).isLastOfCut) + 1) as Part[];
    const runs = rest.flatMap(({ plan }) => plan.runs);
    if (!hasLeftRing(runs, this.#options)) return false;
    this.#items.splice(0, rest.length, {
      planner: new WalOrderPlanner(joinRuns(runs), this.#options.uploadSizeBytes),
      inner: first,
      last: rest.at(-1)!,
    });
    this.#groupCount += 1 - rest.filter(({ isLastOfGroup }) => isLastOfGroup).length;
    return true;
  }

  take(): Part | undefined {
    const [first] = this.#items;
    if (first === undefined) return undefined;
    const part = "planner" in first ? this.#planNext(first) : this.#shift(first);
    this.#checkpointBytes -= sumCheckpointBytes(part.plan.runs);
    return part;
  }

  #shift(part: Part): Part {
    this.#items.shift();
    if (part.isLastOfGroup) this.#groupCount -= 1;
    return part;
  }

  #planNext({ planner, inner, last }: Backlog): Part {
    const plan = planner.planNext();
    const part = { ...(planner.isDone ? last : inner), plan, isLastOfGroup: true, weight: 1, uploaded: undefined };
    return planner.isDone ? this.#shift(part) : part;
  }
}

function sumCheckpointBytes(runs: readonly CutRun[]): number {
  return runs.reduce((sum, { checkpoint }) => sum + (checkpoint?.length ?? 0), 0);
}
