/** The HTTP routes for classic groups, consumer groups, share groups and streams groups. */

import { createRoute, z } from "@hono/zod-openapi";
import { describeGroupEvent, readGroupHistory } from "../../../client/admin/groups/group-history.ts";
import { deleteGroup } from "../../../client/admin/groups/group-listing.ts";
import { AclResource, Operation } from "../../../security/authorizer.ts";
import type { ConsoleServices } from "../../console-services.ts";
import { type ApiRouter, answers, body, PageQuery, PROBLEMS } from "../api-router.ts";
import { RecordLimits, throttled } from "../records/record-limits.ts";
import { mayOnAny, mayOnGroup, type Scope } from "../scope.ts";
import { readLagHistory } from "../stats/read-stats.ts";
import { HistoryRange, LagHistory } from "../stats/stats-schemas.ts";
import {
  DeadLetters,
  GroupCopy,
  GroupCreation,
  GroupOffsets,
  GroupReset,
  GroupResetPlan,
  LetterReturn,
  LetterStep,
  OffsetDeletion,
} from "./change-schemas.ts";
import { findLetterPermissions, readDeadLetters, returnLetters, STEP_BYTES_MAX } from "./dead-letters.ts";
import { GroupFacts } from "./fact-schemas.ts";
import { commitForGroup, copyGroup, createGroup, deleteGroupOffsets, resetGroup } from "./group-changes.ts";
import { listMembers, listPartitions, readDetail, readFacts } from "./group-detail.ts";
import { listGroups } from "./group-list.ts";
import {
  GroupDetail,
  GroupEventList,
  GroupList,
  GroupMemberList,
  GroupPartitionList,
  GroupPath,
  GroupQuery,
  PartitionQuery,
} from "./group-schemas.ts";
import { addTransactionRoutes } from "./transaction-routes.ts";

/**
 * Returns the group id from the path. URLs drop the segments "." and "..", even if percent-encoded, so such ids arrive with a leading "~".
 */
const idOf = ({ req }: { readonly req: { valid(target: "param"): { group: string } } }): string =>
  req.valid("param").group.replace(/^~/, "");

const mayCreateGroups = (scope: Scope): boolean =>
  [AclResource.GROUP, AclResource.TOPIC].every((type) => mayOnAny(scope, Operation.READ, type));

export function addGroupRoutes(api: ApiRouter, { clock }: ConsoleServices): void {
  addViews(api);
  addHistory(api);
  addPlans(api);
  addChanges(api);
  addTransactionRoutes(api);
  addDeadLetters(api, new RecordLimits(clock));
}

function addViews(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "get",
      path: "/groups",
      operationId: "listGroups",
      summary: "List the groups that the user may see, with their members and lag",
      request: { query: GroupQuery },
      responses: { 200: answers(GroupList, "One page of groups."), ...PROBLEMS },
    }),
    async (context) => {
      const list = await context.var.kafka.retrying(() => listGroups(context.var, context.req.valid("query")));
      return context.json({ ...list, allowed: { create: mayCreateGroups(context.var) } }, 200);
    },
  );
  api.openapi(
    createRoute({
      method: "get",
      path: "/groups/{group}",
      operationId: "getGroup",
      summary: "Describe a group, with its lag and lag trend",
      request: { params: GroupPath },
      responses: { 200: answers(GroupDetail, "The group."), ...PROBLEMS },
    }),
    async (context) => {
      const detail = await context.var.kafka.retrying(() => readDetail(context.var, idOf(context)));
      const may = (operation: Operation): boolean => mayOnGroup(context.var, operation, detail.group);
      const allowed = { reset: may(Operation.READ), copy: mayCreateGroups(context.var), delete: may(Operation.DELETE) };
      return context.json({ ...detail, allowed }, 200);
    },
  );
  api.openapi(
    createRoute({
      method: "get",
      path: "/groups/{group}/partitions",
      operationId: "listGroupPartitions",
      summary: "List the offset and the lag of a group in each partition",
      request: { params: GroupPath, query: PartitionQuery },
      responses: { 200: answers(GroupPartitionList, "One page of partitions. The search matches topic names."), ...PROBLEMS },
    }),
    async (context) => {
      const read = () => listPartitions(context.var, idOf(context), context.req.valid("query"));
      return context.json(await context.var.kafka.retrying(read), 200);
    },
  );
  api.openapi(
    createRoute({
      method: "get",
      path: "/groups/{group}/members",
      operationId: "listGroupMembers",
      summary: "List the members of a group with their assignments",
      request: { params: GroupPath, query: PageQuery },
      responses: {
        200: answers(GroupMemberList, "One page of members, in order of member id. It is empty if the members are hidden."),
        ...PROBLEMS,
      },
    }),
    async (context) => {
      const read = () => listMembers(context.var, idOf(context), context.req.valid("query"));
      return context.json(await context.var.kafka.retrying(read), 200);
    },
  );
}

function addHistory(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "get",
      path: "/groups/{group}/activity",
      operationId: "readGroupActivity",
      summary: "Show a group's errors, subscriptions, commits that went backwards and replaced members",
      request: { params: GroupPath },
      responses: { 200: answers(GroupFacts, "What the brokers have seen in the last hour, with its trend."), ...PROBLEMS },
    }),
    async (context) => context.json(await context.var.kafka.retrying(() => readFacts(context.var, idOf(context))), 200),
  );
  api.openapi(
    createRoute({
      method: "get",
      path: "/groups/{group}/history",
      operationId: "readGroupHistory",
      summary: "Show a group's lag in records and in time during the last hour or day",
      request: { params: GroupPath, query: z.object({ range: HistoryRange }) },
      responses: {
        200: answers(LagHistory, "The lag in the topics that the user may describe. An unknown group has only nulls."),
        ...PROBLEMS,
      },
    }),
    async (context) => {
      const { kafka } = context.var;
      // Look up the coordinator as a permission check. It rejects if the user may not describe the group.
      await kafka.retrying(() => kafka.coordinator(idOf(context)));
      return context.json(await readLagHistory(kafka, context.req.valid("query").range, idOf(context)), 200);
    },
  );
  api.openapi(
    createRoute({
      method: "get",
      path: "/groups/{group}/events",
      operationId: "listGroupEvents",
      summary: "List a group's last rebalances with their causes, and when its offsets expired",
      request: { params: GroupPath },
      responses: { 200: answers(GroupEventList, "What the coordinator remembers, also of a group that no longer exists."), ...PROBLEMS },
    }),
    async (context) => {
      const { kafka } = context.var;
      const { sinceMs = null, events = [] } = (await kafka.retrying(() => readGroupHistory(kafka, idOf(context)))) ?? {};
      return context.json({ items: events.map((event) => ({ ...event, message: describeGroupEvent(event) })), sinceMs }, 200);
    },
  );
}

function addPlans(api: ApiRouter): void {
  const dryRun = "The change of offsets. It is a dry run unless `dryRun` is false.";
  const responses = { 200: answers(GroupResetPlan, "The offsets before and after the change."), ...PROBLEMS };
  api.openapi(
    createRoute({
      method: "post",
      path: "/groups/{group}/reset",
      operationId: "resetGroup",
      summary: "Reset the offsets of a group without members",
      description: "An offset outside the log becomes its start or its end. A shift leaves out partitions without an offset.",
      request: { params: GroupPath, body: body(GroupReset, dryRun) },
      responses,
    }),
    async (context) => context.json(await resetGroup(context.var.kafka, idOf(context), context.req.valid("json")), 200),
  );
  api.openapi(
    createRoute({
      method: "post",
      path: "/groups",
      operationId: "createGroup",
      summary: "Create a group with the offsets at which its consumers will start",
      request: { body: body(GroupCreation, dryRun) },
      responses,
    }),
    async (context) => context.json(await createGroup(context.var.kafka, context.req.valid("json")), 200),
  );
  api.openapi(
    createRoute({
      method: "post",
      path: "/groups/{group}/copy",
      operationId: "copyGroup",
      summary: "Copy the offsets of a group to a new group, or to one without members",
      description: "An offset outside the log becomes its start or its end. Partitions without an offset are left out.",
      request: { params: GroupPath, body: body(GroupCopy, dryRun) },
      responses,
    }),
    async (context) => context.json(await copyGroup(context.var.kafka, idOf(context), context.req.valid("json")), 200),
  );
  api.openapi(
    createRoute({
      method: "post",
      path: "/groups/{group}/delete-offsets",
      operationId: "deleteGroupOffsets",
      summary: "Delete a group's offsets of a topic that its members do not read",
      request: { params: GroupPath, body: body(OffsetDeletion, dryRun) },
      responses,
    }),
    async (context) => context.json(await deleteGroupOffsets(context.var.kafka, idOf(context), context.req.valid("json")), 200),
  );
}

function addChanges(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "put",
      path: "/groups/{group}/offsets",
      operationId: "commitGroupOffsets",
      summary: "Commit offsets for a group without members",
      description: "A missing group is created. For a share group, the start offsets are set. Other partitions keep their offsets.",
      request: { params: GroupPath, body: body(GroupOffsets, "The offsets to commit. Each is the offset of the next record to read.") },
      responses: { 204: { description: "The offsets are durable." }, ...PROBLEMS },
    }),
    async (context) => {
      await commitForGroup(context.var.kafka, idOf(context), context.req.valid("json"));
      return context.body(null, 204);
    },
  );
  api.openapi(
    createRoute({
      method: "delete",
      path: "/groups/{group}",
      operationId: "deleteGroup",
      summary: "Delete a group without members, and its offsets",
      request: { params: GroupPath },
      responses: { 204: { description: "The group is deleted." }, ...PROBLEMS },
    }),
    async (context) => {
      await context.var.kafka.retrying(() => deleteGroup(context.var.kafka, idOf(context)));
      return context.body(null, 204);
    },
  );
}

function addDeadLetters(api: ApiRouter, limits: RecordLimits): void {
  api.openapi(
    createRoute({
      method: "get",
      path: "/groups/{group}/dead-letters",
      operationId: "getDeadLetters",
      summary: "Count the dead letters of a share group that were not sent back",
      request: { params: GroupPath },
      responses: { 200: answers(DeadLetters, "The dead-letter topic, and the number of records that wait in it."), ...PROBLEMS },
    }),
    async (context) => {
      const letters = await context.var.kafka.retrying(() => readDeadLetters(context.var, idOf(context)));
      return context.json({ ...letters, allowed: findLetterPermissions(context.var, letters) }, 200);
    },
  );
  api.openapi(
    createRoute({
      method: "post",
      path: "/groups/{group}/dead-letters/return",
      operationId: "returnDeadLetters",
      summary: "Send up to 500 dead letters back to their source topics",
      description:
        "Begin with a dry run. Then repeat the request with its `until`, until nothing remains. All groups of a source topic receive the records again.",
      request: { params: GroupPath, body: body(LetterReturn, "A request for a dry run, or for one step.") },
      responses: { 200: answers(LetterStep, "The result of this step."), ...PROBLEMS },
    }),
    async (context) => {
      const { principal } = context.var.user;
      const throttleMs = limits.getThrottleMs(principal);
      if (throttleMs > 0) throw throttled(throttleMs);
      // A step holds the dead letters, their originals, and the batches that are made of them.
      await context.var.user.memory.reserve("records", 3 * STEP_BYTES_MAX);
      // These Kafka clients stay open even if the user disconnects. The request resends dead letters, and must still commit its progress.
      const ended = new AbortController();
      const scope = {
        ...context.var,
        kafka: context.var.openKafka(ended.signal),
        records: context.var.openKafka(ended.signal),
        onThrottle: (ms: number) => limits.noteThrottle(principal, ms),
      };
      return context.json(await returnLetters(scope, idOf(context), context.req.valid("json")).finally(() => ended.abort()), 200);
    },
  );
}
