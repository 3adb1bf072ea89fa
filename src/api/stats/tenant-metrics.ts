/**
 * The partitions and stored bytes of each tenant on this broker. Summing them takes long in a large cluster, so a scrape starts the sum in
 * the background, spread over event-loop iterations, and shows the last complete result.
 */
import { TimeSlices } from "../../base/time-slices.ts";
import { listLiveTenants, TENANTS } from "../../metadata/maps/tenants.ts";
import { MAX_TENANT_SERIES } from "../../security/tenants/tenant-quotas.ts";
import { sumStoredBytes } from "../own/cost-report.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "clock" | "config" | "metadata" | "metrics" | "partitions" | "ranges">;

type Sizes = ReadonlyMap<string, { partitions: number; storedBytes: number }>;

/** How long the tenants' summed sizes are cached. Both tenant metrics need them, so the cache also keeps one scrape from summing twice. */
const FRESH_MS = 5_000;

export function declareTenantMetrics(services: Services): void {
  const { metadata, metrics, clock } = services;
  const listNames = TENANTS.derive((image) => listLiveTenants(image).map(({ name }) => name));
  let sizes: Sizes = new Map();
  let staleFromMs = 0;

  async function measure(names: readonly string[]): Promise<void> {
    staleFromMs = Number.POSITIVE_INFINITY;
    const sums: Sizes = new Map(names.slice(0, MAX_TENANT_SERIES).map((name) => [name, { partitions: 0, storedBytes: 0 }]));
    const slices = new TimeSlices(clock, "metrics");
    for (const topic of [...metadata.image.topics()]) {
      const sum = sums.get(topic.tenantName ?? "");
      if (sum === undefined) continue;
      if (slices.isOver) await slices.next();
      sum.storedBytes += sumStoredBytes(services, topic);
      for (let partition = 0; partition < topic.partitionCount; partition++) {
        if (metadata.image.getPartition(topic.topicId, partition)?.ownerNodeId === services.config.nodeId) sum.partitions += 1;
      }
    }
    sizes = sums;
    staleFromMs = clock.monotonicMs() + FRESH_MS;
  }

  const declare = (name: string, help: string, field: "partitions" | "storedBytes"): void =>
    metrics.observedSeries(name, `${help} It can be one scrape old.`, ["tenant"], () => {
      const names = listNames(metadata.image);
      if (names.length > 0 && clock.monotonicMs() >= staleFromMs) void measure(names);
      return Array.from(sizes, ([tenant, size]) => ({ labels: { tenant }, value: size[field] }));
    });
  declare("weir_tenant_partitions", "A tenant's partitions that this broker leads.", "partitions");
  declare("weir_tenant_stored_bytes", "Uploaded record batches of `weir_tenant_partitions`, before Weir's compression.", "storedBytes");
}
