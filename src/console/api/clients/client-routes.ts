/**
 * The HTTP routes that list the client applications of the cluster, and the findings. A finding is a detected problem that causes no error,
 * such as a consumer group that keeps rebalancing.
 */
import { createRoute } from "@hono/zod-openapi";
import { readApplications } from "../../../client/admin/clients/read-applications.ts";
import { readKnownFindings } from "../../../client/admin/findings/known-findings.ts";
import { type ApiRouter, answers, PROBLEMS } from "../api-router.ts";
import { takePage } from "../paging.ts";
import { listClients } from "./client-list.ts";
import { ClientList, ClientQuery, FindingList, FindingQuery } from "./client-schemas.ts";
import { addSilenceRoutes } from "./silence-routes.ts";

export function addClientRoutes(api: ApiRouter): void {
  addSilenceRoutes(api);
  api.openapi(
    createRoute({
      method: "get",
      path: "/clients",
      operationId: "listClients",
      summary: "List the applications that use the cluster, with their errors, findings and hints",
      description:
        "DESCRIBE on the cluster shows all applications. A tenant's administrator sees those of its members. Other users see their own.",
      request: { query: ClientQuery },
      responses: { 200: answers(ClientList, "One page of applications. Those with problems come first."), ...PROBLEMS },
    }),
    async (context) => {
      const query = context.req.valid("query");
      const { kafka } = context.var;
      const [{ applications, missing, omittedCount, forgottenCount }, known] = await Promise.all([
        readApplications(kafka, { topic: query.topic, id: query.application, trends: query.application === undefined ? undefined : "all" }),
        readKnownFindings(kafka),
      ]);
      return context.json(
        { ...listClients(applications, known, query, kafka.options.clock.wallMs()), missing, omittedCount, forgottenCount },
        200,
      );
    },
  );
  api.openapi(
    createRoute({
      method: "get",
      path: "/findings",
      operationId: "listFindings",
      summary: "List the findings about groups, transactions, topics and applications",
      description:
        "A finding is trouble that causes no error, such as a group that keeps rebalancing. Users see those whose names they may describe.",
      request: { query: FindingQuery },
      responses: { 200: answers(FindingList, "One page of findings. Warnings come before notes."), ...PROBLEMS },
    }),
    async (context) => {
      const { group, topic, ...page } = context.req.valid("query");
      const { findings, unchecked } = await readKnownFindings(context.var.kafka, { group, topic });
      return context.json({ items: takePage(findings, page), total: findings.length, unchecked }, 200);
    },
  );
}
