/** The requests and responses of the routes for Kafka Connect. */
import { z } from "@hono/zod-openapi";
import { Count, Flag, INT32_MAX, Int64OrNull, pageOf, wholeNumber } from "../api-router.ts";

export const ConnectorPath = z.object({
  connector: z.string().min(1).max(2000).openapi({
    description: "The connector's name, percent-encoded. One leading ~ is dropped. Add it to a name that has only dots, or begins with ~.",
    example: "orders-sink",
  }),
});
export const TaskPath = ConnectorPath.extend({ task: wholeNumber(0, INT32_MAX).openapi({ example: 0 }) });

export const RestartQuery = z.object({
  onlyFailed: Flag.default("false").describe("Whether instances that have not failed keep running."),
});

export const ConnectState = z.enum(["RUNNING", "PAUSED", "STOPPED", "FAILED", "RESTARTING", "UNASSIGNED", "UNKNOWN"]);
export type ConnectState = z.infer<typeof ConnectState>;

export const ConnectorRow = z
  .object({
    name: z.string(),
    type: z.enum(["source", "sink", "unknown"]),
    class: z.string().nullable(),
    state: ConnectState.describe("The state of the connector itself. Its tasks can fail while it runs."),
    taskCount: Count,
    runningTasks: Count,
    failedTasks: Count,
    group: z.string().nullable().describe("A sink's consumer group. Null: the cluster has none that the user may describe."),
    lag: Int64OrNull.describe("The lag of that group in records. Null: not known."),
    lagMs: z.number().nullable().describe("How long the group's oldest unread record has waited. Null: not known."),
  })
  .openapi("ConnectorRow");
export type ConnectorRow = z.infer<typeof ConnectorRow>;

export const ConnectorList = pageOf(ConnectorRow).openapi("ConnectorList");
export type ConnectorList = z.infer<typeof ConnectorList>;

const Instance = z.object({
  state: ConnectState,
  worker: z.string().nullable().openapi({ example: "connect-1:8083" }),
  trace: z
    .string()
    .nullable()
    .describe("The exceptions of a failure, with their first frames. Words that are not known to be harmless are replaced by an ellipsis."),
});

export const ConnectorTask = Instance.extend({ id: Count }).openapi("ConnectorTask");
export type ConnectorTask = z.infer<typeof ConnectorTask>;

export const ConnectorDetail = z
  .object({
    ...ConnectorRow.shape,
    worker: Instance.shape.worker,
    trace: Instance.shape.trace,
    tasks: z.array(ConnectorTask),
    settings: z
      .array(
        z.object({
          name: z.string(),
          value: z.string().nullable().describe("The setting's value. Null: it is hidden, because it could be a secret."),
        }),
      )
      .nullable()
      .describe("The connector's settings. Null: the user lacks DESCRIBE_CONFIGS on the cluster."),
    allowed: z.object({ change: z.boolean().describe("Whether the user may pause, resume and restart it.") }),
  })
  .openapi("ConnectorDetail");
export type ConnectorDetail = z.infer<typeof ConnectorDetail>;
