/** Starts the child process that parses schemas and records for a command, with a broker's default limits. */
import { SystemClock } from "../base/system/system-clock.ts";
import { DEFAULT_DECODER_MEMORY_BYTES, DEFAULT_DECODER_TIMEOUT_MS } from "../config/limits.ts";
import { openSchemaDecoder } from "../schema/decoder/process-decoder.ts";
import type { SchemaDecoder } from "../schema/schema-decoder.ts";
import type { LogFields } from "../telemetry/telemetry.ts";
import { writeLine } from "./terminal.ts";

/** The decoder's process starts at the first call, and ends with the command. */
export function openCommandDecoder(): SchemaDecoder {
  const ignore = (): void => {};
  // Only these two events are printed. The user learns of the others because a decoder call fails.
  const tell = (event: string, message: string, fields: LogFields = {}): void => {
    if (event !== "decoder.unconfined" && event !== "decoder.bug") return;
    writeLine(2, `weir: ${message} (${event})${fields.stack === undefined ? "" : ` ${JSON.stringify(fields.stack)}`}`);
  };
  return openSchemaDecoder({
    limits: { timeoutMs: DEFAULT_DECODER_TIMEOUT_MS, memoryBytes: DEFAULT_DECODER_MEMORY_BYTES, areSettings: false },
    clock: new SystemClock(),
    logger: { warn: tell, error: tell },
    metrics: { counter: () => ({ add: ignore }), histogram: () => ({ observe: ignore }), observedGauge: ignore },
  });
}
