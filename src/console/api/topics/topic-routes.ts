/** The routes for topics. */
import { createRoute, z } from "@hono/zod-openapi";
import { type ApiRouter, answers, PageQuery, PROBLEMS, pageOf, TopicName } from "../api-router.ts";

export const TopicRow = z.object({ name: TopicName, partitions: z.number().int() }).openapi("TopicRow");
export type TopicRow = z.infer<typeof TopicRow>;

export function addTopicRoutes(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "get",
      path: "/topics",
      operationId: "listTopics",
      summary: "List the topics that the visitor may describe",
      request: { query: PageQuery },
      responses: { 200: answers(pageOf(TopicRow), "By name."), ...PROBLEMS },
    }),
    async (context) => {
      const { search = "", skip, limit } = context.req.valid("query");
      const found = (await context.var.kafka.topics(null)).filter(({ name }) => name.toLowerCase().includes(search.toLowerCase()));
      const items = found.slice(skip, skip + limit).map(({ name, partitions }) => ({ name, partitions: partitions.length }));
      return context.json({ items, total: found.length }, 200);
    },
  );
}
