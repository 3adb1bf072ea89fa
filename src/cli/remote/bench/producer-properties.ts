/**
 * Handles the producer properties in the `--command-config` of `weir bench`. Each is either applied, or listed as ignored in the result.
 */
import { hideSecrets } from "../../../base/hide-secrets.ts";
import { usage } from "../../../base/trouble.ts";
import { parseAmount } from "../../../base/units.ts";
import type { BenchLoad } from "../../../bench/bench-options.ts";
import type { OwnProperties } from "../../../client/settings/client-settings.ts";

const MAX_BATCH_BYTES = 16 * 1024 * 1024;
const MAX_LINGER_MS = 60_000;

/**
 * The producer properties that the benchmark cannot change. Each has a test of whether a value agrees with the benchmark, and a text that
 * says what the benchmark does instead.
 */
const FIXED: Readonly<Record<string, readonly [agrees: (value: string, load: BenchLoad) => boolean, instead: string]>> = {
  acks: [(value) => value === "all" || value === "-1", "the bench uses acks=all"],
  "enable.idempotence": [(value) => value === "true", "the bench's producers are idempotent"],
  "max.in.flight.requests.per.connection": [(value) => value === "5", "the bench has five requests in flight"],
  "compression.type": [(value, load) => value === load.compression, "use --compression"],
  retries: [() => false, "the bench retries a batch until the run ends"],
  "retry.backoff.ms": [() => false, "the bench retries at its own pace"],
};

export const PRODUCER_PROPERTIES = ["batch.size", "linger.ms", ...Object.keys(FIXED)];

/**
 * Returns the benchmark's `load` with the producer properties `batch.size` and `linger.ms` applied. It warns about other producer
 * properties that have no effect. `unusedKeys` are listed as ignored without a warning, because one was printed when the client settings
 * were read. Throws the error "usage" for an invalid value.
 */
export function withProperties(load: BenchLoad, { values, unusedKeys }: OwnProperties, warn: (text: string) => void): BenchLoad {
  const parse = (key: string, unit: "bytes" | "ms", most: number): number | undefined => {
    const text = values.get(key);
    if (text === undefined) return undefined;
    const amount = parseAmount(text, unit);
    if ("value" in amount && amount.value >= 0 && amount.value <= most) return Number(amount.value);
    // A value that is too large or has a fraction is rounded to a valid one, because Java's producer or librdkafka would accept it.
    if (/^\d+(\.\d+)?$/.test(text)) {
      const nearest = Math.min(most, Math.ceil(Number(text)));
      if (nearest !== Number(text)) warn(`the bench uses ${key}=${nearest} instead of ${text}`);
      return nearest;
    }
    throw usage(`invalid client setting ${key}=${hideSecrets(text)}`, `use 0 to ${most} ${unit}`);
  };
  const [batchBytes, lingerMs] = [parse("batch.size", "bytes", MAX_BATCH_BYTES), parse("linger.ms", "ms", MAX_LINGER_MS)];
  const ignored = Object.entries(FIXED).filter(([key, [agrees]]) => values.has(key) && !agrees(values.get(key)!.toLowerCase(), load));
  for (const [key, [, instead]] of ignored) warn(`the client setting ${key} has no effect on the load; ${instead}`);
  return { ...load, batchBytes, lingerMs, ignoredProperties: [...ignored.map(([key]) => key), ...unusedKeys].sort() };
}
