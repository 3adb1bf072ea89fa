/** The HTTP routes for the cluster as a whole. */
import { createRoute, z } from "@hono/zod-openapi";
import { readClusterEvents } from "../../../client/admin/cluster-events.ts";
import { EVENTS_MAX } from "../../../protocol/broker-report.ts";
import { type ApiRouter, answers, PROBLEMS, TopicName, wholeNumber } from "../api-router.ts";
import { readHistory } from "../stats/read-stats.ts";
import { History, HistoryRange } from "../stats/stats-schemas.ts";
import { ClusterEventList, ClusterOverview } from "./cluster-schemas.ts";
import { readOverview } from "./read-overview.ts";

export function addClusterRoutes(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "get",
      path: "/cluster",
      operationId: "describeCluster",
      summary: "Show the cluster's health, its totals and what needs attention",
      responses: { 200: answers(ClusterOverview, "The current state of the cluster."), ...PROBLEMS },
    }),
    async (context) => context.json(await readOverview(context.var.kafka, context.var.services), 200),
  );
  api.openapi(
    createRoute({
      method: "get",
      path: "/cluster/events",
      operationId: "listClusterEvents",
      summary: "List broker events: starts, stops, failures and failovers",
      request: { query: z.object({ limit: wholeNumber(1, EVENTS_MAX).default(50), broker: wholeNumber(0, 0x7fff_ffff).optional() }) },
      responses: { 200: answers(ClusterEventList, "The cluster events of the last 30 days at most."), ...PROBLEMS },
    }),
    async (context) => {
      const { events = [], total = 0 } = (await readClusterEvents(context.var.kafka, context.req.valid("query"))) ?? {};
      return context.json({ items: [...events], total }, 200);
    },
  );
  api.openapi(
    createRoute({
      method: "get",
      path: "/cluster/history",
      operationId: "readHistory",
      summary: "Show the rates and the latency of the last hour or day",
      description:
        "Older steps are averages over a longer time. For topics, that is a minute after five minutes, and an hour after an hour.",
      request: { query: z.object({ topic: TopicName.optional(), range: HistoryRange }) },
      responses: { 200: answers(History, "The history of the topic, or of all topics that the user may describe."), ...PROBLEMS },
    }),
    async (context) => {
      const { topic, range } = context.req.valid("query");
      // This call rejects if the topic does not exist, or if the user may not describe it.
      if (topic !== undefined) await context.var.kafka.topics([topic]);
      return context.json(await readHistory(context.var.kafka, range, topic), 200);
    },
  );
}
