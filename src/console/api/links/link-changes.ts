/** The HTTP routes that create, promote, fail over and delete cluster links. They need ALTER on the cluster, also for a dry run. */
import { createRoute } from "@hono/zod-openapi";
import type { TopicResult } from "../../../protocol/links/link-call.ts";
import type * as Report from "../../../protocol/links/link-reports.ts";
import { type ApiRouter, answers, body, PROBLEMS, toInt64 } from "../api-router.ts";
import { ApiProblem } from "../problems.ts";
import { ask } from "./link-requests.ts";
import { Failover, LinkDeletionQuery, LinkPath, LinkPlan, NewLink, Promotion, SwitchResult } from "./link-schemas.ts";
import { showProblem } from "./link-views.ts";

function showPlan(plan: Report.LinkPlan): LinkPlan {
  const { sourceClusterId, estimatedSeconds } = plan;
  return {
    ...{ sourceClusterId, estimatedSeconds, groups: plan.groups.length, acls: plan.aclCount, quotas: plan.quotaCount },
    topics: plan.topics.map(({ topic, partitions, records, sizeBytes }) => ({ topic, partitions, records: String(records), sizeBytes })),
    warnings: plan.warnings.map(showProblem),
    obstacles: plan.obstacles.map(showProblem),
  };
}

function showResults(results: readonly TopicResult[]): SwitchResult {
  const topics = results.map(({ topic, outcome, problem, pauseMs = null, lossSeconds = null, lostRecords }) => {
    return { topic, outcome, problem: problem ? showProblem(problem) : null, pauseMs, lossSeconds, lostRecords: toInt64(lostRecords) };
  });
  return { topics };
}

export function addLinkChanges(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "post",
      path: "/links",
      operationId: "createLink",
      summary: "Create a cluster link, which copies topics from another cluster",
      request: { body: body(NewLink, "The link to create. The fields match the options of `weir link create`.") },
      responses: { 200: answers(LinkPlan, "The result of a dry run."), 201: answers(LinkPlan, "The link is created."), ...PROBLEMS },
    }),
    async (context) => {
      const { name, dryRun: isDryRun, from, tenant, ...rest } = context.req.valid("json");
      const wish = { ...rest, ...(from !== undefined && { from }), ...(tenant !== undefined && { tenant }) };
      const { plan, isApplied } = await ask(context.var.kafka, { verb: "create", name, wish, isDryRun });
      if (isApplied || isDryRun) return context.json(showPlan(plan), isApplied ? 201 : 200);
      const { message = "the link was not created", remedy = "a dry run lists the reasons" } = plan.obstacles[0] ?? {};
      throw new ApiProblem(409, "link-obstructed", message, { remedy });
    },
  );

  api.openapi(
    createRoute({
      method: "delete",
      path: "/links/{link}",
      operationId: "deleteLink",
      summary: "Delete a link",
      request: { params: LinkPath, query: LinkDeletionQuery },
      responses: { 204: { description: "The link is gone. Promoted and failed-over topics stay." }, ...PROBLEMS },
    }),
    async (context) => {
      const { deleteTopics, acceptDataLoss } = context.req.valid("query");
      const choice = { deletesTopics: deleteTopics === "true", ...(acceptDataLoss === "true" && ({ acceptsLoss: true } as const)) };
      await ask(context.var.kafka, { verb: "delete", name: context.req.valid("param").link, ...choice });
      return context.body(null, 204);
    },
  );
  addSwitches(api);
}

function addSwitches(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "post",
      path: "/links/{link}/promote",
      operationId: "promoteLink",
      summary: "Promote the copies of a link to ordinary topics, without loss",
      request: { params: LinkPath, body: body(Promotion, "The topics to promote. It is a dry run unless `dryRun` is false.") },
      responses: { 200: answers(SwitchResult, "The outcome of each topic. The promotion of some topics can be rejected."), ...PROBLEMS },
    }),
    async (context) => {
      const { topics, dryRun: isDryRun, force: isForced } = context.req.valid("json");
      const answer = await ask(context.var.kafka, { verb: "promote", name: context.req.valid("param").link, topics, isDryRun, isForced });
      return context.json(showResults(answer.topics), 200);
    },
  );

  api.openapi(
    createRoute({
      method: "post",
      path: "/links/{link}/failover",
      operationId: "failOverLink",
      summary: "Fail over the copies of a link, without contacting the source",
      request: { params: LinkPath, body: body(Failover, "The topics to fail over. Nothing is changed unless `acceptDataLoss` is true.") },
      responses: { 200: answers(SwitchResult, "The loss of each topic."), ...PROBLEMS },
    }),
    async (context) => {
      const { topics, acceptDataLoss: acceptsLoss } = context.req.valid("json");
      const answer = await ask(context.var.kafka, { verb: "failover", name: context.req.valid("param").link, topics, acceptsLoss });
      return context.json(showResults(answer.topics), 200);
    },
  );
}
