/**
 * Loads the code of the HTTP applications in short steps, because producers wait while the event loop evaluates a module
 * (docs/decisions/0050-the-console-stays-on-the-event-loop.md).
 *
 * Nearly all of the loading time goes into building zod schemas. So each library and each file of schemas is one step, and is listed after
 * those that it imports. `test/unit/console/load-apps.test.ts` fails if a file is missing here.
 */
import type { Clock } from "../base/clock.ts";
import { noteWork } from "../base/work/loop-work.ts";
import type { LoginParts } from "./access/logins.ts";
import type { StopGate } from "./access/stop-gate.ts";
import type { ConsoleServices } from "./console-services.ts";
import type { HttpHandler } from "./http-listener.ts";

/**
 * The pause between two steps of loading the console's code. Each step blocks the event loop. The pause lets the Kafka requests that were
 * delayed finish before the next step. They need several event-loop iterations and a WAL commit.
 */
const REST_MS = 3;

type Step = () => unknown;

/** Makes a loading step that builds a throwaway zod schema, because the first schema of a type takes as long as 50 later ones. */
const buildFirst = (build: (zod: typeof import("@hono/zod-openapi").z) => unknown): Step => {
  return async () => build((await import("@hono/zod-openapi")).z);
};

const SHARED_STEPS: readonly Step[] = [
  () => import("hono"),
  () => import("zod/v4/locales"),
  () => import("zod/v4/core"),
  () => import("zod"),
  () => import("@hono/zod-openapi"),
  () => import("node:zlib"),
  buildFirst((z) => z.string().regex(/./).max(1).refine(Boolean).openapi({})),
  buildFirst((z) => z.number().int().min(0).max(1)),
  buildFirst((z) => z.object({ first: z.enum(["first"]).optional().nullable().default(null) })),
  () => import("../protocol/report-schemas.ts"),
  () => import("./api/api-router.ts"),
  () => import("../client/registry/answers.ts"),
  () => import("./api/records/record-schemas.ts"),
];

const API_STEPS: readonly Step[] = [
  () => import("../client/admin/result-schemas.ts"),
  () => import("./api/records/produce-schemas.ts"),
  () => import("./api/stats/stats-schemas.ts"),
  () => import("./api/cluster/cluster-schemas.ts"),
  () => import("./api/connect/connect-schemas.ts"),
  () => import("./api/groups/group-schemas.ts"),
  () => import("./api/groups/change-schemas.ts"),
  () => import("./api/clients/client-schemas.ts"),
  () => import("./api/groups/fact-schemas.ts"),
  () => import("./api/links/link-schemas.ts"),
  () => import("./api/permissions/permission-schemas.ts"),
  () => import("./api/schemas/subject-schemas.ts"),
  () => import("./api/session/session-schemas.ts"),
  () => import("./api/tables/table-schemas.ts"),
  () => import("./api/tenants/tenant-schemas.ts"),
  () => import("./api/topics/topic-schemas.ts"),
  () => import("./api/cluster/broker-routes.ts"),
  () => import("./api/cluster/event-routes.ts"),
  () => import("./api/records/record-routes.ts"),
];

async function rest(clock: Clock): Promise<void> {
  await clock.sleep(REST_MS);
  noteWork("loading the console");
}

async function runSteps(clock: Clock, steps: readonly Step[]): Promise<void> {
  for (const step of steps) {
    await step();
    await rest(clock);
  }
}

export async function loadConsoleApp(services: ConsoleServices, parts: LoginParts, closed: AbortSignal): Promise<HttpHandler> {
  const { clock } = services;
  await runSteps(clock, [...SHARED_STEPS, ...API_STEPS]);
  const { makeConsoleApp } = await import("./console-app.ts");
  return makeConsoleApp(services, parts, closed, () => rest(clock));
}

export async function loadProxyApp(services: ConsoleServices, parts: LoginParts, stopGate: StopGate): Promise<HttpHandler> {
  await runSteps(services.clock, SHARED_STEPS);
  const { makeProxyApp } = await import("./rest-proxy/proxy-app.ts");
  return makeProxyApp(services, parts, stopGate);
}
