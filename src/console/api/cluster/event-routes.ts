/** The HTTP route that streams live stats as server-sent events. ACLs are checked again for each event. */

import { createRoute, z } from "@hono/zod-openapi";
import { TOPIC_NAME_SYNTAX } from "../../../config/topics/topic-names.ts";
import { Operation } from "../../../security/authorizer.ts";
import { type ApiEnv, type ApiRouter, PROBLEMS, StreamEvent, wholeNumber } from "../api-router.ts";
import { ApiProblem, toProblem } from "../problems.ts";
import { mayOnCluster } from "../scope.ts";
import { EVENT_HEADERS, openEventStream, type ServerEvent } from "../stats/event-stream.ts";
import { readTopicStats } from "../stats/read-stats.ts";
import { TopicsEvent } from "../stats/stats-schemas.ts";
import { readBrokers } from "./read-brokers.ts";
import { readOverview } from "./read-overview.ts";

const LOGIN_ENDED: ServerEvent = ["end", { code: "login-ended", message: "the login has ended", remedy: "log in again" }];
const DESCRIPTION = `Sends at once, and then every two seconds, the events \`cluster\` (ClusterOverview), \`brokers\` (BrokerList) and \`topics\` (TopicsEvent).
\`problem\` (Problem) replaces an event that cannot be made. \`skipped\` counts the rounds that a slow reader has missed.
\`end\` (Problem) is the last event when the login has ended.`;

const EventQuery = z.object({
  watch: z
    .string()
    .regex(/^((cluster|brokers)(,(cluster|brokers))?)?$/, "use cluster, brokers, both with a comma, or nothing")
    .default("cluster"),
  topics: z
    .string()
    .regex(new RegExp(`^(${TOPIC_NAME_SYNTAX}(,${TOPIC_NAME_SYNTAX}){0,99})?$`), "use at most 100 names of topics, with commas")
    .default(""),
  rounds: wholeNumber(1, 1e9).optional().describe("The number of rounds of events after which the stream ends."),
});

export function addEventRoutes(api: ApiRouter): void {
  api.openAPIRegistry.register("TopicsEvent", TopicsEvent);
  api.openapi(
    createRoute({
      method: "get",
      path: "/events",
      operationId: "followFigures",
      summary: "Stream live stats as server-sent events",
      description: DESCRIPTION,
      request: { query: EventQuery },
      responses: { 200: { description: "The events.", content: { "text/event-stream": { schema: StreamEvent } } }, ...PROBLEMS },
    }),
    (context) => {
      const { rounds = Number.POSITIVE_INFINITY, ...query } = context.req.valid("query");
      const variables = context.var;
      const stream = openEventStream({
        clock: variables.services.clock,
        signal: context.req.raw.signal,
        rounds,
        findEnd: () => (variables.user.isValid() ? undefined : LOGIN_ENDED),
        begin(ended) {
          const kafka = variables.openKafka(ended);
          return () => makeRound({ ...variables, kafka }, query, ended);
        },
      });
      return context.body(stream, 200, EVENT_HEADERS);
    },
  );
}

async function makeRound(
  scope: ApiEnv["Variables"],
  { watch, topics }: Pick<z.infer<typeof EventQuery>, "watch" | "topics">,
  ended: AbortSignal,
): Promise<readonly ServerEvent[]> {
  const { kafka, services } = scope;
  const readers = {
    cluster: () => readOverview(kafka, services),
    brokers() {
      if (mayOnCluster(scope, Operation.DESCRIBE)) return readBrokers(scope);
      // A user without DESCRIBE on the cluster is rejected here, before any Kafka request is sent. The Kafka request handler would log an
      // ACL denial for every event of the stream.
      throw new ApiProblem(403, "cluster-authorization-failed", "the brokers are shown only with DESCRIBE on the cluster");
    },
    async topics(): Promise<TopicsEvent> {
      const names = [...new Set(topics.split(","))];
      const { get, missing } = await readTopicStats(kafka, names);
      return { atMs: services.clock.wallMs(), topics: names.map((name) => ({ name, ...get(name) })), missing };
    },
  };
  const events: ServerEvent[] = [];
  for (const [name, read] of Object.entries(readers)) {
    if (name === "topics" ? topics === "" : !watch.includes(name)) continue;
    try {
      events.push([name, await read()]);
    } catch (error) {
      if (ended.aborted) break;
      const { code, message, remedy } = toProblem(error, services);
      events.push(["problem", { code, message, remedy }]);
    }
  }
  return events.length > 0 ? events : [["heartbeat", {}]];
}
