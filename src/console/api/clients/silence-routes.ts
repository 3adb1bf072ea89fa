/**
 * The HTTP routes that list, add and remove silences. A silence stops the brokers from reporting one kind of finding (a detected problem)
 * for one consumer group or client application.
 */
import { createRoute } from "@hono/zod-openapi";
import { addSilence, readSilences, removeSilence } from "../../../client/admin/findings/change-silences.ts";
import { findSilenceError } from "../../../config/findings/silences.ts";
import { type ApiRouter, answers, body, PROBLEMS } from "../api-router.ts";
import { ApiProblem } from "../problems.ts";
import { Silence, SilenceList } from "./client-schemas.ts";

export function addSilenceRoutes(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "get",
      path: "/findings/silences",
      operationId: "listSilences",
      summary: "List the silenced findings",
      responses: { 200: answers(SilenceList, "The entries of the setting `findings.silenced`."), ...PROBLEMS },
    }),
    async (context) => context.json({ items: await readSilences(context.var.kafka) }, 200),
  );
  api.openapi(
    createRoute({
      method: "post",
      path: "/findings/silences",
      operationId: "addSilence",
      summary: "Silence one kind of finding for a group or an application",
      description: "It needs DESCRIBE_CONFIGS and ALTER_CONFIGS on the cluster.",
      request: { body: body(Silence, "The finding that brokers no longer report or count.") },
      responses: { 200: answers(Silence, "The finding is silenced."), ...PROBLEMS },
    }),
    async (context) => {
      const silence = context.req.valid("json");
      const error = findSilenceError(silence);
      if (error !== undefined) throw new ApiProblem(400, "invalid-silence", error);
      await addSilence(context.var.kafka, silence);
      return context.json(silence, 200);
    },
  );
  api.openapi(
    createRoute({
      method: "post",
      path: "/findings/silences/remove",
      operationId: "removeSilence",
      summary: "Report a silenced finding again",
      request: { body: body(Silence, "The silence that ends.") },
      responses: { 200: answers(Silence, "The finding is reported again."), ...PROBLEMS },
    }),
    async (context) => {
      const silence = context.req.valid("json");
      if (!(await removeSilence(context.var.kafka, silence)))
        throw new ApiProblem(404, "silence-not-found", "that finding is not silenced");
      return context.json(silence, 200);
    },
  );
}
