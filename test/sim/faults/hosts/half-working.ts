/** What the strikes share whose victim answers pings and serves nobody. Their fault lasts until clients are served without it. */
import { isFaulty, isLeaving } from "../../../../src/metadata/balance/marks.ts";
import { OVERLAPS, type Verdict } from "../../checkers/verdicts.ts";
import { FollowingWriter } from "../../workloads/logs/following-writer.ts";
import { TOPICS } from "../../workloads/logs/sim-logs.ts";
import type { SimHost } from "../../world/sim-hosts.ts";
import { listLedLogs } from "./aiming.ts";
import type { Stage } from "./stage.ts";

export function startWriter({ clients }: Stage): FollowingWriter {
  return new FollowingWriter(
    clients,
    [...clients.history.logs.values()].filter(({ topic }) => TOPICS.includes(topic)),
  );
}

export function isFit({ hosts, image }: Stage, host: SimHost): boolean {
  const broker = hosts.tryGetRegistration(host);
  return broker !== undefined && host.current?.broker !== undefined && !isFaulty(image, broker) && !isLeaving(image, broker);
}

export function hasFitOther(stage: Stage, host: SimHost): boolean {
  return stage.listOthers(host).some((other) => isFit(stage, other));
}

interface Expectation {
  readonly host: SimHost;
  readonly writer: FollowingWriter;
  readonly withinMs: number;
  readonly getExtraMs?: () => number;
  readonly verdict: Verdict;
  /** Returns why the cluster need not serve the logs. */
  readonly findExcuse: (wasServed: boolean) => string | undefined;
}

/**
 * Waits until the host leads no log, and every log is served. It is the finding "unserved" if that takes longer, unless other strikes
 * may have come between, or there is an excuse. `getExtraMs` is asked once, when the time is over.
 *
 * A strike with an excuse counts as excused also if the logs are served in time, because it could not have failed.
 */
export async function expectService(stage: Stage, { host, writer, withinMs, getExtraMs, verdict, findExcuse }: Expectation): Promise<void> {
  const { history, scenario } = stage.clients;
  const isChecked = scenario.hosts?.takesTurns === true;
  let ledMs = stage.nowMs;
  const isServed = (): boolean => {
    if (listLedLogs(stage, host).length > 0) ledMs = stage.nowMs;
    return writer.listUnserved(ledMs).length === 0;
  };
  let wasServed = await stage.until(isServed, isChecked ? withinMs : stage.seconds(5, 30));
  let extraMs = 0;
  if (!wasServed && isChecked && findExcuse(false) === undefined) {
    extraMs = getExtraMs?.() ?? 0;
    wasServed = await stage.until(isServed, extraMs);
  }
  const excuse = isChecked ? findExcuse(wasServed) : OVERLAPS;
  verdict.end(excuse);
  if (wasServed) return history.tally("served-despite-fault");
  if (excuse !== undefined) return;
  const unserved = writer.listUnserved(stage.nowMs - 10_000).map(({ topic, partition }) => `${topic}-${partition}`);
  const led = `${host.name} leads ${listLedLogs(stage, host).length} logs ${withinMs + extraMs} ms after its fault began`;
  history.find("unserved", `${led}; without an acknowledgement for 10 s: ${unserved.join(", ") || "none yet"}`);
}
