/** The real `SchemaDecoder` with the formats in this process. It has no limits of time or memory and uses no timers, so it is deterministic. */

import { LENGTH_BYTES } from "../../../src/machine/child-frames.ts";
import type { ConfinedProcess, ProcessListener } from "../../../src/machine/confined-process.ts";
import type { Decompress } from "../../../src/partition/batch/record-content.ts";
import { FormatRunner, type Formats } from "../../../src/schema/decoder/format-runner.ts";
import { encodeAnswer } from "../../../src/schema/decoder/frames.ts";
import { ProcessDecoder } from "../../../src/schema/decoder/process-decoder.ts";
import type { SchemaDecoder } from "../../../src/schema/schema-decoder.ts";
import { NO_METRICS } from "./recording-telemetry.ts";

const STOPPED_CLOCK = { monotonicMs: () => 0, schedule: () => ({ cancel: () => {} }) };

/** The real formats are loaded at the first call. A bug in a format is printed. */
export function makeInProcessDecoder(formats?: Formats): SchemaDecoder {
  return new ProcessDecoder({
    limits: { timeoutMs: 2_000, memoryBytes: 512 * 1024 ** 2, areSettings: true },
    clock: STOPPED_CLOCK,
    logger: { warn: console.error, error: console.error },
    metrics: NO_METRICS,
    start: (listener) => startInProcess(new FormatRunner(formats ?? loadFormats(), STOPPED_CLOCK, listener.onOutput), listener),
  });
}

function loadFormats(): Formats {
  const { FORMATS }: typeof import("../../../src/schema/decoder/formats.ts") = require("../../../src/schema/decoder/formats.ts");
  return FORMATS;
}

/** The child of `BatchChecker`. */
export function startInProcessChecker(listener: ProcessListener, decompress: Decompress): ConfinedProcess {
  const {
    CheckRunner,
  }: typeof import("../../../src/registry/validation/check-runner.ts") = require("../../../src/registry/validation/check-runner.ts");
  return startInProcess(new CheckRunner(decompress, STOPPED_CLOCK, listener.onOutput), listener);
}

function startInProcess(runner: Pick<FormatRunner, "run">, listener: ProcessListener): ConfinedProcess {
  let isReady = false;
  const take = (bytes: Buffer): void => {
    if (isReady) runner.run(bytes.subarray(LENGTH_BYTES));
    else listener.onOutput(encodeAnswer("ready"));
    isReady = true;
  };
  return {
    write: (chunks) => void Promise.resolve(Buffer.concat(chunks)).then(take),
    readProcessorMs: () => 0,
    readMemoryBytes: () => 0,
    kill: () => {},
  };
}
