/** The route for the applications that use the cluster. */
import { createRoute } from "@hono/zod-openapi";
import { isTool, listProblems } from "../../../client/admin/clients/add-applications.ts";
import { readApplications } from "../../../client/admin/clients/read-applications.ts";
import { type ApiRouter, answers, PROBLEMS } from "../api-router.ts";
import { matches, takePage } from "../paging.ts";
import { ClientList, ClientQuery } from "./client-schemas.ts";

export function addClientRoutes(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "get",
      path: "/clients",
      operationId: "listClients",
      summary: "List the applications that use the cluster, with their errors and hints",
      description:
        "DESCRIBE on the cluster shows all applications. A tenant's administrator sees those of its members. Other users see their own.",
      request: { query: ClientQuery },
      responses: { 200: answers(ClientList, "One page of applications. Those with problems come first."), ...PROBLEMS },
    }),
    async (context) => {
      const query = context.req.valid("query");
      const request = { topic: query.topic, id: query.application };
      const { applications, missing, omittedCount, forgottenCount } = await readApplications(context.var.kafka, request);
      const isFound = matches(query.search);
      const found = applications
        .filter((application) => query.tools === "true" || query.application !== undefined || !isTool(application))
        .filter((application) => query.problems === "false" || listProblems(application).length > 0)
        .filter(({ clientId, principal, software, addresses }) => isFound([clientId, principal, ...software, ...addresses].join("\0")));
      return context.json({ items: takePage(found, query), total: found.length, missing, omittedCount, forgottenCount }, 200);
    },
  );
}
