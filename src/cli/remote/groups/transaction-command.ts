/** `weir transaction list|abort`: the transactions that are open in partitions. */

import { showElapsed } from "../../../base/text/elapsed.ts";
import { mistake, nonRetryable, type Trouble } from "../../../base/trouble.ts";
import { type GetApplications, readTransactionApplications } from "../../../client/admin/findings/find-applications.ts";
import { describeOpenTransaction } from "../../../client/admin/lag-attention.ts";
import {
  abortTransaction,
  countOfflinePartitions,
  type OpenTransaction,
  readOpenTransactions,
} from "../../../client/admin/open-transactions.ts";
import { countHeldBack } from "../../../protocol/lag/lag-report.ts";
import { counted, renderJson, renderLines, renderTable } from "../../output.ts";
import { writeLine } from "../../terminal.ts";
import type { BrokerSession } from "../broker-session.ts";
import { listApplicationLines, NAME_CHARACTERS, nameApplications, showText } from "../client-text.ts";
import { readKnown } from "../known-answers.ts";

export interface TransactionPlace {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
}

export function toTransactionJson(open: OpenTransaction, getApplications: GetApplications) {
  const { topic, partition, firstOffset, state, transactionalId, producer, ageMs, timesOutInMs } = open;
  const waiting = countHeldBack(open);
  const [producerId, applications] = [producer?.id ?? null, getApplications(open)];
  return { topic, partition, firstOffset, waiting, state, transactionalId, producerId, ageMs, timesOutInMs, applications };
}

/**
 * Returns a line for each transactional id that names the client applications that use it. An id without a known application gets no line.
 */
export function renderOwners(transactions: readonly Pick<OpenTransaction, "transactionalId">[], getApplications: GetApplications): string {
  const ids = new Set(transactions.flatMap(({ transactionalId }) => transactionalId ?? []));
  const lines = [...ids].flatMap((transactionalId) => {
    const applications = getApplications({ transactionalId });
    if (applications.length === 0) return [];
    return `transactional id ${showText(transactionalId, NAME_CHARACTERS)} is used by ${nameApplications(applications)}`;
  });
  return renderLines(lines);
}

const unserved = (nodeId: number): Trouble =>
  mistake("unsupported-version", `broker ${nodeId} cannot list its open transactions`, "use kafka-transactions.sh");

export async function listTransactions(session: BrokerSession, topic: string | undefined): Promise<number> {
  const { client, output, print, warn } = session;
  if (topic !== undefined) await client.retrying(() => client.topics([topic]));
  const older = new Set<number>();
  const topics = topic === undefined ? null : [topic];
  const { found, exitCode } = await readKnown(session, (onMissing) =>
    readOpenTransactions(client, topics, onMissing, (nodeId) => older.add(nodeId)),
  );
  const offlineCount = await client.retrying(() => countOfflinePartitions(client, topics));
  if (offlineCount > 0) warn(`not everything can be shown: there is no leader for ${counted(offlineCount, "partition")}`);
  for (const nodeId of older) warn(`not everything can be shown: ${unserved(nodeId).message}`);
  const getApplications = await readTransactionApplications(client, found);
  const rows = found.map((open) => toTransactionJson(open, getApplications));
  const header = ["topic", "partition", "first offset", "waiting", "state", "transactional id", "producer", "age", "times out in"];
  const cells = rows.map(({ ageMs, timesOutInMs, applications: _, ...row }) => [
    ...Object.values(row),
    showElapsed(ageMs),
    timesOutInMs === null ? null : showElapsed(timesOutInMs),
  ]);
  await print(output === "json" ? renderJson(rows) : renderTable(header, cells));
  const owners = output === "json" ? "" : renderOwners(found, getApplications);
  // The lines that name each transaction's applications go to stderr, because scripts read every line of stdout as a transaction.
  if (owners !== "") writeLine(2, `\n${owners}`);
  return older.size > 0 || offlineCount > 0 ? 1 : exitCode;
}

/** Aborts the open transaction that begins at an offset, and waits until it has ended in that partition. */
export async function abortOpenTransaction(session: BrokerSession, place: TransactionPlace, isDryRun: boolean): Promise<void> {
  const { client, output, print, warn } = session;
  const { topic, partition, offset } = place;
  const find = async (): Promise<OpenTransaction | undefined> => {
    const owner = (await client.owners([topic]))[0]?.partitions[partition]?.leaderId;
    const open = await readOpenTransactions(client, [topic], undefined, (nodeId) => {
      if (nodeId === owner) throw unserved(nodeId);
    });
    return open.find((each) => each.partition === partition && each.firstOffset === offset);
  };
  const open = await client.retrying(find);
  if (open === undefined) {
    const message = `no open transaction begins at offset ${offset} of ${topic}, partition ${partition}`;
    throw mistake("transaction-not-open", message, `it may have ended; see weir transaction list --topic ${topic}`);
  }
  const what = `the transaction that began at offset ${offset} of ${topic}, partition ${partition}`;
  const getApplications = await readTransactionApplications(client, [open]);
  const outcome = isDryRun ? undefined : await abortTransaction(client, open, find);
  if (outcome === "committed") {
    const message = `${what}, was not aborted, because its producer has committed it`;
    throw nonRetryable("transaction-committed", message, "its records stay, and no longer hold consumers back");
  }
  if (outcome === "unknown")
    warn("the transaction has ended, but its broker cannot confirm that it was not committed just before the abort");
  const lines = isDryRun
    ? [describeOpenTransaction(open), ...listApplicationLines(getApplications(open)), "Nothing was changed."]
    : [`aborted ${what}`];
  await print(output === "json" ? renderJson({ ...toTransactionJson(open, getApplications), aborted: !isDryRun }) : renderLines(lines));
}
