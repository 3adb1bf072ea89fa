/**
 * The real worker of tables in this process. It has no limits of time or memory and its clock stands still, so it is deterministic.
 *
 * It cannot block. If a reply that it needs has not arrived, it discards its state. When more has arrived, it repeats its task from the
 * messages so far, and sends only what is new.
 */
import { type Message, MessageReader } from "../../../src/machine/child-frames.ts";
import type { ProcessListener, StreamingProcess } from "../../../src/machine/confined-process.ts";
import { encodeJson, PARENT_KINDS, type ParentKind, WORKER_KINDS } from "../../../src/table/worker/messages.ts";
import type { WorkerTools } from "../../../src/table/worker/worker-tools.ts";

export interface InProcessOptions {
  /** By default the real ones, which are loaded at the first start. */
  readonly tools?: Partial<WorkerTools>;
  /** Runs the worker's next piece of work. By default in a microtask. */
  readonly post?: (work: () => void) => void;
}

function loadCode() {
  const runner: typeof import("../../../src/table/worker/order-runner.ts") = require("../../../src/table/worker/order-runner.ts");
  const line: typeof import("../../../src/table/worker/parent-channel.ts") = require("../../../src/table/worker/parent-channel.ts");
  const libraries: typeof import("../../../src/table/worker/libraries.ts") = require("../../../src/table/worker/libraries.ts");
  return { ...runner, ...line, ...libraries };
}

export function startInProcessWorker(listener: ProcessListener, options: InProcessOptions = {}): StreamingProcess {
  const { OrderRunner, ParentChannel, loadLibraries, reportFailure } = loadCode();
  const { post = (work) => void Promise.resolve().then(work) } = options;
  const tools: WorkerTools = { clock: { monotonicMs: () => 0 }, ...loadLibraries(), ...options.tools };
  const reader = new MessageReader(PARENT_KINDS, Number.POSITIVE_INFINITY);
  /** Of the current task. */
  let received: Message<ParentKind>[] = [];
  let [readCount, writtenCount, sentCount, dueCount] = [0, 0, 0, 0];
  let [isStarved, hasEnded] = [false, false];
  const read = (): Message<ParentKind> => {
    isStarved ||= readCount === received.length;
    if (isStarved) throw new Error("the reply has not arrived");
    return received[readCount++]!;
  };
  const write = (bytes: Uint8Array): void => {
    if (isStarved || hasEnded || ++writtenCount <= sentCount) return;
    sentCount += 1;
    const body = Buffer.from(bytes.subarray(5));
    if (WORKER_KINDS[bytes[4]!] === "ranges") dueCount = received.length + JSON.parse(body.toString()).length;
    listener.onOutput(bytes);
  };
  const line = new ParentChannel({ read, write });
  let runner = new OrderRunner(line, tools);
  const work = (): void => {
    if (hasEnded || received.length < dueCount || received.at(-1)?.kind === "batches") return;
    if (isStarved) [runner, readCount, writtenCount, isStarved] = [new OrderRunner(line, tools), 0, 0, false];
    try {
      while (readCount < received.length && !isStarved) {
        const order = read();
        if (order.kind === "start") line.say("answer", encodeJson(""));
        else runner.run(order);
        if (order.kind === "forget") [received, readCount, writtenCount, sentCount, dueCount] = [[], 0, 0, 0, 0];
      }
    } catch (error) {
      reportFailure(line, error);
    }
  };
  return {
    send: async (bytes) => {
      const count = received.length;
      received.push(...reader.read(bytes.slice()));
      if (received.length > count) post(work);
    },
    useIdleCores: () => false,
    readProcessorMs: () => 0,
    readMemoryBytes: () => 0,
    kill: () => {
      hasEnded = true;
    },
  };
}
