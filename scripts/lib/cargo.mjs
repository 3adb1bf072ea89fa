/** The command lines of cargo. This is plain JavaScript, because `bootstrap.mjs` starts cargo before it has Bun. `cargo.d.mts` has the types. */
import { availableParallelism, totalmem } from "node:os";
import { fileURLToPath } from "node:url";

/** One compiler for each core, but at most one for each GiB. Docker's virtual machine may have many cores and little memory. */
function countJobs() {
  const memoryBytes = Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY);
  return Math.max(1, Math.min(availableParallelism(), Math.round(memoryBytes / 2 ** 30)));
}

export function listCargoOptions() {
  const jobs = process.env.CARGO_BUILD_JOBS ?? String(countJobs());
  return ["--locked", "--jobs", jobs, "--manifest-path", "native/Cargo.toml", "--target-dir", "native/target"];
}

export function describeLocalBuild(scope) {
  const packages = scope === "broker" ? ["--package", "weir-native"] : ["--workspace"];
  return {
    args: ["build", "--profile", "local", ...packages, ...listCargoOptions()],
    environment: { CC: fileURLToPath(new URL("../../native/local-cc.sh", import.meta.url)), LOCAL_CC: process.env.CC || "cc" },
  };
}
