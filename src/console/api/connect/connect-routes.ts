/** The HTTP routes for Kafka Connect. Connect knows only the broker's credentials, so the user's permissions are checked here. */

import { createRoute } from "@hono/zod-openapi";
import { logAction } from "../../../api/audit.ts";
import { Trouble } from "../../../base/trouble.ts";
import { startListing } from "../../../client/start-listing.ts";
import { readConnectSettings } from "../../../config/security/connect-settings.ts";
import { AclResource, CLUSTER_NAME, Operation } from "../../../security/authorizer.ts";
import type { ConsoleServices } from "../../console-services.ts";
import { toWho } from "../../users/http-user.ts";
import { type ApiRouter, answers, PageQuery, PROBLEMS } from "../api-router.ts";
import { matches, sortBy, takePage } from "../paging.ts";
import { ApiProblem } from "../problems.ts";
import { mayOnCluster, type Scope } from "../scope.ts";
import { ConnectClient, type RawConnector, WorkerTrouble } from "./connect-client.ts";
import { ConnectorDetail, ConnectorList, ConnectorPath, RestartQuery, TaskPath } from "./connect-schemas.ts";
import { describeInstances, hasFailure, readRows } from "./connector-views.ts";

const STATUSES: Readonly<Record<string, number>> = { "connector-not-found": 404, "connect-rejected": 409, "connect-rebalancing": 409 };

/**
 * Returns the Kafka Connect client if the user may do `operation` on the cluster, and throws otherwise. `api` names the request in the
 * audit log.
 */
type Authorize = (scope: Scope, operation: Operation, api: string) => ConnectClient;

/** Returns the connector's name from the path. URLs drop the segments "." and "..", so such names arrive with a leading "~". */
const nameOf = ({ connector }: { connector: string }): string => connector.replace(/^~/, "");

export function addConnectRoutes(api: ApiRouter, services: ConsoleServices): void {
  const settings = readConnectSettings(services.config);
  const client = settings && new ConnectClient(settings, services);
  const authorize: Authorize = (scope, operation, request) => {
    if (!services.authorizer.isAllowed(toWho(scope.user), operation, AclResource.CLUSTER, CLUSTER_NAME, false, request)) {
      const message = "connectors are shown only with DESCRIBE on the cluster, and changed only with ALTER";
      throw new ApiProblem(403, "cluster-authorization-failed", message);
    }
    if (client !== undefined) return client;
    throw new ApiProblem(404, "connect-not-configured", "no Kafka Connect cluster is configured at this broker", {
      remedy: "set console.connect.urls to the addresses of its workers",
    });
  };
  addReads(api, authorize);
  addChanges(api, authorize);
}

function toConnectProblem(error: unknown, isChange: boolean): unknown {
  if (!(error instanceof Trouble)) return error;
  const status = (isChange ? STATUSES[error.code] : undefined) ?? 503;
  const mayTakeEffect = isChange && status === 503 && error instanceof WorkerTrouble && !error.isUnsent;
  const remedy = mayTakeEffect ? `${error.remedy}. The change can still take effect` : error.remedy;
  return new ApiProblem(status, error.code, error.message, { remedy });
}

function addReads(api: ApiRouter, authorize: Authorize): void {
  const readConnectors = (scope: Scope): Promise<readonly RawConnector[]> =>
    authorize(scope, Operation.DESCRIBE, "connector list")
      .readConnectors()
      .catch((error: unknown) => Promise.reject(toConnectProblem(error, false)));

  api.openapi(
    createRoute({
      method: "get",
      path: "/connectors",
      operationId: "listConnectors",
      summary: "List the connectors of Kafka Connect with their states and lag",
      description: "Requires `console.connect.urls`, and DESCRIBE on the cluster.",
      request: { query: PageQuery },
      responses: {
        200: answers(ConnectorList, "One page of connectors. Those with a failure come first, and the others follow by name."),
        ...PROBLEMS,
      },
    }),
    async (context) => {
      const query = context.req.valid("query");
      const isFound = matches(query.search);
      const found = (await readConnectors(context.var)).filter(({ name }) => isFound(name));
      const slices = startListing(context.var.services);
      const byName = await sortBy(slices, found, ({ name }) => name, "asc");
      const sorted = await sortBy(slices, byName, (each) => Number(hasFailure(each)), "desc");
      return context.json({ items: await readRows(context.var, takePage(sorted, query)), total: found.length }, 200);
    },
  );

  api.openapi(
    createRoute({
      method: "get",
      path: "/connectors/{connector}",
      operationId: "getConnector",
      summary: "Describe a connector with its tasks, errors and settings",
      description: "Requires DESCRIBE on the cluster. Settings and errors show only what is known to be no secret.",
      request: { params: ConnectorPath },
      responses: { 200: answers(ConnectorDetail, "The connector."), ...PROBLEMS },
    }),
    async (context) => {
      const name = nameOf(context.req.valid("param"));
      const connector = (await readConnectors(context.var)).find((each) => each.name === name);
      if (connector === undefined) throw new ApiProblem(404, "connector-not-found", "Kafka Connect has no such connector");
      const [row] = await readRows(context.var, [connector]);
      const instances = describeInstances(connector, mayOnCluster(context.var, Operation.DESCRIBE_CONFIGS));
      return context.json({ ...row!, ...instances, allowed: { change: mayOnCluster(context.var, Operation.ALTER) } }, 200);
    },
  );
}

const CHANGE = {
  method: "post",
  description: "Requires ALTER on the cluster. During a rebalance of Kafka Connect, the status can be 409.",
  responses: { 202: { description: "Kafka Connect has accepted the request. The states change a moment later." }, ...PROBLEMS },
} as const;

function addChanges(api: ApiRouter, authorize: Authorize): void {
  const change = async (scope: Scope, verb: string, name: string, method: "PUT" | "POST", action: string, detail = ""): Promise<void> => {
    const { authorizer, config, logger } = scope.services;
    const request = `connector ${verb}`;
    const client = authorize(scope, Operation.ALTER, request);
    const audit = (result: string): void => {
      if (authorizer.isEnabled || config.get("audit.log") !== "")
        logAction(logger, toWho(scope.user), JSON.stringify(name) + detail, { api: request, count: 1, result });
    };
    try {
      await client.change(name, method, action);
    } catch (error) {
      if (error instanceof Trouble) audit(error.code);
      throw toConnectProblem(error, true);
    }
    audit("NONE");
  };

  for (const [verb, summary] of [
    ["pause", "Pause a connector and its tasks"],
    ["resume", "Resume a paused or stopped connector"],
  ] as const) {
    const path = `/connectors/{connector}/${verb}` as const;
    api.openapi(
      createRoute({ ...CHANGE, path, operationId: `${verb}Connector`, summary, request: { params: ConnectorPath } }),
      async (context) => {
        await change(context.var, verb, nameOf(context.req.valid("param")), "PUT", verb);
        return context.body(null, 202);
      },
    );
  }

  api.openapi(
    createRoute({
      ...CHANGE,
      path: "/connectors/{connector}/restart",
      operationId: "restartConnector",
      summary: "Restart a connector and its tasks",
      request: { params: ConnectorPath, query: RestartQuery },
    }),
    async (context) => {
      const { onlyFailed } = context.req.valid("query");
      const [action, detail] = [`restart?includeTasks=true&onlyFailed=${onlyFailed}`, onlyFailed === "true" ? ", only failed" : ""];
      await change(context.var, "restart", nameOf(context.req.valid("param")), "POST", action, detail);
      return context.body(null, 202);
    },
  );

  api.openapi(
    createRoute({
      ...CHANGE,
      path: "/connectors/{connector}/tasks/{task}/restart",
      operationId: "restartConnectorTask",
      summary: "Restart one task of a connector",
      request: { params: TaskPath },
    }),
    async (context) => {
      const path = context.req.valid("param");
      await change(context.var, "restart", nameOf(path), "POST", `tasks/${path.task}/restart`, `, task ${path.task}`);
      return context.body(null, 202);
    },
  );
}
