/** The sandboxed worker process that writes the Parquet files of Iceberg tables. It reads requests on stdin, and responds on stdout. */
import { SystemClock } from "../../base/system/system-clock.ts";
import type { Message } from "../../machine/child-frames.ts";
import { becomeSubordinate, confine, endAfterProcessorTime } from "../../machine/confinement.ts";
import { readFrame, writeToParent } from "../../machine/parent-pipes.ts";
import { encodeJson, PARENT_KINDS, type ParentKind, type WorkerStart } from "./messages.ts";
import { OrderRunner, reportFailure } from "./order-runner.ts";
import { ParentChannel } from "./parent-channel.ts";
import type { WorkerTools } from "./worker-tools.ts";

/**
 * The CPU time limit of one request, far above the limits that the parent process enforces. It ends a runaway worker if the parent no
 * longer can, because the parent has stopped or has replaced its own executable.
 */
const ORDER_PROCESSOR_MS = 30 * 60_000;
/**
 * The kernel's memory limit for the worker, as a multiple of the configured limit. It is higher because the kernel counts reserved memory,
 * and after writing files of many sizes the allocator has reserved twice what it uses. The parent process enforces the configured limit on
 * the memory in use.
 */
const RESERVED_FACTOR = 2;

type Libraries = Omit<WorkerTools, "clock">;

const loadOwnLibraries = async (): Promise<Libraries> => (await import("./libraries.ts")).loadLibraries();

/** Runs the worker until it fails or is killed. It enters its sandbox after `loadLibraries`, and can open no file from then on. */
export async function runWorker(loadLibraries = loadOwnLibraries): Promise<never> {
  const channel = new ParentChannel({ read: readMessage, write: writeToParent });
  try {
    becomeSubordinate("weir-worker");
    const clock = new SystemClock();
    const runner = new OrderRunner(channel, { ...(await loadLibraries()), clock });
    const { memoryBytes }: WorkerStart = JSON.parse(readMessage().body.toString());
    channel.say("answer", encodeJson(confine(RESERVED_FACTOR * memoryBytes).join(" ")));
    for (;;) {
      const order = readMessage();
      endAfterProcessorTime(ORDER_PROCESSOR_MS);
      runner.run(order);
      if (order.kind === "forget") Bun.gc(true);
      // The runtime frees the memory of addons only between two iterations of its event loop.
      await new Promise<void>((resolve) => clock.defer(resolve));
    }
  } catch (error) {
    reportFailure(channel, error);
    process.exit(1);
  }
}

function readMessage(): Message<ParentKind> {
  const frame = readFrame();
  return { kind: PARENT_KINDS[frame[0]!]!, body: frame.subarray(1) };
}
