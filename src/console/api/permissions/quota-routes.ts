/** The HTTP routes for the quotas of users, client ids and IP addresses, like kafka-configs.sh. */

import { createRoute } from "@hono/zod-openapi";
import { expectNone } from "../../../client/client-troubles.ts";
import type { KafkaClient } from "../../../client/kafka-client.ts";
import { task } from "../../../client/plain-errors.ts";
import { startListing } from "../../../client/start-listing.ts";
import { ErrorCodes } from "../../../protocol/error-codes.ts";
import { alterClientQuotasApi, newAlterClientQuotasRequest } from "../../../protocol/messages/alter-client-quotas.ts";
import { describeClientQuotasApi, newDescribeClientQuotasRequest } from "../../../protocol/messages/describe-client-quotas.ts";
import { QuotaKey } from "../../../security/quota-entity.ts";
import { type ApiRouter, answers, body, PageQuery, PROBLEMS, pageOf } from "../api-router.ts";
import { searchPage } from "../paging.ts";
import { ApiProblem } from "../problems.ts";
import { NewQuota, Quota, QuotaRemoval } from "./permission-schemas.ts";

/** For each type of quota entity, its field name in the HTTP API and its name in Kafka's protocol. */
const ENTITY_TYPES = [
  ["user", "user"],
  ["clientId", "client-id"],
  ["ip", "ip"],
] as const;

export function addQuotaRoutes(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "get",
      path: "/access/quotas",
      operationId: "listQuotas",
      summary: "List quotas, with the defaults",
      request: { query: PageQuery },
      responses: { 200: answers(pageOf(Quota), "One page of quotas, in order of name. Defaults come first."), ...PROBLEMS },
    }),
    async (context) => {
      const namesOf = ({ entity }: Quota) => Object.values(entity).map((name) => name ?? "");
      const quotas = await readQuotas(context.var.kafka);
      return context.json(await searchPage(startListing(context.var.services), quotas, context.req.valid("query"), namesOf), 200);
    },
  );

  api.openapi(
    createRoute({
      method: "put",
      path: "/access/quotas",
      operationId: "setQuota",
      summary: "Set the quotas of a user, a client id or an address",
      request: { body: body(NewQuota, "The entity and its quotas. Without `keepOthers`, quotas that are not named are removed.") },
      responses: { 200: answers(Quota, "The quotas that were set."), ...PROBLEMS },
    }),
    async (context) => {
      const { entity, values, keepOthers } = context.req.valid("json");
      const quota = { entity, values: values as Quota["values"] };
      await setQuota(context.var.kafka, quota, keepOthers);
      return context.json(quota, 200);
    },
  );

  api.openapi(
    createRoute({
      method: "post",
      path: "/access/quotas/remove",
      operationId: "removeQuota",
      summary: "Remove all quotas of a user, a client id or an address",
      request: { body: body(QuotaRemoval, "The entity whose quotas are removed. It is no error if it has none.") },
      responses: { 200: answers(Quota, "The entity, now without quotas."), ...PROBLEMS },
    }),
    async (context) => {
      const quota = { entity: context.req.valid("json").entity, values: {} };
      await setQuota(context.var.kafka, quota, false);
      return context.json(quota, 200);
    },
  );
}

function readQuotas(kafka: KafkaClient): Promise<readonly Quota[]> {
  return kafka.retrying(async () => {
    const answer = await (await kafka.any()).request(describeClientQuotasApi, newDescribeClientQuotasRequest({}));
    expectNone(answer.errorCode, task("quotas cannot be listed", "see the quotas", ["DESCRIBE_CONFIGS", "cluster"]), answer.errorMessage);
    return (answer.entries ?? []).map(({ entity, values }) => ({
      entity: Object.fromEntries(
        ENTITY_TYPES.flatMap(([field, type]) => entity.filter((part) => part.entityType === type).map((part) => [field, part.entityName])),
      ),
      // A quota value can be infinity in Kafka's protocol. JSON cannot represent that, so it becomes the largest finite number.
      values: Object.fromEntries(values.map(({ key, value }) => [key, Math.min(value, Number.MAX_VALUE)])),
    }));
  });
}

async function setQuota(kafka: KafkaClient, { entity, values }: Quota, keepsOthers: boolean): Promise<void> {
  const parts = ENTITY_TYPES.flatMap(([field, entityType]) => {
    const entityName = entity[field];
    return entityName === undefined ? [] : [{ entityType, entityName }];
  });
  const keys = keepsOthers ? Object.keys(values) : Object.values(QuotaKey);
  const ops = keys.map((key) => ({ key, value: values[key] ?? 0, remove: values[key] === undefined }));
  await kafka.retrying(async () => {
    const request = newAlterClientQuotasRequest({ entries: [{ entity: parts, ops }] });
    const { entries } = await (await kafka.any()).request(alterClientQuotasApi, request);
    for (const { errorCode, errorMessage } of entries) {
      if (errorCode === ErrorCodes.INVALID_REQUEST) throw new ApiProblem(400, "invalid-quota", explainInvalid(errorMessage));
      expectNone(errorCode, task("no quota was changed", "change quotas", ["ALTER_CONFIGS", "cluster"]), errorMessage);
    }
  });
}

function explainInvalid(said: string | null): string {
  if (said?.startsWith("Invalid empty client quota entity")) return "a quota needs a user, a client id or an address";
  const key = /^Invalid configuration key (\w+)/.exec(said ?? "")?.[1];
  if (key === undefined) return said ?? "this quota is invalid";
  return key === "connection_creation_rate"
    ? `only an address can have the quota ${key}`
    : `only a user or a client id can have the quota ${key}`;
}
