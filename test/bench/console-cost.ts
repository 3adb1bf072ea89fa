/**
 * What an open Overview costs a broker: its CPU time with an event stream and the page's reloads of the history, beside a twin without a
 * user. Both have the same topics. With traffic, each also receives a record for one of 100 topics every 100 ms.
 *
 *   bun test/bench/console-cost.ts [--topics 10000] [--seconds 60] [--warm-up 20]
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import { TemporaryFolder } from "../support/temporary.ts";
import { WeirProcess } from "../support/weir-process.ts";

const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
const { values } = parseArgs({ options: { topics: text("10000"), seconds: text("60"), "warm-up": text("20") } });
const [topicCount, seconds, warmUpSeconds] = [Number(values.topics), Number(values.seconds), Number(values["warm-up"])];
const CREATED_AT_ONCE = 1000;
const HISTORY_EVERY_MS = 10_000;

async function startBroker(stack: AsyncDisposableStack) {
  const folder = stack.use(new TemporaryFolder("console-cost")).path;
  const weir = stack.use(await WeirProcess.start({ folder, settings: { wal: `file:${join(folder, "wal")}?size=64MiB` } }));
  const kafka = new Kafka({ brokers: [weir.bootstrap], logLevel: logLevel.NOTHING });
  const admin = kafka.admin();
  for (let first = 0; first < topicCount; first += CREATED_AT_ONCE) {
    const topics = Array.from({ length: Math.min(CREATED_AT_ONCE, topicCount - first) }, (_, at) => ({ topic: `topic-${first + at}` }));
    await admin.createTopics({ topics, waitForLeaders: false, timeout: 60_000 });
  }
  await admin.disconnect();
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  stack.defer(() => producer.disconnect());
  return { weir, producer };
}

await using stack = new AsyncDisposableStack();
const brokers = [await startBroker(stack), await startBroker(stack)] as const;
const api = `http://127.0.0.1:${brokers[1].weir.httpPort}/api/v1`;
const done = new AbortController();
let events = 0;

async function follow(): Promise<void> {
  for await (const chunk of (await fetch(`${api}/events`)).body!) {
    events += Buffer.from(chunk).toString().split("event: cluster").length - 1;
    if (done.signal.aborted) return;
  }
  throw new Error("the event stream has ended");
}

async function repeat(pauseMs: number, work: (turn: number) => Promise<unknown>): Promise<void> {
  for (let turn = 0; !done.signal.aborted; turn++) await Promise.all([work(turn), Bun.sleep(pauseMs)]);
}

async function measure(load: string) {
  await Bun.sleep(warmUpSeconds * 1000);
  const [before, eventsBefore] = [brokers.map(({ weir }) => weir.cpuSeconds()), events];
  await Bun.sleep(seconds * 1000);
  const [alone, watched] = brokers.map(({ weir }, at) => ((weir.cpuSeconds() - before[at]!) * 100) / seconds) as [number, number];
  const percent = (share: number) => `${share.toFixed(2)} %`;
  return {
    load,
    "no user": percent(alone),
    "open Overview": percent(watched),
    cost: percent(watched - alone),
    events: events - eventsBefore,
  };
}

const tasks = [follow(), repeat(HISTORY_EVERY_MS, async () => (await fetch(`${api}/cluster/history`)).text())];
const idle = await measure("idle");
const send = (turn: number) => ({ topic: `topic-${turn % Math.min(100, topicCount)}`, messages: [{ value: "x".repeat(1000) }] });
tasks.push(repeat(100, (turn) => Promise.all(brokers.map(({ producer }) => producer.send(send(turn))))));
const busy = await measure("traffic");
done.abort();
console.log(`Share of one core, with ${topicCount} topics, over ${seconds} s`);
console.table([idle, busy]);
await Promise.all(tasks);
