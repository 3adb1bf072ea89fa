/** What the compression of WAL replicas saves, and why brokers do not compress them. `weir cluster cost` and `weir tenant create` say it. */
import type { StreamCountFields } from "../../../protocol/cost-report.ts";
import { feeOf, sumOf, sumStreams, type ZoneReport } from "./zone-reports.ts";

export interface WalStreams extends StreamCountFields {
  readonly savedDollarsPerMonth: number;
}

export interface PlainWals {
  /** Either the cluster has tenants and `zone.compression` is `auto`, or that setting is `off`. */
  readonly reason: "tenants" | "off";
  readonly brokers: number;
  /** What `zone.compression=on` would save. It is null with "off", because such brokers do not count the replica's bytes. */
  readonly wouldSaveDollarsPerMonth: number | null;
}

/** Returns undefined if the brokers have compressed nothing. */
export function sumWalStreams(reports: readonly ZoneReport[]): WalStreams | undefined {
  const counts = sumStreams(reports.map(({ zones }) => zones.walStream));
  const getSaved = (report: ZoneReport): number => {
    const { bytes = 0, sentBytes = 0 } = report.zones.walStream ?? {};
    return feeOf(bytes - sentBytes, report);
  };
  return counts.sentBytes < counts.bytes ? { ...counts, savedDollarsPerMonth: sumOf(reports, getSaved) } : undefined;
}

/** Selects the brokers that pay for a replica on a peer in another zone, and compress it only while the cluster has no tenant. */
export function selectAffectedByTenants(reports: readonly ZoneReport[]): readonly ZoneReport[] {
  return reports.filter(({ zones: { walStream } }) => {
    const { bytes = 0, compression } = walStream ?? {};
    return bytes > 0 && compression !== "on";
  });
}

export function listPlainWals(reports: readonly ZoneReport[]): readonly PlainWals[] {
  const ended = selectAffectedByTenants(reports).filter(({ zones }) => zones.walStream?.compression === "ended-by-tenants");
  const off = reports.filter(({ zones }) => zones.price > 0 && zones.walStream?.compression === "off");
  const getSaving = (report: ZoneReport): number => {
    const { bytes = 0, compressedShare = 1 } = report.zones.walStream ?? {};
    return feeOf(bytes * (1 - compressedShare), report);
  };
  const rows: PlainWals[] = [
    { reason: "tenants", brokers: ended.length, wouldSaveDollarsPerMonth: sumOf(ended, getSaving) },
    { reason: "off", brokers: off.length, wouldSaveDollarsPerMonth: null },
  ];
  return rows.filter(({ brokers }) => brokers > 0);
}
