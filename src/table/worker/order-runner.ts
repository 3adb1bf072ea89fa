/**
 * Runs inside a worker process that writes Iceberg tables. It handles the parent's requests (`messages.ts`), and keeps the state of the
 * current task from one request to the next.
 */
import { assert } from "../../base/assert.ts";
import { messageOf, stackOf, Trouble } from "../../base/trouble.ts";
import type { Message } from "../../machine/child-frames.ts";
import type { FileStats } from "../files/data-file.ts";
import type { WrittenFile } from "../parquet/parquet-files.ts";
import { Conversion } from "./conversion.ts";
import { encodeJson, type MergeTask, type Outcome, type ParentKind, type PieceOrder } from "./messages.ts";
import type { ParentChannel } from "./parent-channel.ts";
import { PartitionDeletes } from "./partition-deletes.ts";
import { openFiles } from "./remote-files.ts";
import type { TaskOutput, WorkerTools } from "./worker-tools.ts";

export class OrderRunner {
  readonly #channel: ParentChannel;
  readonly #tools: WorkerTools;
  #conversion: Conversion | undefined;
  #output: TaskOutput | undefined;

  constructor(channel: ParentChannel, tools: WorkerTools) {
    this.#channel = channel;
    this.#tools = tools;
  }

  /** Handles one request of the parent. If this throws, the worker must call `reportFailure` and exit. */
  run({ kind, body }: Message<ParentKind>): void {
    const order = JSON.parse(body.toString());
    if (kind === "piece") this.#channel.say("piece", this.#getPiece(order));
    else this.#channel.say("answer", encodeJson(this.#answer(kind, order as never)));
  }

  #answer(kind: ParentKind, order: never): unknown {
    switch (kind) {
      case "convert":
        this.#conversion = new Conversion(order, this.#channel, this.#tools);
        return null;
      case "batches":
        return this.#conversion!.addBatches(order, this.#channel.readBytes());
      case "finish":
        return this.#keep(this.#conversion!.finish());
      case "merge":
        return this.#keep(this.#merge(order));
      default:
        assert(kind === "forget", "the parent sends an order");
        this.#conversion = undefined;
        this.#output = undefined;
        return null;
    }
  }

  #merge({ files, merged }: MergeTask): TaskOutput {
    const { parquet } = this.#tools;
    this.#channel.report({ at: "files" });
    const deletes = new PartitionDeletes(this.#channel, parquet, files);
    const deadCounts = [...files.map(({ path }) => deletes.count(path)), 0];
    const output = { deadCounts, deletionCount: 0, errorRows: 0, scanMs: 0 };
    if (merged.length === 0) return output;
    const inputs = Array.from(openFiles(this.#channel, files, merged), ([, file]) => file);
    return { ...output, rows: parquet.merge(inputs, deletes.dead), deletes: deletes.write(new Set(inputs.map(({ path }) => path))) };
  }

  #keep(output: TaskOutput): Outcome {
    const { rows, deletes } = output;
    this.#conversion = undefined;
    this.#output = output;
    return { ...output, rows: rows && toStats(rows), deletes: deletes && { ...deletes, added: deletes.added.map(toStats) } };
  }

  #getPiece({ file, start, end }: PieceOrder): Uint8Array {
    const { rows, deletes } = this.#output!;
    return (file === "rows" ? rows : deletes?.added[file])!.bytes.subarray(start, end);
  }
}

function toStats({ rowCount, sizeBytes, splitOffsets, columns }: WrittenFile): FileStats {
  return { rowCount, sizeBytes, splitOffsets, columns };
}

export function reportFailure(channel: ParentChannel, error: unknown): void {
  const isExhausted = error instanceof RangeError && /out of memory/i.test(error.message);
  if (error instanceof Trouble || isExhausted) channel.say(isExhausted ? "exhausted" : "damaged", Buffer.from(messageOf(error)));
  else channel.say("bug", Buffer.from(stackOf(error)));
}
