/** The cost reports of brokers that have a zone, and the arithmetic that all parts of `weir cluster cost` about zones share. */
import { type CostReportFields, GIGABYTE, perMonth, type StreamCountFields } from "../../../protocol/cost-report.ts";

export type ZoneReport = CostReportFields & Required<Pick<CostReportFields, "zones">>;

export const hasZone = (report: CostReportFields): report is ZoneReport => report.zones !== undefined;

/** Returns the dollars a month for bytes that have crossed zones since the broker started. */
export const feeOf = (bytes: number, report: ZoneReport): number => perMonth((bytes / GIGABYTE) * report.zones.price, report);

export const sumOf = <Item>(items: readonly Item[], get: (item: Item) => number): number => items.reduce((sum, item) => sum + get(item), 0);

export function sumStreams(streams: readonly (StreamCountFields | undefined)[]): StreamCountFields {
  return { bytes: sumOf(streams, (each) => each?.bytes ?? 0), sentBytes: sumOf(streams, (each) => each?.sentBytes ?? 0) };
}

/** A change that saves fewer dollars a month is not worth anybody's time, so it is not advised. */
export const LEAST_ADVISED_DOLLARS = 1;
