/** The HTTP route that lists the open Kafka transactions of partitions. */

import { createRoute } from "@hono/zod-openapi";
import { type GetApplications, readTransactionApplications } from "../../../client/admin/findings/find-applications.ts";
import { adviseOnTransaction, countOfflinePartitions, readOpenTransactions } from "../../../client/admin/open-transactions.ts";
import { countHeldBack } from "../../../protocol/lag/lag-report.ts";
import type { OpenTransactionFields } from "../../../protocol/open-transaction.ts";
import { type ApiRouter, answers, PROBLEMS } from "../api-router.ts";
import { takePage } from "../paging.ts";
import { type OpenTransaction, OpenTransactionList, TransactionQuery } from "./group-schemas.ts";

export function addTransactionRoutes(api: ApiRouter): void {
  api.openapi(
    createRoute({
      method: "get",
      path: "/transactions",
      operationId: "listOpenTransactions",
      summary: "List the transactions that are open in partitions",
      description: "A read_committed consumer receives no records from the first offset of the earliest open transaction on.",
      request: { query: TransactionQuery },
      responses: {
        200: answers(OpenTransactionList, "One page of open transactions, in order of partition and first offset."),
        ...PROBLEMS,
      },
    }),
    async (context) => {
      const { kafka } = context.var;
      const query = context.req.valid("query");
      let isComplete = true;
      const onMissing = (): void => {
        isComplete = false;
      };
      const topics = query.topic === undefined ? null : [query.topic];
      const open = await kafka.retrying(() => readOpenTransactions(kafka, topics, onMissing, onMissing));
      if (isComplete && (await kafka.retrying(() => countOfflinePartitions(kafka, topics))) > 0) isComplete = false;
      const page = takePage(open, query);
      const getApplications = await readTransactionApplications(kafka, page);
      return context.json({ items: page.map((each) => toOpenTransaction(each, getApplications)), total: open.length, isComplete }, 200);
    },
  );
}

export function toOpenTransaction(open: OpenTransactionFields, getApplications: GetApplications): OpenTransaction {
  const { topic, partition, firstOffset, state, transactionalId, producer, ageMs, timesOutInMs } = open;
  return {
    topic,
    partition,
    firstOffset: String(firstOffset),
    waiting: String(countHeldBack(open)),
    state,
    transactionalId,
    producerId: producer === null ? null : String(producer.id),
    ageMs,
    timesOutInMs,
    applications: getApplications(open),
    ...adviseOnTransaction(open),
  };
}
