/**
 * How fast the console is with many topics, groups and large records. It starts one broker, and prints two tables.
 *
 * - API: the time of each request, and the longest wait of /healthz meanwhile. That wait is how long the event loop was held up.
 * - Pages: from a user's action in Chromium until the result is on the page.
 *
 *   bun test/bench/console-scale.ts [--only topics] [--topics 10000] [--groups 1000] [--rounds 7]
 *
 * Each part of the console has one entry in PARTS.
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import type { Page } from "playwright-core";
import { createTopicsApi, newCreatableTopic, newCreateTopicsRequest } from "../../src/protocol/messages/create-topics.ts";
import { launchBrowser, Tab } from "../support/browser.ts";
import { commitRaw, fillTopic } from "../support/group-scenes.ts";
import { HttpRecords } from "../support/http-records.ts";
import { KafkaConnection } from "../support/kafka-connection.ts";
import { createTopicRaw, produceValues } from "../support/raw-client.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { WeirProcess } from "../support/weir-process.ts";

interface Part {
  readonly prepare: (kafka: KafkaConnection, weir: WeirProcess) => Promise<void>;
  /** Below /api/v1. */
  readonly paths: readonly string[];
  /** They run in order in one tab. Each ends when its result is shown. */
  readonly steps: Readonly<Record<string, (page: Page) => Promise<unknown>>>;
}

const { values: options } = parseArgs({
  options: {
    only: { type: "string" },
    topics: { type: "string", default: "10000" },
    groups: { type: "string", default: "1000" },
    rounds: { type: "string", default: "7" },
  },
});

async function createTopics(kafka: KafkaConnection, names: readonly string[], numPartitions: number): Promise<void> {
  for (let first = 0; first < names.length; first += 500) {
    const topics = names.slice(first, first + 500).map((name) => newCreatableTopic({ name, numPartitions, replicationFactor: 1 }));
    const answer = await kafka.request(createTopicsApi, 7, newCreateTopicsRequest({ topics, timeoutMs: 60_000 }));
    const failed = answer.topics.find(({ errorCode }) => errorCode !== 0);
    if (failed !== undefined) throw new Error(`topic ${failed.name} was not created: ${failed.errorMessage}`);
  }
}

/** It looks in every frame. Playwright's own waits look less and less often, which would round the time up. */
const shown = (page: Page, selector: string, text: string) =>
  page.evaluate(`new Promise((resolve, reject) => {
    const look = () => document.querySelector(${JSON.stringify(selector)})?.textContent.includes(${JSON.stringify(text)}) ? resolve() : requestAnimationFrame(look);
    setTimeout(() => reject(new Error("the page does not show it")), 30_000);
    look();
  })`);

const [FIRST_TOPIC, LARGEST_TOPIC] = options.only === "topics" ? ["team-0-", "wide"] : ["large", "large"];

const PARTS: Readonly<Record<string, Part>> = {
  topics: {
    async prepare(kafka) {
      // Not in order of name, so that sorting has work to do.
      const names = Array.from({ length: Number(options.topics) }, (_, index) => `team-${(index * 7919) % 97}-events-${index}`);
      await createTopics(kafka, names, 1);
      await createTopics(kafka, ["wide"], 5000);
      await produceValues(kafka, "wide", 0, ["x".repeat(10_000)]);
      // Empty topics would have no figures to report.
      for (let first = 0; first < names.length; first += 500) {
        await Promise.all(names.slice(first, first + 500).map((name) => produceValues(kafka, name, 0, [name])));
      }
    },
    paths: [
      "/topics",
      "/topics?search=events-77",
      "/topics?sort=storedBytes&order=desc",
      "/topics/wide",
      "/topics/wide/partitions?skip=4950",
      "/topics/wide/price",
    ],
    steps: {
      "open the list": (page) => page.goto("/topics", { waitUntil: "commit" }).then(() => shown(page, "tbody tr", FIRST_TOPIC)),
      "sort by size": (page) => page.click("th:has-text('Size') button").then(() => shown(page, "tbody tr", LARGEST_TOPIC)),
      search: (page) => page.fill("[type=search]", "events-77").then(() => shown(page, "tbody tr", "events-77")),
      "open 5,000 partitions": (page) => page.goto("/topics/wide", { waitUntil: "commit" }).then(() => shown(page, "tbody tr", "Broker")),
    },
  },

  groups: {
    async prepare(kafka, weir) {
      for (let topic = 0; topic < 50; topic++) await fillTopic(kafka, `stream-${topic}`, 12, 100);
      await commitRaw(kafka, "zz-slowest", "stream-0", Array(12).fill(0n));
      // A connection commits for one group at a time.
      const lanes = Array.from({ length: 20 }, async (_, lane) => {
        using own = await KafkaConnection.open(weir.kafkaPort);
        for (let group = lane + 1; group < Number(options.groups); group += 20) {
          await commitRaw(own, `service-${group}`, `stream-${group % 50}`, Array(12).fill(BigInt(1 + (group % 99))));
        }
      });
      await Promise.all(lanes);
    },
    paths: ["/groups", "/groups?sort=lag&order=desc", "/groups?topic=stream-7", "/groups/service-7", "/groups/service-7/partitions"],
    steps: {
      "open the list": (page) => page.goto("/groups", { waitUntil: "commit" }).then(() => shown(page, "tbody tr", "service-1")),
      "sort by lag": (page) => page.click("th:has-text('Lag') button").then(() => shown(page, "tbody tr", "zz-slowest")),
      search: (page) => page.fill("[aria-label='Search groups']", "service-77").then(() => shown(page, "tbody tr", "service-77")),
    },
  },

  records: {
    async prepare(kafka, weir) {
      await createTopicRaw(kafka, "large", { configs: { "max.message.bytes": "10100000" } });
      await createTopics(kafka, ["small"], 12);
      const http = new HttpRecords(weir);
      const item = '{"id":18446744073709551615,"html":"<img src=x>","text":"\u202eשלום"},';
      const json = `[${item.repeat(10_000_000 / Buffer.byteLength(item))}0]`;
      const controls = Uint8Array.from({ length: 10_000_000 }, (_, index) => index % 32);
      const small = Array.from({ length: 10_000 }, (_, id) => ({ key: `${id}`, value: { id, text: "x".repeat(100) } }));
      const answers = [];
      for (const value of [json, controls, json, controls, json]) answers.push(await http.post("large", value));
      for (let round = 0; round < 10; round++) answers.push(await http.postLines("small", small));
      if (answers.some(({ status }) => status !== 200)) throw new Error("the records were not stored");
    },
    paths: [
      "/topics/large/records?order=newest&cut=true",
      "/topics/large/records?filter=absent",
      "/topics/small/records?order=newest&limit=50",
      "/topics/small/records?filter=absent",
      "/topics/small/records?filter=a[b-z]%2B7&filterType=regex",
    ],
    steps: {
      "list records of 10 MB": (page) =>
        page.goto("/topics/large/messages", { waitUntil: "commit" }).then(() => shown(page, ".messages-list", "10 MB")),
      "open JSON with 64-bit numbers": (page) =>
        page.click("button.messages-row").then(() => shown(page, ".messages-bytes", "18446744073709551615")),
      "show it as hex": (page) => page.check("label:has-text('Hex') input").then(() => shown(page, ".messages-bytes", "fff0")),
      "open control characters": (page) =>
        page.click("li:nth-child(2) > .messages-row").then(() => shown(page, "li:nth-child(2) .messages-bytes", "␀")),
    },
  },
};

async function timeMs(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return Math.round(performance.now() - startMs);
}

async function get(url: string): Promise<void> {
  const answer = await fetch(url);
  const text = await answer.text();
  if (!answer.ok) throw new Error(`${url} answered ${answer.status}: ${text}`);
}

async function measureOnce(origin: string, path: string): Promise<{ requestMs: number; heldMs: number }> {
  let isDone = false;
  const request = timeMs(() => get(`${origin}/api/v1${path}`)).finally(() => {
    isDone = true;
  });
  const probe = async () => {
    let heldMs = 0;
    while (!isDone) heldMs = Math.max(heldMs, await timeMs(() => get(`${origin}/healthz`)));
    return heldMs;
  };
  const [requestMs, heldMs] = await Promise.all([request, probe()]);
  return { requestMs, heldMs };
}

async function measurePath(origin: string, path: string) {
  const rounds = [];
  for (let round = 0; round < Number(options.rounds); round++) rounds.push(await measureOnce(origin, path));
  const [times, holds] = [rounds.map(({ requestMs }) => requestMs), rounds.map(({ heldMs }) => heldMs)];
  const median = (all: readonly number[]) => all.toSorted((left, right) => left - right)[all.length >> 1];
  return { path, "median ms": median(times), "max ms": Math.max(...times), "held, median": median(holds), "held, max": Math.max(...holds) };
}

const parts = Object.entries(PARTS).filter(([name]) => name === (options.only ?? name));
if (parts.length === 0) throw new Error(`--only takes one of ${Object.keys(PARTS).join(", ")}`);
using folder = new TemporaryFolder("console-scale");
await using weir = await WeirProcess.start({ folder: folder.path, settings: { wal: `file:${join(folder.path, "wal")}?size=256MiB` } });
const origin = `http://127.0.0.1:${weir.httpPort}`;
const kafka = await KafkaConnection.open(weir.kafkaPort);
for (const [, { prepare }] of parts) await prepare(kafka, weir);
kafka.close();

const requests = [];
console.log(`The first request loads the console: ${await timeMs(() => get(`${origin}/api/v1/session`))} ms`);
for (const path of parts.flatMap(([, { paths }]) => paths)) requests.push(await measurePath(origin, path));
console.table(requests);

await using browser = await launchBrowser();
await using tab = await Tab.open(browser, origin);
// The start of Chromium's renderer is not the page's time.
await tab.page.goto("/login");
const steps = [];
for (const [part, { steps: ofPart }] of parts) {
  for (const [step, run] of Object.entries(ofPart)) steps.push({ part, step, ms: await timeMs(() => run(tab.page)) });
}
console.table(steps);
