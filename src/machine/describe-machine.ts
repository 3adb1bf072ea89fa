/** The runtime, the kernel and the size of this machine, for a bug report. */
import { availableParallelism, cpus, release, totalmem } from "node:os";
import { tryReadFile } from "../base/system/try-read-file.ts";
import { readCoreLimit, readMemoryLimitBytes } from "../config/memory-limit.ts";

export function describeMachine() {
  const processors = cpus();
  return {
    bun: Bun.version,
    kernel: release(),
    architecture: `${process.platform}-${process.arch}`,
    cpuModel: processors[0]?.model ?? null,
    cpus: processors.length,
    memoryBytes: totalmem(),
    cpuLimit: readCoreLimit(tryReadFile, availableParallelism()),
    memoryLimitBytes: readMemoryLimitBytes(tryReadFile),
  };
}
