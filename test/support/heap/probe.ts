/**
 * It is loaded into a broker before the program, and serves `heap-probe.ts` on the socket `TEST_HEAP_SOCKET`. Each connection receives the
 * census of the event loop and of the job thread, added up, as JSON.
 */
import { createServer } from "node:net";
import { BroadcastChannel } from "node:worker_threads";
import { BOUNDED_HOLDERS } from "./bounded-holders.ts";
import { type Census, takeCensus } from "./census.ts";
import { trackCollections } from "./heap-graph.ts";

const count = (): Census => takeCensus(BOUNDED_HOLDERS);
const openChannel = () => new BroadcastChannel("heap-probe");

function serve(path: string): void {
  trackCollections();
  globalThis.Worker = class extends Worker {
    constructor(entry: string | URL, options?: WorkerOptions) {
      super(entry, { ...options, preload: import.meta.path } as WorkerOptions);
    }
  };
  const thread = openChannel();
  let hasThread = false;
  let take = (_: Census): void => {};
  thread.onmessage = ({ data }) => {
    if (data === "started") hasThread = true;
    else take(data);
  };
  const countThread = (): Promise<Census> =>
    new Promise((resolve) => {
      take = resolve;
      thread.postMessage("count");
    });
  const server = createServer(async (socket) => {
    const ofThread = hasThread ? countThread() : {};
    const census = count();
    for (const [label, objects] of Object.entries<number>(await ofThread)) census[label] = (census[label] ?? 0) + objects;
    take = () => {};
    socket.end(JSON.stringify(census));
  });
  server.listen(path).unref();
  thread.unref();
}

function serveInThread(): void {
  trackCollections();
  const channel = openChannel();
  channel.onmessage = () => channel.postMessage(count());
  channel.postMessage("started");
}

// A broker's child processes inherit the variable that loads this file.
if (!Bun.isMainThread) serveInThread();
else if (process.argv.includes("start")) serve(process.env.TEST_HEAP_SOCKET!);
