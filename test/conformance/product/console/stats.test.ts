/** Live stats show only what a user may describe. */
import { afterAll, beforeAll, expect } from "bun:test";
import type { BrokerList, ClusterOverview } from "../../../../src/console/api/cluster/cluster-schemas.ts";
import { askUntil } from "../../../support/local-brokers.ts";
import { basicLogin, ROOT, SecuredBroker } from "../../../support/secured-broker.ts";
import { testIf } from "../../../support/tools.ts";
import { hasWeir, weirMissing } from "../../../support/weir-process.ts";

const check = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing)(name, body, 300_000);
const GRANT = { role: "producer", principal: "User:olga", scope: [{ resource: "TOPIC", name: "open" }] };
let broker: SecuredBroker;

beforeAll(async () => {
  if (!hasWeir) return;
  broker = await SecuredBroker.start(["olga", "vera", "nobody"]);
  await broker.must("POST", "/access/roles/grant", GRANT);
  await broker.must("POST", "/access/roles/grant", { role: "viewer", principal: "User:vera" });
  await Promise.all([
    broker.run(["produce", "open"], { stdin: "x\n".repeat(10) }),
    broker.run(["produce", "secret"], { stdin: "x\n".repeat(70) }),
  ]);
}, 300_000);
afterAll(() => broker?.[Symbol.asyncDispose]());

const get = (user: string, path: string) => broker.fetch("GET", path, undefined, basicLogin(user));
const overviewOf = (user: string) => broker.must<ClusterOverview>("GET", "/cluster", undefined, basicLogin(user));

async function* readEvents(answer: Response): AsyncGenerator<{ readonly name: string; readonly data: unknown }> {
  let text = "";
  for await (const chunk of answer.body!) {
    const blocks = (text + Buffer.from(chunk).toString()).split("\n\n");
    text = blocks.pop()!;
    for (const [, name, data] of blocks.join("\n").matchAll(/^event: (.*)\ndata: (.*)$/gm)) yield { name: name!, data: JSON.parse(data!) };
  }
}

check("a user with permissions on one topic sees only its stats, one without permissions nothing, and neither is logged", async () => {
  const all = await askUntil(
    () => overviewOf(ROOT),
    ({ totals }) => totals?.producedRecords === 8,
  );
  expect(all).toMatchObject({
    health: { status: "healthy" },
    counts: { topics: 2, brokers: 1 },
    busiestTopics: [{ name: "secret" }, { name: "open" }],
  });
  const logged = broker.weir.log().length;
  const { name, ...ofOpen } = all.busiestTopics[1]!;
  const ofCluster = { health: { status: "unknown" }, latency: null, wal: null, attention: [] };
  expect(await overviewOf("olga")).toMatchObject({
    ...ofCluster,
    totals: ofOpen,
    busiestTopics: [{ name }],
    counts: { topics: 1, partitions: 1, brokers: null, connections: null },
  });
  const nothing = await overviewOf("nobody");
  expect(nothing).toMatchObject({ ...ofCluster, totals: null, busiestTopics: [] });
  expect(new Set(Object.values(nothing.counts))).toEqual(new Set([null]));
  const events = await Array.fromAsync(readEvents(await get("olga", "/events?watch=brokers&topics=open,secret&rounds=1")));
  expect(events).toMatchObject([
    { name: "problem", data: { code: "cluster-authorization-failed" } },
    {
      name: "topics",
      data: {
        topics: [
          { name: "open", producedRecords: 1 },
          { name: "secret", producedRecords: 0, storedBytes: 0 },
        ],
      },
    },
  ]);
  // A refusal that is logged shows that the log has arrived up to here.
  expect((await get("vera", "/brokers")).status).toBe(200);
  expect((await broker.fetch("POST", "/brokers/1/undrain", {}, basicLogin("vera"))).status).toBe(403);
  await askUntil(
    async () => broker.weir.log().slice(logged),
    (log) => log.includes("User:vera"),
  );
  expect(broker.weir.log().slice(logged)).not.toMatch(/olga|nobody/);
});

check("brokers and the history of a hidden topic are refused, and the only broker cannot be drained", async () => {
  const statuses = ["/brokers", "/cluster/history?topic=secret", "/cluster/history?topic=open"].map(
    async (path) => (await get("olga", path)).status,
  );
  expect(await Promise.all(statuses)).toEqual([403, 403, 200]);
  expect((await get(ROOT, "/cluster/history?topic=absent")).status).toBe(404);
  expect(((await (await get("vera", "/brokers")).json()) as BrokerList).mayAlter).toBe(false);
  expect(await (await broker.fetch("POST", "/brokers/1/drain", {})).json()).toMatchObject({ code: "no-other-broker" });
});

check("a revoked right ends the stats of an open stream", async () => {
  const seen: (number | null)[] = [];
  for await (const { data } of readEvents(await get("olga", "/events?rounds=10"))) {
    seen.push((data as ClusterOverview).counts.topics);
    if (seen.length === 1) await broker.must("POST", "/access/roles/revoke", GRANT);
    if (seen.at(-1) === null) break;
  }
  expect([seen[0], seen.at(-1)]).toEqual([1, null]);
});
