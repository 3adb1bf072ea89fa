/** The sandboxed child process that validates produced values. It keeps the broker's priority, because producers wait for it. */
// The native addon is loaded during setup, because no code can be loaded once the process is sandboxed.
import "node:zlib";
import { SystemClock } from "../../base/system/system-clock.ts";
import { loadAddon } from "../../native/load-addon.ts";
import type { Decompress } from "../../partition/batch/record-content.ts";
import { decompress } from "../../protocol/compression.ts";
import { serveRequests } from "../../schema/decoder/decoder-main.ts";
import { CheckRunner } from "./check-runner.ts";

export function runChecker(): Promise<never> {
  return serveRequests({ name: "weir-checker", keepsPriority: true }, async (write) => {
    const addon = loadAddon();
    const open: Decompress = (codec, bytes, start, end, maxBytes) => decompress(codec, bytes.subarray(start, end), maxBytes, addon);
    return new CheckRunner(open, new SystemClock(), write);
  });
}
