/** What only a broker itself knows, for `weir cluster report`. The broker has removed what can be a secret or a part of a record. */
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
  /** The limits of the cgroup, or else those of the machine. */
  readonly cpuLimit: number;
  readonly memoryLimitBytes: number;
}

export interface SettingFields {
  readonly name: string;
  readonly value: string;
  /** "weir.properties line 3", "environment variable WEIR_WAL", "dynamic broker". */
  readonly source: string;
}

export interface ConnectorFields {
  readonly name: string;
  readonly class: string | null;
  readonly state: string;
  /** `exceptions` are the classes in the trace of a failure. The root cause is the last. */
  readonly exceptions: readonly string[];
  readonly tasks: readonly { readonly id: number; readonly state: string; readonly exceptions: readonly string[] }[];
}

/** Each part is fetched by a separate request, so that a slow part does not cause the others to be lost. */
export interface ReportParts {
  readonly process: {
    readonly machine: MachineFields;
    /** The settings with which the process has started. */
    readonly settings: readonly SettingFields[];
    readonly log: { readonly lines: readonly RecentLine[]; readonly olderCount: number };
  };
  /** Lines in Prometheus' format. `cutNames`: the metrics of which series are left out. */
  readonly metrics: { readonly series: readonly string[]; readonly cutNames: readonly string[] };
  /** `failure` is the code of a trouble. */
  readonly connectors: { readonly connectors: readonly ConnectorFields[] } | { readonly failure: string; readonly signs: string[] };
}

export type ReportPart = keyof ReportParts;

/** A broker that does not know the part responds as if it did not know the call. */
export const REPORT_CALL = ownCall(
  10_196,
  checked(({ part }) => ({ part: typeof part === "string" ? part : "" })),
  json<ReportParts[ReportPart]>(),
);
