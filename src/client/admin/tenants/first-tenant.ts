/** Warns that a cluster's first tenant ends the compression of its WAL replicas between zones, and says what that costs. */
import { ignoreTrouble } from "../../../base/trouble.ts";
import { withDeadline } from "../../../base/waits/deadline.ts";
import type { CostReportFields } from "../../../protocol/cost-report.ts";
import type { AdoptionFinding } from "../../../protocol/tenants/adoption.ts";
import type { KafkaClient } from "../../kafka-client.ts";
import { readCostReports } from "../costs.ts";
import { selectAffectedByTenants, sumWalStreams } from "../zones/wal-compression.ts";
import { hasZone } from "../zones/zone-reports.ts";
import { askTenants } from "./tenants.ts";

const REPORTS_WITHIN_MS = 5_000;

/**
 * Call it after the creation of `tenant`, or after its dry run. The result is empty if the cluster has another tenant, or one zone. It never
 * rejects with a Trouble, because the tenant is already stored.
 */
export async function listFirstTenantWarnings(client: KafkaClient, tenant: string): Promise<readonly AdoptionFinding[]> {
  const brokers = (await client.metadata([]).catch(ignoreTrouble))?.brokers ?? [];
  if (new Set(brokers.flatMap(({ rack }) => rack ?? [])).size < 2) return [];
  const tenants = await askTenants(client, { verb: "list" }).catch(ignoreTrouble);
  if (tenants?.some(({ name }) => name !== tenant)) return [];
  return describeLostCompression(await withDeadline(client.options.clock, REPORTS_WITHIN_MS, readCostReports(client)).catch(ignoreTrouble));
}

/** `reports` is undefined if a broker has not sent its report. */
export function describeLostCompression(reports: readonly CostReportFields[] | undefined): readonly AdoptionFinding[] {
  const affected = reports && selectAffectedByTenants(reports.filter(hasZone));
  if (affected?.length === 0) return [];
  const dollars = (affected && sumWalStreams(affected)?.savedDollarsPerMonth) ?? 0;
  const cost =
    dollars >= 0.01
      ? `At the average load since the brokers started, that costs about $${dollars.toFixed(2)} more a month.`
      : "Under load, `weir cluster cost` shows what that costs.";
  const message = `In a cluster with tenants, zone.compression=auto does not compress the WAL replicas between zones. ${cost}`;
  const remedy =
    "To keep them compressed, restart the brokers with zone.compression=on. A tenant that can watch the brokers' network could then guess at other tenants' records from the sizes of packets.";
  return [{ code: "wal-compression-ends", message, remedy }];
}
