/**
 * `weir cluster cost`: prints the cluster's cloud costs, by topic or by tenant. `client/admin/costs.ts` and
 * `client/admin/tenants/tenant-costs.ts` compute them.
 */

import { renderBytes } from "../../../base/text/render-bytes.ts";
import { readCostReports, sumCosts } from "../../../client/admin/costs.ts";
import { type Bill, readTenantCosts, type TenantCosts } from "../../../client/admin/tenants/tenant-costs.ts";
import type { Spent, ZoneBucketCosts } from "../../../client/admin/zones/zone-bucket-costs.ts";
import { renderDollars, renderFields, renderJson, renderTable } from "../../output.ts";
import type { BrokerSession } from "../broker-session.ts";
import { renderZoneCosts } from "./render-zone-costs.ts";

export async function showCost({ client, output, print }: BrokerSession): Promise<void> {
  const costs = sumCosts(await client.retrying(() => readCostReports(client)));
  await print(output === "json" ? renderJson(costs) : render(costs));
}

export async function showTenantCosts({ client, output, print, warn }: BrokerSession): Promise<void> {
  const costs = await client.retrying(() => readTenantCosts(client));
  await print(output === "json" ? renderJson(costs) : renderTenants(costs));
  if (costs.unknownTables > 0) warn(`The bill lacks tables whose size is not known now: ${costs.unknownTables}. See \`weir table list\`.`);
}

function renderTenants(costs: TenantCosts): string {
  const hasTables = costs.tableBytes > 0;
  const toRow = (name: string, { producedBytes, objectBytes, tableBytes, dollarsPerMonth: { requests, storage, total } }: Bill) => [
    name,
    ...[producedBytes, objectBytes].map((bytes) => renderBytes(bytes)),
    ...[requests, storage, total].map((dollars) => renderDollars(dollars)),
    ...(hasTables ? [renderBytes(tableBytes)] : []),
  ];
  const rows = [...costs.tenants.map((bill) => toRow(bill.name ?? "(no tenant)", bill)), toRow("(total)", costs)];
  const table = renderTable(
    ["tenant", "produced", "in bucket", "requests", "storage", "per month", ...(hasTables ? ["in tables"] : [])],
    rows,
  );
  return `${renderFields([["measured for", `${costs.elapsedSeconds} s`]])}\n${table}`;
}

function render({
  service = "S3",
  elapsedSeconds,
  producedBytes,
  sentBytes,
  requests,
  zoneBuckets,
  requestDollarsPerGigabyte,
  dollarsPerMonth,
  topics,
  zones,
}: ReturnType<typeof sumCosts>): string {
  const fields = renderFields([
    ["measured for", `${elapsedSeconds} s`],
    ["default prices of", service],
    ["produced", renderBytes(producedBytes)],
    ["sent to the bucket", renderBytes(sentBytes)],
    ["requests per GB", renderDollars(requestDollarsPerGigabyte)],
    ["requests per month", renderDollars(dollarsPerMonth.requests)],
    ["storage per month", renderDollars(dollarsPerMonth.storage)],
    ["total per month", renderDollars(dollarsPerMonth.total)],
  ]);
  const ofWal = requests.walWrites === undefined ? [] : [row("  for the WAL (wal.s3.interval.ms)", requests.walWrites)];
  const kinds = renderTable(
    ["requests", "count", "cost", "per month"],
    [row("PUT, COPY, POST, LIST", requests.writes), ...ofWal, row("GET, HEAD", requests.reads)],
  );
  const ofTopics = topics.map(({ name, producedBytes: bytes, objectBytes, dollarsPerMonth: monthly }) => [
    name,
    renderBytes(bytes),
    renderBytes(objectBytes),
    renderDollars(monthly),
  ]);
  const ofZoneBuckets = zoneBuckets === undefined ? "" : `${renderZoneBuckets(zoneBuckets)}\n`;
  const ofStore = `${fields}\n${kinds}\n${ofZoneBuckets}${renderTable(["topic", "produced", "in bucket", "per month"], ofTopics)}`;
  return zones === undefined ? ofStore : `${ofStore}\n${renderZoneCosts(zones)}`;
}

function row(name: string, { count, dollars, dollarsPerMonth }: Spent, renderCount?: (count: number) => string) {
  return [name, renderCount?.(count) ?? count, renderDollars(dollars), renderDollars(dollarsPerMonth)];
}

function renderZoneBuckets({ writes, walWrites, reads, sentBytes, receivedBytes, crossedBytes }: ZoneBucketCosts): string {
  return renderTable(
    ["zone buckets", "count", "cost", "per month"],
    [
      row("PUT, LIST", writes),
      row("  for the WAL (wal.s3.interval.ms)", walWrites),
      row("GET, HEAD", reads),
      row("written", sentBytes, renderBytes),
      row("read", receivedBytes, renderBytes),
      row("to or from another zone", crossedBytes, renderBytes),
    ],
  );
}
