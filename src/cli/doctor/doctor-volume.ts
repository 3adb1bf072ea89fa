/**
 * The check of `weir doctor` for whether the WAL's volume limits the broker's throughput. If the broker is running, the check asks it.
 * Otherwise it measures how many small writes a second the volume takes.
 */

import type { Clock } from "../../base/clock.ts";
import { formatHostAndPort } from "../../base/ip-address.ts";
import { messageOf } from "../../base/trouble.ts";
import type { AskWeb } from "../../base/web.ts";
import type { HttpListenerConfig } from "../../config/config.ts";
import type { VolumeTotal } from "../../config/machine-share.ts";
import { GP3_BASELINE } from "../../flow/volume/allowance.ts";
import { StallWatch } from "../../flow/volume/stall-watch.ts";
import { ThrottleDetector } from "../../flow/volume/throttle-detector.ts";
import { USUAL_WRITES_PER_SECOND } from "../../flow/volume/volume-budget.ts";
import { VOLUME_REMEDY } from "../../flow/volume/volume-report.ts";
import { WAL_BLOCK_BYTES } from "../../storage/wal/wal-device.ts";
import { type Check, ok, unknown, warning } from "./doctor-rows.ts";

const CHECK = "volume limits";
/**
 * The maximum duration of the measurement of the volume's write rate. Some volumes throttle by stalling writes at regular intervals, and
 * this is long enough to see five such intervals.
 */
const LONGEST_MS = 600;
const MOST_WRITES = 3_000;
const TOLERATED_SHARE = 0.9;

export interface VolumeProbe {
  /** Writes one block to the volume, and resolves when it is durable. */
  readonly write: () => Promise<void>;
  readonly depth: number;
  readonly clock: Clock;
  readonly statedIops: VolumeTotal | undefined;
}

export async function measureVolume({ write, depth, clock, statedIops }: VolumeProbe): Promise<Check> {
  const [stalls, throttles] = [new StallWatch(clock), new ThrottleDetector()];
  const startedMs = clock.monotonicMs();
  let writes = 0;
  let limit: number | undefined;
  const keepWriting = async (): Promise<void> => {
    while (limit === undefined && writes < MOST_WRITES && clock.monotonicMs() - startedMs < LONGEST_MS) {
      const watched = stalls.begin(clock.monotonicMs(), WAL_BLOCK_BYTES);
      await write();
      writes += 1;
      throttles.countWrite(WAL_BLOCK_BYTES);
      const stalledMs = stalls.end(clock.monotonicMs(), watched);
      if (stalledMs > 0) limit ??= throttles.noteStall(clock.monotonicMs(), stalledMs)?.delivered.operations;
    }
  };
  await Promise.all(Array.from({ length: depth }, keepWriting)).finally(() => stalls.stopTimer());
  const rate = Math.round(limit ?? (writes * 1000) / (clock.monotonicMs() - startedMs));
  const detail = limit === undefined ? `the volume took ${rate} small writes a second` : `the volume throttles at ${rate} IOPS`;
  if (statedIops !== undefined && limit !== undefined && rate < TOLERATED_SHARE * statedIops.value) {
    return warning(CHECK, `${detail}, and ${statedIops.source}`, `correct or remove ${statedIops.setting}`);
  }
  const wanted = limit === undefined ? USUAL_WRITES_PER_SECOND : GP3_BASELINE.operations;
  if (rate >= TOLERATED_SHARE * wanted) return ok(CHECK, detail);
  const remedy = `this limits catch-up reads and clients that wait for each acknowledgement; use a volume with at least ${GP3_BASELINE.operations} IOPS`;
  return warning(CHECK, detail, remedy);
}

/** Fetches /metrics from the running broker, and warns if the WAL's volume has limited that broker's writes in the last 30 s. */
export async function askForVolume(listener: HttpListenerConfig | undefined, askWeb: AskWeb): Promise<Check> {
  const unchecked = (reason: string): Check =>
    unknown(CHECK, `not checked (${reason}); the broker logs wal.volume-limited if the volume limits it`, null);
  if (listener === undefined || listener.port === 0) return unchecked("the running broker has no http.listener with a fixed port");
  const host = ["", "0.0.0.0", "::"].includes(listener.host) ? "localhost" : listener.host;
  const url = `${listener.tls === undefined ? "http" : "https"}://${formatHostAndPort(host, listener.port)}/metrics`;
  let text: string;
  try {
    text = await askWeb({ url });
  } catch (error) {
    return unchecked(`cannot read ${url}: ${messageOf(error).trim()}`);
  }
  const read = (name: string): number => Number(new RegExp(`^${name} (\\S+)$`, "m").exec(text)?.[1]);
  const limited = read("weir_wal_volume_limited");
  if (Number.isNaN(limited)) return unchecked("the running broker is still starting");
  const [iops, bytes] = [read("weir_wal_volume_limit_iops"), read("weir_wal_volume_limit_bytes_per_second")];
  const limits = [...(iops > 0 ? [`${iops} IOPS`] : []), ...(bytes > 0 ? [`${(bytes / 1e6).toFixed(0)} MB/s`] : [])];
  const known = limits.length === 0 ? "" : `; it allows ${limits.join(" and ")}`;
  if (limited === 0) return ok(CHECK, `the volume has not limited the running broker in the last 30 s${known}`);
  return warning(CHECK, `the volume has limited the running broker in the last 30 s${known}`, VOLUME_REMEDY);
}
