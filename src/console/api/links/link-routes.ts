/**
 * The HTTP routes that show cluster links. A response that lists a link's items also includes the link's own status. So the console needs
 * only one status request to show a page.
 */

import { createRoute } from "@hono/zod-openapi";
import { startListing } from "../../../client/start-listing.ts";
import { Operation } from "../../../security/authorizer.ts";
import { type ApiRouter, answers, PageQuery, PROBLEMS } from "../api-router.ts";
import { matches, takePage } from "../paging.ts";
import { mayOnCluster, type Scope } from "../scope.ts";
import { addLinkChanges } from "./link-changes.ts";
import { ask } from "./link-requests.ts";
import {
  LinkDetail,
  LinkedGroupList,
  LinkedGroupQuery,
  LinkedTopicList,
  LinkedTopicQuery,
  LinkList,
  LinkNoteList,
  LinkPath,
} from "./link-schemas.ts";
import { describeLink, listNotes, pageGroups, pageTopics, summarize } from "./link-views.ts";

async function readLink(scope: Scope, name: string) {
  const status = (await ask(scope.kafka, { verb: "status", name })).links[0]!;
  return { status, link: describeLink(status, mayOnCluster(scope, Operation.ALTER)) };
}

export function addLinkRoutes(api: ApiRouter): void {
  addSummaries(api);
  addLists(api);
  addLinkChanges(api);
}

function addSummaries(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "get",
      path: "/links",
      operationId: "listLinks",
      summary: "List the links with their progress and lag",
      description: "Requires DESCRIBE on the cluster.",
      request: { query: PageQuery },
      responses: { 200: answers(LinkList, "One page of results, in order of name."), ...PROBLEMS },
    }),
    async (context) => {
      const query = context.req.valid("query");
      const isFound = matches(query.search);
      const found = (await ask(context.var.kafka, { verb: "status", name: null })).links.filter(({ name }) => isFound(name));
      const items = takePage(found, query).map((link) => summarize(link));
      return context.json({ items, total: found.length, mayChange: mayOnCluster(context.var, Operation.ALTER) }, 200);
    },
  );

  api.openapi(
    createRoute({
      method: "get",
      path: "/links/{link}",
      operationId: "getLink",
      summary: "Describe a link, and the clients that still use its source",
      request: { params: LinkPath },
      responses: {
        200: answers(LinkDetail, "The link. It names and counts only the topics and groups that the user may describe."),
        ...PROBLEMS,
      },
    }),
    async (context) => context.json((await readLink(context.var, context.req.valid("param").link)).link, 200),
  );
}

function addLists(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "get",
      path: "/links/{link}/topics",
      operationId: "listLinkedTopics",
      summary: "List the topics of a link with their states",
      request: { params: LinkPath, query: LinkedTopicQuery },
      responses: { 200: answers(LinkedTopicList, "One page of topics. Topics with equal stats are in order of name."), ...PROBLEMS },
    }),
    async (context) => {
      const { status, link } = await readLink(context.var, context.req.valid("param").link);
      return context.json({ ...(await pageTopics(startListing(context.var.services), status, context.req.valid("query"))), link }, 200);
    },
  );

  api.openapi(
    createRoute({
      method: "get",
      path: "/links/{link}/groups",
      operationId: "listLinkedGroups",
      summary: "List the groups of a link with their members at the source",
      request: { params: LinkPath, query: LinkedGroupQuery },
      responses: { 200: answers(LinkedGroupList, "One page of groups. Groups with equal stats are in order of id."), ...PROBLEMS },
    }),
    async (context) => {
      const { status, link } = await readLink(context.var, context.req.valid("param").link);
      return context.json({ ...(await pageGroups(startListing(context.var.services), status, context.req.valid("query"))), link }, 200);
    },
  );

  api.openapi(
    createRoute({
      method: "get",
      path: "/links/{link}/problems",
      operationId: "listLinkProblems",
      summary: "List the problems and warnings of a link with their remedies",
      description: "The search looks at the code, the topic and the message.",
      request: { params: LinkPath, query: PageQuery },
      responses: { 200: answers(LinkNoteList, "One page of problems and warnings. Problems come first."), ...PROBLEMS },
    }),
    async (context) => {
      const { status, link } = await readLink(context.var, context.req.valid("param").link);
      const query = context.req.valid("query");
      const isFound = matches(query.search);
      const found = listNotes(status).filter(({ code, topic, message }) => [code, topic ?? "", message].some(isFound));
      return context.json({ items: takePage(found, query), total: found.length, link }, 200);
    },
  );
}
