/**
 * Compares a client with itself in calm times.
 *
 *   slow-when-calm  its usual p99 is so high that the other checks would mean nothing
 *   slow-during     it does not need the slow part, and has less than 90 % of its rate during the hiccup
 *   slow-after      it has less than 90 % of its rate from 5 s after the hiccup on
 *   late-after      its p99 is not the usual one by then
 *   stall           it waits for more than 5 s while a broker restarts
 */
import type { Meter, Span } from "./meter.ts";

const KEPT_SHARE = 0.9;
/**
 * A check sees 5 to 200 latencies of a client, so their p99 is about the highest. Without any hiccup that varies by a factor of two. One
 * job in a hundred also takes 200 ms, and a full queue loses a packet, which is sent again after 200 ms.
 */
const USUAL = { times: 2, extraMs: 250 };

const HIGHEST_USUAL_MS = 2_000;

export interface Usual {
  readonly bytesPerMs: number;
  readonly p99Ms: number;
  /** The highest p99 that counts as usual. */
  readonly limitMs: number;
}

/** `extraMs`: a wait that has another cause than the hiccup. */
export function findUsual(meter: Meter, calm: readonly Span[], nowMs: number, extraMs = 0): Usual {
  const last = calm.at(-1)!;
  const p99Ms = Math.max(meter.findLatencyMs(0.99, calm, nowMs), meter.findLatencyMs(0.99, [last], nowMs));
  return { bytesPerMs: meter.countDone(last) / (last.toMs - last.fromMs), p99Ms, limitMs: USUAL.times * p99Ms + USUAL.extraMs + extraMs };
}

export function judgeCalm({ p99Ms }: Usual): string | undefined {
  return p99Ms <= HIGHEST_USUAL_MS ? undefined : `has a p99 of ${Math.round(p99Ms)} ms`;
}

/**
 * A client cannot do more than falls due, and what falls due at the very end of the span is done after it.
 * Example: it had 100 kB/s, its latency may be 0.4 s, and 950 kB fall due in the first 9.6 s of 10. It must then do 855 kB.
 */
export function judgeRate(meter: Meter, usual: Usual, span: Span): string | undefined {
  const lengthMs = span.toMs - span.fromMs;
  const expected = Math.min(usual.bytesPerMs * lengthMs, meter.countDue({ ...span, toMs: span.toMs - usual.limitMs }));
  const done = meter.countDone(span);
  if (done >= KEPT_SHARE * expected) return undefined;
  const [now, before] = [done / lengthMs, usual.bytesPerMs].map((bytesPerMs) => (1_000 * bytesPerMs).toFixed(1));
  return `has ${now} B/s instead of ${before}`;
}

export function judgeLatency(meter: Meter, usual: Usual, span: Span, nowMs: number, quantile = 0.99): string | undefined {
  const tookMs = meter.findLatencyMs(quantile, [span], nowMs);
  if (tookMs <= usual.limitMs) return undefined;
  return `waits ${Math.round(tookMs)} ms, with a usual p99 of ${Math.round(usual.p99Ms)} ms and a limit of ${Math.round(usual.limitMs)} ms`;
}
