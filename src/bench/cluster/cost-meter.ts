/**
 * Estimates the monthly cloud bill at the load of a bench run. Each broker's cost report has totals since that broker's start, so this adds
 * up the differences between its consecutive reports. If a broker dies, only the time since its last report is missing.
 */
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import { sumZoneBucketCosts } from "../../client/admin/zones/zone-bucket-costs.ts";
import { type CostReportFields, GIGABYTE, MONTH_MS, UNKNOWN_ZONE } from "../../protocol/cost-report.ts";

/** The retention that the bill assumes. It is Kafka's default, and that of the cost model. */
const RETENTION_DAYS = 7;
const DAY_MS = 86_400_000;
export const MAX_BROKERS = 500;

export interface Bill {
  readonly measuredMs: number;
  /** The service whose default prices apply, such as "S3". */
  readonly service: string;
  readonly dollarsPerMonth: {
    readonly requests: number;
    readonly zoneBuckets: number;
    readonly zoneTraffic: number;
    /** The storage cost if all uploaded data is kept for `retentionDays`. */
    readonly storage: number;
    readonly total: number;
  };
  readonly retentionDays: number;
  readonly storedBytes: number;
  /**
   * The bytes that were uploaded to the object store, divided by the bytes of the produced record batches. It is null if nothing was
   * uploaded.
   */
  readonly objectShare: number | null;
  /** Whether every broker has a zone. The traffic of brokers without one is not counted. */
  readonly hasZones: boolean;
  /**
   * The additional monthly cost if all traffic of clients with an unknown availability zone crosses zones. It is not included in the total.
   */
  readonly unknownZoneDollarsPerMonth: number;
  /** The node ids of the brokers whose costs are unknown for a part of the run. */
  readonly partialBrokers: readonly number[];
}

/** When the bench requested a broker's cost report and when it received it, by the bench's monotonic clock. */
export interface SampleTime {
  readonly askedMs: number;
  readonly receivedMs: number;
}

type Totals = ReturnType<typeof toTotals>;

/**
 * Converts a broker's cost report to totals since that broker's start. They are in dollars, except for the fields named "bytes". `storage`
 * is the fee for keeping the uploaded objects for a month.
 */
function toTotals(report: CostReportFields) {
  const { requests, prices, topics, objectShare, zones } = report;
  const { walWrites: _, ...ofZoneBuckets } = sumZoneBucketCosts([report]) ?? {};
  const batchBytes = topics.reduce((sum, { producedBytes }) => sum + producedBytes, 0);
  const fees = { zoneTraffic: 0, unknownZone: 0 };
  for (const { from, to, bytes } of zones?.pairs ?? []) {
    if (from !== to) fees[[from, to].includes(UNKNOWN_ZONE) ? "unknownZone" : "zoneTraffic"] += (bytes / GIGABYTE) * zones!.price;
  }
  return {
    requests: (requests.writes * prices.writes + requests.reads * prices.reads) / 1_000,
    zoneBuckets: Object.values<{ dollars: number }>(ofZoneBuckets).reduce((sum, { dollars }) => sum + dollars, 0),
    ...fees,
    batchBytes,
    objectBytes: batchBytes * objectShare,
    storage: ((batchBytes * objectShare) / GIGABYTE) * prices.storage,
  };
}

export class CostMeter {
  readonly #startMs: number;
  readonly #sum: Totals = { requests: 0, zoneBuckets: 0, zoneTraffic: 0, unknownZone: 0, batchBytes: 0, objectBytes: 0, storage: 0 };
  readonly #last = new BoundedMap<number, SampleTime & { elapsedMs: number; totals: Totals }>(MAX_BROKERS);
  /** For each broker, whether its costs are unknown for a part of the run, for example because it restarted. */
  readonly #brokers = new BoundedMap<number, boolean>(MAX_BROKERS);
  #endMs: number;
  #service = "S3";
  #hasZones = true;

  /** `startMs` is the monotonic time at which the brokers are first asked for their cost reports. The measurement begins then. */
  constructor(startMs: number) {
    this.#startMs = startMs;
    this.#endMs = startMs;
  }

  /**
   * Adds the costs that a broker has incurred since its previous report. `report` is undefined if the broker is in the cluster's metadata,
   * but has not responded.
   */
  add(nodeId: number, report: CostReportFields | undefined, time: SampleTime): void {
    if (!this.#brokers.has(nodeId)) this.#brokers.set(nodeId, false);
    if (report === undefined) return;
    const [last, totals, { elapsedMs }] = [this.#last.get(nodeId), toTotals(report), report];
    const isNewProcess = elapsedMs < (last?.elapsedMs ?? 0) || elapsedMs < time.askedMs - (last?.receivedMs ?? this.#startMs);
    const before = isNewProcess ? undefined : (last?.totals ?? totals);
    for (const name of Object.keys(totals) as (keyof Totals)[]) this.#sum[name] += Math.max(0, totals[name] - (before?.[name] ?? 0));
    if (last === undefined ? !isNewProcess && time.askedMs > this.#startMs : isNewProcess) this.#brokers.set(nodeId, true);
    this.#last.set(nodeId, { ...time, elapsedMs, totals });
    this.#endMs = time.askedMs;
    this.#service = report.service ?? this.#service;
    this.#hasZones &&= report.zones !== undefined;
  }

  get measuredMs(): number {
    return this.#endMs - this.#startMs;
  }

  getBill(): Bill {
    const [sum, measuredMs] = [this.#sum, Math.max(1, this.measuredMs)];
    const toCents = (dollars: number): number => Math.round(dollars * 100) / 100;
    const monthly = (dollars: number): number => toCents((dollars * MONTH_MS) / measuredMs);
    const retained = (RETENTION_DAYS * DAY_MS) / measuredMs;
    const parts = {
      requests: monthly(sum.requests),
      zoneBuckets: monthly(sum.zoneBuckets),
      zoneTraffic: monthly(sum.zoneTraffic),
      storage: toCents(sum.storage * retained),
    };
    const partial = [...this.#brokers].filter(([nodeId, hasGap]) => hasGap || this.#last.get(nodeId)?.askedMs !== this.#endMs);
    return {
      measuredMs: Math.round(measuredMs),
      service: this.#service,
      dollarsPerMonth: { ...parts, total: toCents(Object.values(parts).reduce((total, dollars) => total + dollars)) },
      retentionDays: RETENTION_DAYS,
      storedBytes: Math.round(sum.objectBytes * retained),
      objectShare: sum.batchBytes === 0 ? null : Math.round((1_000 * sum.objectBytes) / sum.batchBytes) / 1_000,
      hasZones: this.#hasZones,
      unknownZoneDollarsPerMonth: monthly(sum.unknownZone),
      partialBrokers: partial.map(([nodeId]) => nodeId).sort((left, right) => left - right),
    };
  }
}
