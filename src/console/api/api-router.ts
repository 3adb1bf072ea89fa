/** The router that all parts of the HTTP API use, the context of a request, and the shared request and response schemas. */

import { OpenAPIHono, z } from "@hono/zod-openapi";
import type { KafkaClient } from "../../client/kafka-client.ts";
import { TOPIC_NAME_RULE, TOPIC_NAME_SYNTAX } from "../../config/topics/topic-names.ts";
import { Count, Int64 } from "../../protocol/report-schemas.ts";
import type { ConsoleServices } from "../console-services.ts";
import type { HttpCaller } from "../http-authenticator.ts";
import type { HttpUser } from "../users/http-user.ts";
import { ApiProblem } from "./problems.ts";
import { refuseUnknownInput } from "./unknown-input.ts";

export { Count, Int64 };

export interface ApiEnv {
  readonly Bindings: { readonly caller: HttpCaller };
  readonly Variables: {
    readonly services: ConsoleServices;
    readonly user: HttpUser;
    /** A Kafka client that acts as the user. It may be used until the route returns. */
    readonly kafka: KafkaClient;
    /** Opens a client for a response that is streamed after the route has returned. The client is closed when `signal` aborts. */
    readonly openKafka: (signal: AbortSignal) => KafkaClient;
    /** The body of a request that writes records. Other routes read theirs from the request. */
    readonly recordsBody?: Uint8Array | undefined;
  };
}

export type ApiRouter = OpenAPIHono<ApiEnv>;

/** Rewords Zod's messages about limits, which are written for programmers. A schema's own message is kept. */
function describeIssue(issue: z.core.$ZodIssue): string {
  if (issue.code === "invalid_type" && issue.expected === "int") return "it must be a whole number";
  if ((issue.code !== "too_small" && issue.code !== "too_big") || !/^Too (small|big):/.test(issue.message)) return issue.message;
  const [side, limit] = issue.code === "too_small" ? (["least", issue.minimum] as const) : (["most", issue.maximum] as const);
  const shown = limit.toLocaleString("en");
  if (issue.origin !== "string" && issue.origin !== "array") {
    return `it must be ${issue.inclusive === false ? (side === "least" ? "above" : "below") : `at ${side}`} ${shown}`;
  }
  if (side === "least" && limit === 1) return "it must not be empty";
  return `it must have at ${side} ${shown} ${issue.origin === "string" ? "characters" : "items"}`;
}

/**
 * Creates a router. Each route that is added to it gets the OpenAPI `tags`, and rejects query parameters and body fields that are not in
 * its schema.
 */
export function makeRouter(tags: string[] = []): ApiRouter {
  const router = new OpenAPIHono<ApiEnv>({
    defaultHook(result) {
      if (result.success) return;
      const reasons = result.error.issues.slice(0, 5).map((issue) => `${issue.path.join(".") || result.target}: ${describeIssue(issue)}`);
      const field = result.error.issues[0]?.path.join(".");
      throw new ApiProblem(400, "invalid-request", reasons.join("; "), field ? { field } : {});
    },
  });
  const addRoute = router.openapi;
  router.openapi = (route, handler, hook) => addRoute({ ...route, tags, middleware: refuseUnknownInput(route) }, handler, hook);
  return router;
}

export const Int64OrNull = z.union([Int64, z.null()]);

export const Offset = z
  .string()
  .regex(/^[0-9]{1,19}$/, "an offset is a number from 0 on, as decimal text")
  .refine((text) => !/^\d+$/.test(text) || BigInt(text) < 2n ** 63n, "does not fit into 64 bits")
  .openapi({ example: "0" });

export const toInt64 = (value: bigint | number | null | undefined): string | null => value?.toString() ?? null;

export const INT32_MAX = 2 ** 31 - 1;
export const Partition = Count.min(0).max(INT32_MAX);
/** A boolean in a query. */
export const Flag = z.enum(["true", "false"]);
export const Order = z.enum(["asc", "desc"]).default("asc");

export const TopicName = z
  .string()
  .regex(new RegExp(`^${TOPIC_NAME_SYNTAX}$`), TOPIC_NAME_RULE)
  .openapi({ example: "orders" });
export const TopicPath = z.object({ topic: TopicName });

/**
 * Returns the schema of an integer parameter in a URL path, a query string or a header. It avoids `z.coerce`, which would read empty text
 * as 0 and would make the OpenAPI document call the parameter optional.
 */
export function wholeNumber(min: number, max: number) {
  return z.preprocess((text) => (/^-?\d+$/.test(String(text)) ? Number(text) : text), z.number().int().min(min).max(max));
}

/** The query parameters of every list. */
export const PageQuery = z.object({
  search: z.string().max(1000).optional().describe("A part of the name. The search ignores case."),
  skip: wholeNumber(0, 1e9).default(0),
  limit: wholeNumber(1, 1000).default(50),
});
export type PageQuery = z.infer<typeof PageQuery>;

export function pageOf<Item extends z.ZodType>(item: Item) {
  return z.object({ items: z.array(item), total: z.number().int().describe("The number of items on all pages.") });
}

export const Problem = z
  .object({
    code: z
      .string()
      .openapi({ description: "A stable error code. For a Kafka error, it is the error's name.", example: "unknown-topic-or-partition" }),
    message: z.string(),
    remedy: z.string().optional(),
    field: z.string().optional().openapi({ description: "The path of the invalid input.", example: "settings.retention.ms" }),
  })
  .openapi("Problem");

/** Declares, for the OpenAPI definition of a route, a required JSON request body with the given schema. */
export function body<Schema extends z.ZodType>(schema: Schema, description: string) {
  return { description, required: true, content: { "application/json": { schema } } } as const;
}

/** Declares, for the OpenAPI definition of a route, a JSON response with the given schema. */
export function answers<Schema extends z.ZodType>(schema: Schema, description: string) {
  return { description, content: { "application/json": { schema } } } as const;
}

/** One event of a `text/event-stream`. */
export const StreamEvent = z
  .object({ event: z.string().optional(), id: z.string().optional(), data: z.string().optional().describe("The event's data, as JSON.") })
  .openapi("StreamEvent");

/** The error responses that every route has in the OpenAPI document. Each route spreads them into its `responses`. */
export const PROBLEMS = {
  "4XX": answers(Problem, "The request is invalid or not allowed, or the resource does not exist."),
  431: { description: "The URL and the headers exceed 16 KiB together. This response has no body." },
  503: answers(Problem, "A broker or the object store is unavailable. Try again."),
} as const;
