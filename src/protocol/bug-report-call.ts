/**
 * The request with which `weir cluster report` gets the facts that only a broker itself knows. The broker removes anything that can be a
 * secret or a part of a record.
 */
import type { RecentLine } from "../telemetry/recent-log.ts";
import { checked, json, ownCall } from "./own-tags.ts";

export interface MachineFields {
  readonly version: string;
  readonly commit: string;
  readonly bun: string;
  readonly kernel: string;
  readonly architecture: string;
  readonly cpuModel: string | null;
  readonly cpus: number;
  readonly memoryBytes: number;
  /** The number of CPUs and the memory that the broker may use. They are the limits of its cgroup, or else the totals of the machine. */
  readonly cpuLimit: number;
  readonly memoryLimitBytes: number;
}

export interface SettingFields {
  readonly name: string;
  readonly value: string;
  /** Where the value comes from, such as "weir.properties line 3", "environment variable WEIR_WAL" or "dynamic broker". */
  readonly source: string;
}

export interface ConnectorFields {
  readonly name: string;
  readonly class: string | null;
  readonly state: string;
  /** The exception classes in the stack trace of the failed connector. The root cause is the last. */
  readonly exceptions: readonly string[];
  readonly tasks: readonly { readonly id: number; readonly state: string; readonly exceptions: readonly string[] }[];
}

/**
 * The parts of a broker's bug report. Each part is fetched by a separate request, so that a slow part does not cause the others to be lost.
 */
export interface ReportParts {
  readonly process: {
    readonly machine: MachineFields;
    /** The settings with which the process has started. */
    readonly settings: readonly SettingFields[];
    readonly log: { readonly lines: readonly RecentLine[]; readonly olderCount: number };
  };
  /** The broker's metrics as lines in Prometheus' format. `cutNames` are the metrics of which some series were left out. */
  readonly metrics: { readonly series: readonly string[]; readonly cutNames: readonly string[] };
  /** The connectors of Kafka Connect. If they cannot be read, `failure` has the code of the Trouble. */
  readonly connectors: { readonly connectors: readonly ConnectorFields[] } | { readonly failure: string; readonly signs: string[] };
}

export type ReportPart = keyof ReportParts;

/** Requests one part of a broker's bug report. A broker that does not know the part responds as if it did not know the call. */
export const REPORT_CALL = ownCall(
  10_196,
  checked(({ part }) => ({ part: typeof part === "string" ? part : "" })),
  json<ReportParts[ReportPart]>(),
);
