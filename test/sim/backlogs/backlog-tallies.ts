/** Counts how often a run reaches the code that only backlogs need. Nothing of it shows in a response or a log line, so methods are wrapped. */
import { LocalStorage } from "../../../src/storage/local-storage.ts";
import { LocalStream } from "../../../src/storage/stream/local-stream.ts";
import { PartQueue } from "../../../src/storage/upload/part-queue.ts";
import { WalOrderPlanner } from "../../../src/storage/upload/wal-order.ts";
import { ChunkCache } from "../../../src/storage/wal/chunk-cache.ts";
import { BucketReader } from "../../../src/storage/wal/sides/bucket-reader.ts";
import { WalCondition } from "../../../src/storage/wal/wal-condition.ts";

export const BacklogTally = {
  OBJECT: "object in the WAL's order",
  CUT: "cut outside the ring",
  REPLANNED: "cut planned again",
  OPEN_GROUP: "cut planned again in an open group",
  CHUNK: "read from a cached chunk",
  HEADS: "replay from heads",
  WAVE: "partition in a backlog's wave",
  UNREAD: "read of a side with unread objects",
  FULL: "WAL full of batches",
} as const;

// biome-ignore lint/suspicious/noExplicitAny: a method has any parameters.
type Method = (...args: any[]) => unknown;

/** Counts until the result is disposed of. */
export function countBacklogPaths(tally: (name: string) => void): Disposable {
  const stack = new DisposableStack();
  const after = <Name extends string, Owner extends Record<Name, Method>>(
    { prototype }: { readonly prototype: Owner },
    name: Name,
    see: (owner: Owner, result: ReturnType<Owner[Name]>, ...args: Parameters<Owner[Name]>) => string | false | undefined,
    isBefore = false,
  ): void => {
    const method = prototype[name];
    prototype[name] = function (this: Owner, ...args: Parameters<Owner[Name]>) {
      const result = (isBefore ? undefined : method.apply(this, args)) as ReturnType<Owner[Name]>;
      const seen = see(this, result, ...args);
      if (seen) tally(seen);
      return isBefore ? method.apply(this, args) : result;
    } as Owner[Name];
    stack.defer(() => {
      prototype[name] = method;
    });
  };
  const inOpenGroup = new WeakMap<PartQueue, boolean>();
  after(PartQueue, "take", (queue, part) => void (part && inOpenGroup.set(queue, !part.isLastOfGroup)));
  after(PartQueue, "followWal", (queue, did) => did && (inOpenGroup.get(queue) ? BacklogTally.OPEN_GROUP : BacklogTally.REPLANNED));
  after(PartQueue, "addBacklog", () => BacklogTally.CUT);
  after(WalOrderPlanner, "planNext", () => BacklogTally.OBJECT);
  after(ChunkCache, "find", (_, chunk) => chunk?.bytes && BacklogTally.CHUNK);
  after(LocalStorage, "isRecoveredFromDevice", (_, isSo) => isSo && BacklogTally.WAVE);
  after(BucketReader, "read", (_reader, _bytes, objects) => objects.some(({ isUnread }) => isUnread) && BacklogTally.UNREAD);
  const hasReplayed = ({ log }: LocalStream): boolean => log.recoveredHeads.length > 0 && log.checkpointSource !== undefined;
  after(LocalStream, "dropRecoveredHeads", (stream) => hasReplayed(stream) && BacklogTally.HEADS, true);
  const becomesFull = (wal: WalCondition, isFull: boolean, batches: number | undefined) => isFull && !wal.isFull && batches !== undefined;
  after(WalCondition, "setFull", (wal, _, isFull, _used, _all, batches) => becomesFull(wal, isFull, batches) && BacklogTally.FULL, true);
  return stack;
}
