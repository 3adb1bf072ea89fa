/**
 * Prometheus's standard process metrics (process_...), and the version of this build. They are read from /proc at each scrape. A value that
 * cannot be read is NaN, never 0.
 */
import { readdirSync } from "node:fs";
import type { Clock } from "../base/clock.ts";
import { tryReadFile } from "../base/system/try-read-file.ts";
import type { Metrics } from "./telemetry.ts";

const KIBIBYTE = 1024;

export function declareProcessMetrics(
  metrics: Metrics,
  clock: Clock,
  build: Readonly<Record<"version" | "commit" | "kafka", string>>,
): void {
  const startedSeconds = clock.wallMs() / 1_000;
  metrics
    .gauge(
      "weir_build_info",
      "Always 1. The labels give Weir's version and commit, and the version of Kafka whose protocol it follows.",
      build,
    )
    .set(1);
  metrics
    .gauge("process_start_time_seconds", "Start time of the process, in seconds since 1970. It changes with each restart.")
    .set(Math.round(startedSeconds * 1_000) / 1_000);
  metrics.observedGauge(
    "process_open_fds",
    "File descriptors in use: connections, the WAL, requests to the object store.",
    readOpenDescriptors,
  );
  metrics.observedGauge("process_max_fds", "Limit of file descriptors for the process (RLIMIT_NOFILE).", readMaxDescriptors);
  metrics.observedGauge("process_resident_memory_bytes", "Resident memory, including the used part of the ring buffer.", readResidentBytes);
}

function readOpenDescriptors(): number {
  try {
    // One is subtracted, because reading the folder takes a file descriptor of its own.
    return readdirSync("/proc/self/fd").length - 1;
  } catch {
    return Number.NaN;
  }
}

function readMaxDescriptors(): number {
  const soft = /^Max open files\s+(\S+)/m.exec(tryReadFile("/proc/self/limits") ?? "")?.[1];
  return soft === "unlimited" ? Number.POSITIVE_INFINITY : Number(soft ?? Number.NaN);
}

function readResidentBytes(): number {
  return Number(/^VmRSS:\s+(\d+) kB/m.exec(tryReadFile("/proc/self/status") ?? "")?.[1] ?? Number.NaN) * KIBIBYTE;
}
