/** The requests and responses of the routes for Kafka Connect. */
import { z } from "@hono/zod-openapi";
import { Int64, pageOf, wholeNumber } from "../api-router.ts";

export const ConnectorPath = z.object({
  connector: z.string().min(1).max(2000).openapi({
    description: "The connector's name, percent-encoded. One leading ~ is dropped. Add it to a name that has only dots, or begins with ~.",
    example: "orders-sink",
  }),
});
export const TaskPath = ConnectorPath.extend({ task: wholeNumber(0, 2 ** 31 - 1).openapi({ example: 0 }) });

export const RestartQuery = z.object({
  onlyFailed: z.enum(["true", "false"]).default("false").openapi({ description: "Whether instances that have not failed keep running." }),
});

export const ConnectState = z.enum(["RUNNING", "PAUSED", "STOPPED", "FAILED", "RESTARTING", "UNASSIGNED", "UNKNOWN"]);
export type ConnectState = z.infer<typeof ConnectState>;

const Count = z.number().int();

export const ConnectorRow = z
  .object({
    name: z.string(),
    type: z.enum(["source", "sink", "unknown"]),
    class: z.string().nullable(),
    state: ConnectState.openapi({ description: "The state of the connector itself. Its tasks can fail while it runs." }),
    taskCount: Count,
    runningTasks: Count,
    failedTasks: Count,
    group: z
      .string()
      .nullable()
      .openapi({ description: "A sink's consumer group. Null: the cluster has none that the user may describe." }),
    lag: z.union([Int64, z.null()]).openapi({ description: "The lag of that group in records. Null: not known." }),
    lagMs: z.number().nullable().openapi({ description: "How long its oldest unread record has waited. Null: not known." }),
  })
  .openapi("ConnectorRow");
export type ConnectorRow = z.infer<typeof ConnectorRow>;

export const ConnectorList = pageOf(ConnectorRow).openapi("ConnectorList");
export type ConnectorList = z.infer<typeof ConnectorList>;

const Instance = z.object({
  state: ConnectState,
  worker: z.string().nullable().openapi({ example: "connect-1:8083" }),
  trace: z.string().nullable().openapi({
    description:
      "The exceptions of a failure, with their first frames. Words that are not known to be harmless are replaced by an ellipsis.",
  }),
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
      .array(z.object({ name: z.string(), value: z.string().nullable().openapi({ description: "Null: not known to be harmless." }) }))
      .nullable()
      .openapi({ description: "Null: the user lacks DESCRIBE_CONFIGS on the cluster." }),
    allowed: z.object({ change: z.boolean().openapi({ description: "Whether the user may pause, resume and restart it." }) }),
  })
  .openapi("ConnectorDetail");
export type ConnectorDetail = z.infer<typeof ConnectorDetail>;
