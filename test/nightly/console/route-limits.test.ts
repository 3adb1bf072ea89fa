// Watches: src/console/access/http-memory.ts src/console/access/send-response.ts src/console/users/response-gate.ts test/chaos/http-limits
/** Every HTTP route at its limits and at ten times those, on a broker with 1 GiB. `-t WORDS` runs some of them. */
import { afterAll, beforeAll, expect } from "bun:test";
import { sendCrowd } from "../../chaos/http-limits/crowd.ts";
import { HEAVY, listHeavyCases } from "../../chaos/http-limits/heavy-cases.ts";
import { LimitedBroker, MEBIBYTE, USERS } from "../../chaos/http-limits/limited-broker.ts";
import { type Case, listRouteCases, SCRATCH } from "../../chaos/http-limits/route-cases.ts";
import { HTTP_ROUTES } from "../../chaos/leaks/entries.ts";
import type { ApiDocument } from "../../support/api-operations.ts";
import { canLimitMemory, noLimitedMemory } from "../../support/limited-memory.ts";
import { basicLogin } from "../../support/secured-broker.ts";
import { testIf } from "../../support/tools.ts";

const check = (name: string, body: () => Promise<void>) => testIf(canLimitMemory, noLimitedMemory)(name, body, 600_000);
const LOGINS = USERS.map((user) => basicLogin(user));
/** The route for tokens is in no table of routes. */
const ROUTES = [...HTTP_ROUTES, "POST /iceberg/v1/oauth/tokens"];
/** These reads find nothing in any cluster, or in one without the state that they are about. */
const WITHOUT_DATA = /\/views\/:table$|\/dead-letters$|\/metadata$|\/validation\/|\/(?:config|mode)\/:subject$/;

let broker: LimitedBroker;
let document: ApiDocument;
const totals = { cases: 0, requests: 0, peakMiB: 0 };

beforeAll(async () => {
  if (!canLimitMemory) return;
  broker = new LimitedBroker();
  await broker.start();
  document = await broker.must("GET /api/v1/openapi.json");
}, 600_000);

afterAll(async () => {
  await broker?.[Symbol.asyncDispose]();
  console.log(`${ROUTES.length} routes: ${JSON.stringify(totals)}`);
}, 60_000);

/** Returns the status of the first case. Fails if the broker dies, or if a request gets neither a result nor a reason. */
async function run(title: string, cases: readonly Case[]): Promise<number> {
  await broker.revive();
  await broker.ask("POST /api/v1/topics", { name: SCRATCH.topic, partitions: 1 });
  const { memory, weir } = broker;
  const [killsBefore, startedMs, statuses, unclear] = [memory.countKills(), performance.now(), [] as number[], new Set<string>()];
  let peakBytes = 0;
  using _sampling = setInterval(() => (peakBytes = Math.max(peakBytes, memory.readUsedBytes())), 20);
  for (const each of cases) {
    // Up to its limit there is one user. Above it there are four, who also leave their responses unread.
    const isExcess = each.name === "crowd x10";
    const outcomes = await sendCrowd(weir.httpPort, each, each.count, isExcess ? LOGINS : LOGINS.slice(0, 1), isExcess);
    if (outcomes.every(({ status }) => status === 429 || status === 503))
      unclear.add(`${each.name}: nobody is served: ${outcomes[0]!.text}`);
    for (const { status, text } of outcomes) {
      statuses.push(status);
      // The runtime rejects a head above 16 KiB, and sends no body.
      const hasReason = text !== "" || status === 431 || each.method === "HEAD";
      // Confluent's API has status 500 for a busy registry, with this code, which its clients retry.
      const isFailure = status === 500 && !text.includes('"error_code":50002');
      if (status === 0 || isFailure || (status >= 400 && !hasReason)) unclear.add(`${each.name}: ${status} ${text}`);
    }
    totals.cases++;
    if (memory.countKills() > killsBefore) break;
  }
  const peakMiB = Math.round(peakBytes / MEBIBYTE);
  totals.requests += statuses.length;
  totals.peakMiB = Math.max(totals.peakMiB, peakMiB);
  const counts = Array.from(Map.groupBy(statuses, Number), ([status, { length }]) => `${length} x ${status}`).join(", ");
  console.log(`${title}: ${counts}; ${peakMiB} MiB, ${Math.round(performance.now() - startedMs)} ms`);
  expect({ kills: memory.countKills() - killsBefore, hasExited: weir.hasExited, unclear: [...unclear] }).toEqual({
    kills: 0,
    hasExited: false,
    unclear: [],
  });
  // The clients are gone, so their memory is free for a large response.
  await broker.must("GET /api/v1/topics/bulk/records?limit=1");
  return statuses[0]!;
}

for (const [name, [, , status = 200]] of Object.entries(HEAVY))
  check(`heavy: ${name}`, async () => expect(await run(name, listHeavyCases(name))).toBe(status));

for (const route of ROUTES)
  check(`route: ${route}`, async () => {
    const status = await run(route, listRouteCases(route, document, broker));
    // A read that finds nothing would show nothing.
    if (/^(?:GET|HEAD) /.test(route) && !WITHOUT_DATA.test(route)) expect(status).toBeLessThan(300);
  });
