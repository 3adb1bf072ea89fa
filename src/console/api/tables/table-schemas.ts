/** The request and response schemas of the HTTP routes for Iceberg tables. */
import { z } from "@hono/zod-openapi";
import { TABLE_STATES } from "../../../protocol/tables/table-report.ts";
import { Count, Flag, Int64, Int64OrNull, pageOf, TopicName } from "../api-router.ts";

const obstacle = z.string().nullable().describe("Always null.");

export const TableRow = z
  .object({
    topic: TopicName,
    namespace: z.string(),
    name: z.string(),
    mode: z.string().openapi({ example: "append" }),
    state: z.enum(TABLE_STATES),
    problem: z.object({ code: z.string(), message: z.string(), remedy: z.string().nullable() }).nullable(),
    committer: Count.nullable().describe("The broker that commits to the table."),
    committedAtMs: Count.nullable(),
    lagOffsets: Int64OrNull.describe("Uploaded offsets that the table lacks."),
    lagMs: z.number().nullable().describe("How long the oldest offset that the table lacks has been waiting."),
    rows: Int64OrNull.describe("The number of rows, without replaced and deleted ones."),
    errorRows: Int64OrNull.describe("The number of error rows ever written, including those that were replaced or deleted since."),
    files: Count.nullable(),
    bytes: Count.nullable(),
    gaps: z
      .array(z.object({ partition: Count, from: Int64, to: Int64, atMs: Count.optional() }))
      .describe("The offsets from `from` and below `to` were deleted or compacted before the table had them."),
  })
  .openapi("TableRow", { description: "The Iceberg table of a topic. Null stands for an unknown value." });
export type TableRow = z.infer<typeof TableRow>;

export const TableList = pageOf(TableRow).extend({ obstacle }).openapi("TableList");
export type TableList = z.infer<typeof TableList>;

export const TableQuery = z.object({
  consoleUrl: z
    .string()
    .max(1000)
    .regex(/^https?:\/\/[\w.:[\]-]+(?:\/[\w.~-]+)*\/?$/, "it must be an https: or http: URL without parameters")
    .optional()
    .openapi({
      description: "The URL at which query engines reach the console. Default: `console.url`, or the address of this request.",
      example: "https://tools.example.com/weir",
    }),
});

export const TopicTable = z
  .object({
    table: z.union([TableRow, z.null()]).describe("The topic's Iceberg table. Null: the topic has none."),
    detail: z
      .object({
        catalogUri: z.string().nullable().describe("The URI of the external catalog. Null: the built-in catalog."),
        warehouse: z.string().nullable(),
        location: z.string().nullable(),
        lastError: z.string().nullable().describe("The error of the newest error row since the committing broker started."),
        columns: z.array(z.object({ name: z.string(), type: z.string() })),
        unfitValues: Int64OrNull.describe("Values that were ever written as null, because their columns could not hold them."),
        warnings: z.array(z.string()).describe("Reasons why a query may give a wrong result, such as a field with several columns."),
        partitions: z.array(z.object({ partition: Count, offset: Int64OrNull, end: Int64 })),
      })
      .nullable()
      .describe(
        "The table's details. Null if the committing broker did not respond. Location, last error, columns and warnings need READ.",
      ),
    readers: z
      .object({ duckdb: z.string(), pyiceberg: z.string(), spark: z.string() })
      .nullable()
      .describe("Code that reads the table, by query engine. Words in capitals are placeholders for secrets."),
    obstacle,
  })
  .openapi("TopicTable");
export type TopicTable = z.infer<typeof TopicTable>;

export const DropQuery = z.object({ dryRun: Flag.default("false"), acceptDataLoss: Flag.default("false") });

export const DroppedTable = z
  .object({
    table: z.string().openapi({ example: "kafka.orders" }),
    isOutside: z.boolean().describe("Whether the table stays in an external catalog. Weir then only forgets it."),
    isRebuilt: z.boolean().describe("Whether a new table is built from the topic, because `weir.table` is on."),
    deletedOffsets: Int64.describe("The number of offsets that are no longer in the topic."),
    isCompacted: z.boolean().describe("Whether log compaction has removed records of the topic."),
    mayLackSchemas: z
      .boolean()
      .optional()
      .describe("Whether a schema was deleted permanently after the table was created. Its rows may use that schema."),
    summary: z.string().describe("A summary of the result for people."),
  })
  .openapi("DroppedTable");
export type DroppedTable = z.infer<typeof DroppedTable>;
