/** The HTTP routes that list, undelete and purge deleted topics. */

import { createRoute } from "@hono/zod-openapi";
import { findDeleted, listDeleted, purgeDeleted, undeleteTopic } from "../../../client/admin/deleted-topics.ts";
import { findPurgeLoss } from "../../../client/admin/table-loss.ts";
import type { KafkaClient } from "../../../client/kafka-client.ts";
import { findCopyWarnings, refuseLostSchemas } from "../../../client/registry/topic-subjects.ts";
import type { DeletedTopic } from "../../../protocol/topics/deleted-topics.ts";
import { Operation } from "../../../security/authorizer.ts";
import { type ApiRouter, answers, body, PageQuery, PROBLEMS } from "../api-router.ts";
import { matches, takePage } from "../paging.ts";
import { mayOnCluster, mayOnTopic } from "../scope.ts";
import { change, listSettings, NAME_FIELDS, refuseRowLosses } from "./topic-problems.ts";
import { CreatedTopic, DeletedTopicList, DeletedTopicPath, PurgeQuery, Undeletion } from "./topic-schemas.ts";

async function findOne(kafka: KafkaClient, { topic, id }: { readonly topic: string; readonly id: string }): Promise<DeletedTopic> {
  return (await kafka.retrying(() => findDeleted(kafka, { name: topic, topicId: id })))[0]!;
}

export function addDeletedRoutes(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "get",
      path: "/deleted-topics",
      operationId: "listDeletedTopics",
      summary: "List the deleted topics that can be undeleted",
      request: { query: PageQuery },
      responses: { 200: answers(DeletedTopicList, "The events, newest first."), ...PROBLEMS },
    }),
    async (context) => {
      const { kafka } = context.var;
      const query = context.req.valid("query");
      const { topics, undeleteMs, obstacle } = await kafka.retrying(() => listDeleted(kafka));
      const isFound = matches(query.search);
      const found = topics.filter(({ name }) => isFound(name));

      const items = takePage(found, query).map(({ topicId, isRecreated: _, ...topic }) => {
        const undelete = mayOnTopic(context.var, Operation.READ, topic.name);
        const purge = mayOnTopic(context.var, Operation.DELETE, topic.name) || mayOnCluster(context.var, Operation.DELETE);
        return { ...topic, id: topicId, allowed: { undelete, purge } };
      });
      return context.json({ items, total: found.length, undeleteMs, obstacle }, 200);
    },
  );

  api.openapi(
    createRoute({
      method: "post",
      path: "/deleted-topics/{topic}/{id}/undelete",
      operationId: "undeleteTopic",
      summary: "Restore a deleted topic, or the records from before retention was shortened",
      description: "The topic has a new id, and its groups' offsets. It replaces a topic that was created automatically under its name.",
      request: {
        params: DeletedTopicPath,
        body: body(Undeletion, "The name and settings of the restored topic. These settings override its former ones."),
      },
      responses: { 201: answers(CreatedTopic, "The topic exists."), ...PROBLEMS },
    }),
    async (context) => {
      const { kafka } = context.var;
      const source = await findOne(kafka, context.req.valid("param"));
      const { name = source.name, settings = {}, replace, withoutSchemas } = context.req.valid("json");
      await refuseLostSchemas(kafka, { source: source.name, name }, withoutSchemas);
      const listed = listSettings(settings);
      const { topicId, warning: ofSettings } = await change(context.var, { fields: NAME_FIELDS, settings: Object.keys(settings) }, () =>
        undeleteTopic(kafka, source, { name, settings: listed, replaces: replace }),
      );
      const warning = [ofSettings ?? [], await findCopyWarnings(kafka, { source: source.name, name })].flat().join("; ") || null;
      return context.json({ name, id: topicId, partitions: source.partitions, warning }, 201);
    },
  );

  api.openapi(
    createRoute({
      method: "delete",
      path: "/deleted-topics/{topic}/{id}",
      operationId: "purgeDeletedTopic",
      summary: "Purge a deleted topic permanently",
      request: { params: DeletedTopicPath, query: PurgeQuery },
      responses: { 204: { description: "The topic can no longer be undeleted. A live topic of that name stays." }, ...PROBLEMS },
    }),
    async (context) => {
      const { kafka } = context.var;
      const found = await findOne(kafka, context.req.valid("param"));
      if (context.req.valid("query").acceptDataLoss === "false") refuseRowLosses([findPurgeLoss(found)]);
      await change(context.var, {}, () => purgeDeleted(kafka, found));
      return context.body(null, 204);
    },
  );
}
