/** Reports of a healthy, idle broker. */
import { type BrokerReportFields, UNKNOWN_BROKER } from "../../../src/protocol/broker-report.ts";
import type { VitalFields } from "../../../src/protocol/stats-report.ts";

export const SERVING_BROKER: BrokerReportFields = { ...UNKNOWN_BROKER, id: 1, rack: null, state: "serving", sinceMs: 0 };

export const HEALTHY_VITALS: VitalFields = {
  version: "",
  commit: "",
  problems: [],
  isReady: true,
  warnings: [],
  conditions: { problems: [], warnings: [] },
  recovered: { unopened: 0, held: 0 },
  connections: 0,
  clientState: [],
  walUsedBytes: 0,
  walCapacityBytes: 100,
  latencyBoundsMs: [],
  latencies: [],
  moves: [],
};
