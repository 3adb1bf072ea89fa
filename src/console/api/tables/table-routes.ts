/** The HTTP routes that list, describe and drop Iceberg tables. The setting `weir.table` of a topic turns one on. */
import { createRoute } from "@hono/zod-openapi";
import { writeReaderLines } from "../../../client/admin/table-lines.ts";
import { describeDrop, dropTable, listTables, losesRows } from "../../../client/admin/tables.ts";
import { readConsoleUrl } from "../../../config/security/console-url.ts";
import type { TableDetail, TableFields } from "../../../protocol/tables/table-report.ts";
import { findOwnUrl } from "../../own-url.ts";
import { type ApiRouter, answers, PageQuery, PROBLEMS, TopicPath, toInt64 } from "../api-router.ts";
import { matches, takePage } from "../paging.ts";
import { ApiProblem } from "../problems.ts";
import { DroppedTable, DropQuery, TableList, TableQuery, type TableRow, TopicTable } from "./table-schemas.ts";

function showTable({ detail: _, ...table }: TableFields): TableRow {
  const gaps = table.gaps.map((gap) => ({ ...gap, from: String(gap.from), to: String(gap.to) }));
  return { ...table, lagOffsets: toInt64(table.lagOffsets), rows: toInt64(table.rows), errorRows: toInt64(table.errorRows), gaps };
}

function showDetail(detail: TableDetail): TopicTable["detail"] {
  const partitions = detail.partitions.map(({ partition, offset, end }) => ({ partition, offset: toInt64(offset), end: String(end) }));
  return {
    ...detail,
    columns: [...detail.columns],
    unfitValues: toInt64(detail.unfitValues),
    warnings: [...detail.warnings],
    partitions,
  };
}

export function addTableRoutes(api: ApiRouter): void {
  addList(api);
  addDescription(api);
  addDrop(api);
}

function addList(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "get",
      path: "/tables",
      operationId: "listTables",
      summary: "List the Iceberg tables of the topics that the user may describe",
      request: { query: PageQuery },
      responses: { 200: answers(TableList, "One page of Iceberg tables, in order of topic."), ...PROBLEMS },
    }),
    async (context) => {
      const { kafka } = context.var;
      const query = context.req.valid("query");
      const { tables, obstacle } = await kafka.retrying(() => listTables(kafka));
      const isFound = matches(query.search);
      const found = tables.filter(({ topic, name }) => isFound(topic) || isFound(name));
      return context.json({ items: takePage(found, query).map(showTable), total: found.length, obstacle }, 200);
    },
  );
}

function addDescription(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "get",
      path: "/topics/{topic}/table",
      operationId: "getTopicTable",
      summary: "Describe the Iceberg table of a topic, and how to read it",
      description: "The topic setting `weir.table` turns the table on.",
      request: { params: TopicPath, query: TableQuery },
      responses: { 200: answers(TopicTable, "The topic's Iceberg table. The fields are null for a topic without one."), ...PROBLEMS },
    }),
    async (context) => {
      const { kafka, services } = context.var;
      const { topic } = context.req.valid("param");
      const { tables, obstacle, reading } = await kafka.retrying(() => listTables(kafka, { topics: [topic], hasDetail: true }));
      const [table] = tables;
      if (table === undefined || reading === null) {
        // This call rejects if the topic does not exist, or if the user may not describe it.
        await kafka.retrying(() => kafka.topics([topic]));
        return context.json({ table: null, detail: null, readers: null, obstacle }, 200);
      }
      const { consoleUrl = findOwnUrl(readConsoleUrl(services.config), context.req.raw) } = context.req.valid("query");
      const readers = writeReaderLines(table, reading, consoleUrl);
      return context.json({ table: showTable(table), detail: table.detail && showDetail(table.detail), readers, obstacle }, 200);
    },
  );
}

function addDrop(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "delete",
      path: "/topics/{topic}/table",
      operationId: "dropTopicTable",
      summary: "Drop the Iceberg table of a topic",
      description:
        "Requires DELETE on the topic. If rows cannot be rebuilt, because records or schemas were deleted, it requires `acceptDataLoss`.",
      request: { params: TopicPath, query: DropQuery },
      responses: { 200: answers(DroppedTable, "The dropped table. A dry run reports what would be done."), ...PROBLEMS },
    }),
    async (context) => {
      const { kafka } = context.var;
      const { topic } = context.req.valid("param");
      const { dryRun, acceptDataLoss } = context.req.valid("query");
      const planned = await kafka.retrying(() => dropTable(kafka, topic, { isDryRun: true }));
      if (dryRun === "false" && acceptDataLoss === "false" && losesRows(planned)) {
        const remedy = "if those rows are not needed, add acceptDataLoss=true";
        throw new ApiProblem(
          409,
          "data-loss-not-accepted",
          `the table has rows that may not be rebuilt from topic ${topic}. ${describeDrop(planned)}`,
          { remedy },
        );
      }
      // Dropping the table is not retried. The table may already be being rebuilt, and a second attempt could drop the new one.
      const dropped = dryRun === "true" ? planned : await dropTable(kafka, topic);
      const { topic: _, deletedOffsets, ...rest } = dropped;
      return context.json({ ...rest, deletedOffsets: String(deletedOffsets), summary: describeDrop(dropped) }, 200);
    },
  );
}
