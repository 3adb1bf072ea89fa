/** The HTTP routes for brokers. */

import { createRoute, z } from "@hono/zod-openapi";
import { Trouble } from "../../../base/trouble.ts";
import { describeBrokers, orderMark } from "../../../client/admin/brokers.ts";
import { forgetBroker } from "../../../client/admin/cluster-events.ts";
import { prepareDrain, submitMoves } from "../../../client/admin/moves.ts";
import type { KafkaClient } from "../../../client/kafka-client.ts";
import { type ApiRouter, answers, body, PROBLEMS, wholeNumber } from "../api-router.ts";
import { ApiProblem } from "../problems.ts";
import { BrokerList, DrainStart } from "./cluster-schemas.ts";
import { readBrokers } from "./read-brokers.ts";

const params = z.object({ id: wholeNumber(0, 0x7fff_ffff).openapi({ example: 1 }) });
const DrainOrder = z.strictObject({
  keepEmpty: z.boolean().default(true).describe("Cordons the broker, so that it receives no partitions until it is undrained."),
});

export function addBrokerRoutes(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "get",
      path: "/brokers",
      operationId: "listBrokers",
      summary: "List the brokers with their load and their WALs, and the moves of partitions",
      responses: { 200: answers(BrokerList, "The brokers, in order of node id."), ...PROBLEMS },
    }),
    async (context) => context.json(await readBrokers(context.var), 200),
  );
  api.openapi(
    createRoute({
      method: "post",
      path: "/brokers/{id}/drain",
      operationId: "drainBroker",
      summary: "Move all partitions of a broker to the other brokers",
      request: { params, body: body(DrainOrder, "The options of the drain.") },
      responses: {
        202: answers(DrainStart, "The moves have started. GET /brokers shows them, and the partitions that are left."),
        ...PROBLEMS,
      },
    }),
    async (context) =>
      context.json(await drain(context.var.kafka, context.req.valid("param").id, context.req.valid("json").keepEmpty), 202),
  );
  api.openapi(
    createRoute({
      method: "post",
      path: "/brokers/{id}/undrain",
      operationId: "undrainBroker",
      summary: "Let a drained broker receive partitions again",
      request: { params },
      responses: { 204: { description: "The broker is no longer cordoned. Moves that have started continue." }, ...PROBLEMS },
    }),
    async (context) => {
      const { id } = context.req.valid("param");
      await findServing(context.var.kafka, id);
      await orderMark(context.var.kafka, { nodeId: id, isKeptEmpty: false });
      return context.body(null, 204);
    },
  );
  api.openapi(
    createRoute({
      method: "delete",
      path: "/brokers/{id}",
      operationId: "forgetBroker",
      summary: "Remove a broker that has left or failed from the list",
      request: { params },
      responses: { 204: { description: "The broker and the warning of its failure are removed. Its events stay." }, ...PROBLEMS },
    }),
    async (context) => {
      await forgetBroker(context.var.kafka, context.req.valid("param").id);
      return context.body(null, 204);
    },
  );
}

const notServing = (id: number, state: string): ApiProblem => new ApiProblem(409, "broker-not-serving", `broker ${id} is ${state}`);

async function findServing(kafka: KafkaClient, id: number) {
  const brokers = await describeBrokers(kafka);
  const broker = brokers.find((each) => each.id === id);
  if (broker === undefined) throw new ApiProblem(404, "broker-not-found", `there is no broker ${id}`);
  if (broker.state !== "serving") throw notServing(id, broker.state === "left" ? "gone" : broker.state);
  return broker;
}

async function drain(kafka: KafkaClient, id: number, isKeptEmpty: boolean): Promise<DrainStart> {
  const broker = await findServing(kafka, id);
  const plan = await prepareDrain(kafka, id).catch((error: unknown) => {
    const isRefusal = error instanceof Trouble && error.code === "no-other-broker";
    throw isRefusal ? new ApiProblem(409, error.code, error.message, { remedy: error.remedy }) : error;
  });
  if (plan === undefined) throw notServing(id, "not running");
  if (isKeptEmpty) await orderMark(kafka, { nodeId: id, isKeptEmpty });
  await submitMoves(kafka, plan.moves, true);
  return { moving: plan.moves.length, hidden: Math.max(0, (broker.partitions ?? 0) - plan.moves.length) };
}
