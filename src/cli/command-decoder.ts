/**
 * Starts the decoder for a CLI command. That is the child process that parses schemas and records. It has a broker's default limits of time
 * and memory.
 */
import { SystemClock } from "../base/system/system-clock.ts";
import { DEFAULT_DECODER_MEMORY_BYTES, DEFAULT_DECODER_TIMEOUT_MS } from "../config/limits.ts";
import { openSchemaDecoder } from "../schema/decoder/process-decoder.ts";
import type { SchemaDecoder } from "../schema/schema-decoder.ts";
import type { LogFields } from "../telemetry/telemetry.ts";
import { writeLine } from "./terminal.ts";

/** The decoder's process starts at the first call, and ends with the command. */
export function openCommandDecoder(): SchemaDecoder {
  const ignore = (): void => {};
  // Of the decoder's log events, only a missing sandbox and a bug are printed. Any other problem makes a call to the decoder fail, and the
  // user sees that error.
  const tell = (event: string, message: string, fields: LogFields = {}): void => {
    if (event !== "decoder.unconfined" && event !== "decoder.bug") return;
    writeLine(2, `weir: ${message} (${event})${fields.stack === undefined ? "" : ` ${JSON.stringify(fields.stack)}`}`);
  };
  return openSchemaDecoder(
    {
      limits: { timeoutMs: DEFAULT_DECODER_TIMEOUT_MS, memoryBytes: DEFAULT_DECODER_MEMORY_BYTES, areSettings: false },
      clock: new SystemClock(),
      logger: { warn: tell, error: tell },
      metrics: { counter: () => ({ add: ignore }), histogram: () => ({ observe: ignore }), observedGauge: ignore },
    },
    true,
  );
}
