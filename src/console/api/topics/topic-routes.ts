/** The HTTP routes that list, describe, create, fork and delete topics. */

import { createRoute } from "@hono/zod-openapi";
import { readCostReports, sumCosts } from "../../../client/admin/costs.ts";
import { findLiveIds, findUndo } from "../../../client/admin/deleted-topics.ts";
import { createFork } from "../../../client/admin/fork.ts";
import { findDeletionLosses } from "../../../client/admin/table-loss.ts";
import { createTopic, deleteTopic } from "../../../client/admin/topic-changes.ts";
import { findZoneWarning } from "../../../client/admin/topic-zones.ts";
import { LATEST } from "../../../client/consumer.ts";
import { findCopyWarnings, refuseLostSchemas } from "../../../client/registry/topic-subjects.ts";
import type { ImageView } from "../../../metadata/cluster-metadata.ts";
import { LINKS } from "../../../metadata/links/link-maps.ts";
import { findTenantOfMember, findTenantOfName } from "../../../metadata/maps/tenants.ts";
import { isRegistryTopic } from "../../../metadata/registry-notes.ts";
import { findCopy } from "../../../metadata/topics/copied-topics.ts";
import { Operation } from "../../../security/authorizer.ts";
import { type ApiRouter, answers, body, PROBLEMS, TopicPath } from "../api-router.ts";
import { mayOnCluster, mayOnTopic } from "../scope.ts";
import { readTopicStats } from "../stats/read-stats.ts";
import { addDeletedRoutes } from "./deleted-routes.ts";
import { addEmptyingRoute, addPartitionRoutes, readTopic } from "./partition-routes.ts";
import { addSettingRoutes } from "./setting-routes.ts";
import { listTopics } from "./topic-list.ts";
import { change, listSettings, NAME_FIELDS, refuseRowLosses } from "./topic-problems.ts";
import {
  CreatedFork,
  CreatedTopic,
  DeletionQuery,
  NewFork,
  NewTopic,
  TopicDetail,
  TopicList,
  TopicPrice,
  TopicQuery,
} from "./topic-schemas.ts";

export function addTopicRoutes(api: ApiRouter): void {
  addReads(api);
  addChanges(api);
  addPartitionRoutes(api);
  addEmptyingRoute(api);
  addSettingRoutes(api);
  addDeletedRoutes(api);
}

/**
 * Describes the cluster link that copies this topic, if there is one. Everybody who may describe the topic sees that, but a member of a
 * tenant does not see the link's name.
 */
function describeCopy(image: ImageView, topicId: string, principal: string): TopicDetail["copy"] {
  const entry = findCopy(image, topicId);
  if (entry === undefined) return null;
  const link = findTenantOfMember(image, principal) === undefined ? entry.link : "";
  return { link, forwards: LINKS.get(image, entry.link)?.forwards === true, isStopped: entry.state === "stopped" };
}

function addReads(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "get",
      path: "/topics",
      operationId: "listTopics",
      summary: "List the topics that the user may describe",
      request: { query: TopicQuery },
      responses: { 200: answers(TopicList, "One page of topics. Topics with equal stats are in order of name."), ...PROBLEMS },
    }),
    async (context) => context.json(await listTopics(context.var, context.req.valid("query")), 200),
  );

  api.openapi(
    createRoute({
      method: "get",
      path: "/topics/{topic}",
      operationId: "getTopic",
      summary: "Describe a topic",
      request: { params: TopicPath },
      responses: { 200: answers(TopicDetail, "The topic's size and rates, and what the user may do with it."), ...PROBLEMS },
    }),
    async (context) => {
      const { kafka } = context.var;
      const { name, topicId, isInternal, partitions } = await readTopic(kafka, context.req.valid("param").topic);
      const stats = await readTopicStats(kafka, [name]);

      const onTopic = (operation: Operation): boolean => mayOnTopic(context.var, operation, name);
      const onCluster = (operation: Operation): boolean => mayOnCluster(context.var, operation);
      const view = context.var.services.metadata.image.getTopic(name);
      const isOfRegistry = view !== undefined && isRegistryTopic(view);
      const allowed = {
        read: onTopic(Operation.READ),
        write: !isInternal && !isOfRegistry && onTopic(Operation.WRITE),
        delete: !isOfRegistry && (onTopic(Operation.DELETE) || onCluster(Operation.DELETE)),
        deleteRecords: onTopic(Operation.DELETE),
        empty: onTopic(Operation.DELETE) && !isInternal && !isOfRegistry,
        addPartitions: !isOfRegistry && onTopic(Operation.ALTER),
        describeSettings: onTopic(Operation.DESCRIBE_CONFIGS),
        changeSettings: onTopic(Operation.ALTER_CONFIGS),
        price: onCluster(Operation.DESCRIBE),
        describeLinks: onCluster(Operation.DESCRIBE),
      };
      const about = {
        name,
        id: topicId,
        isInternal,
        partitions: partitions.length,
        tenant: findTenantOfName(context.var.services.metadata.image, name)?.name ?? null,
        copy: describeCopy(context.var.services.metadata.image, topicId, context.var.user.principal),
      };
      const totals = { ...stats.get(name), ...stats.summarize(name, partitions.length) };
      return context.json({ ...about, ...totals, allowed, missing: stats.missing }, 200);
    },
  );

  api.openapi(
    createRoute({
      method: "get",
      path: "/topics/{topic}/price",
      operationId: "getTopicPrice",
      summary: "Estimate what a topic costs in the object store for a month",
      description: "Requires DESCRIBE on the cluster.",
      request: { params: TopicPath },
      responses: { 200: answers(TopicPrice, "The estimated cost, as in `weir cluster cost`."), ...PROBLEMS },
    }),
    async (context) => {
      const { kafka } = context.var;
      const { name } = await readTopic(kafka, context.req.valid("param").topic);
      const { topics, elapsedSeconds, service } = sumCosts(await kafka.retrying(() => readCostReports(kafka)), name);
      const { dollarsPerMonth = 0, objectBytes = 0 } = topics.find((topic) => topic.name === name) ?? {};
      return context.json({ dollarsPerMonth, service, objectBytes, measuredSeconds: elapsedSeconds }, 200);
    },
  );
}

function addChanges(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "post",
      path: "/topics",
      operationId: "createTopic",
      summary: "Create a topic",
      request: { body: body(NewTopic, "The topic to create. Its settings have Kafka's names, and text as values.") },
      responses: { 201: answers(CreatedTopic, "The topic exists."), ...PROBLEMS },
    }),
    async (context) => {
      const { kafka } = context.var;
      const { name, partitions, settings: given = {} } = context.req.valid("json");
      const settings = listSettings(given);
      const fields = { ...NAME_FIELDS, "invalid-partitions": "partitions", "policy-violation": "partitions" };
      const created = await change(context.var, { fields, settings: Object.keys(given) }, () =>
        createTopic(kafka, { name, partitions, settings }),
      );
      const warning = (await findZoneWarning(kafka, settings)) ?? null;
      return context.json({ name, id: created.topicId, partitions: created.partitions, warning }, 201);
    },
  );

  api.openapi(
    createRoute({
      method: "post",
      path: "/topics/{topic}/forks",
      operationId: "forkTopic",
      summary: "Create a topic that begins with the records of this one",
      description: "No record is copied. The fork has the partitions and the settings of its source, except those of its table.",
      request: { params: TopicPath, body: body(NewFork, "The fork to create. Its settings override those of the source.") },
      responses: { 201: answers(CreatedFork, "The fork exists."), ...PROBLEMS },
    }),
    async (context) => {
      const { kafka } = context.var;
      const source = context.req.valid("param").topic;
      const { name, atMs, settings = {}, withoutSchemas } = context.req.valid("json");
      const at = { kind: "place", timestamp: atMs === undefined ? LATEST : BigInt(atMs) } as const;
      const wanted = { name, at, settings: listSettings(settings), isUncleaned: false };
      // The topic to be forked is looked up once before `change` is called. Inside `change`, an invalid name of that topic would be
      // reported as an error in the new topic's name.
      await readTopic(kafka, source);
      await refuseLostSchemas(kafka, { source, name }, withoutSchemas);
      const fork = await change(context.var, { fields: NAME_FIELDS, settings: Object.keys(settings) }, async () =>
        createFork(kafka, await readTopic(kafka, source), wanted),
      );
      const ofSettings = fork.lacksSettings
        ? `topic ${name} has none of the settings of ${source}, because this user may not describe them`
        : ((await findZoneWarning(kafka, wanted.settings)) ?? fork.tableWarning);
      const warning = [ofSettings ?? [], await findCopyWarnings(kafka, { source, name })].flat().join("; ") || null;
      return context.json({ name, forkedAt: fork.forkedAt === undefined ? null : [...fork.forkedAt.values()].map(String), warning }, 201);
    },
  );

  api.openapi(
    createRoute({
      method: "delete",
      path: "/topics/{topic}",
      operationId: "deleteTopic",
      summary: "Delete a topic with its records",
      request: { params: TopicPath, query: DeletionQuery },
      responses: {
        204: {
          description:
            "The topic is deleted. Its forks stay. The header `Weir-Undelete-Ms` says how long it can be undeleted. 0 means not at all.",
        },
        ...PROBLEMS,
      },
    }),
    async (context) => {
      const [{ kafka }, { topic }, query] = [context.var, context.req.valid("param"), context.req.valid("query")];
      const isPurged = query.purge === "true";
      if (query.acceptDataLoss === "false") refuseRowLosses(await findDeletionLosses(kafka, [topic], isPurged));
      const ids = await findLiveIds(kafka, isPurged ? [topic] : []);
      await change(context.var, {}, () => deleteTopic(kafka, topic, isPurged, ids));
      const undeleteMs = isPurged ? 0 : (await findUndo(kafka))?.(topic).undeleteMs;
      if (undeleteMs !== undefined) context.header("Weir-Undelete-Ms", String(undeleteMs));
      return context.body(null, 204);
    },
  );
}
