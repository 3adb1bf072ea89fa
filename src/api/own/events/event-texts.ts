/** The texts of cluster events. The broker writes them, so that an older client can show kinds that it does not know. */
import { showElapsed } from "../../../base/text/elapsed.ts";
import type { Mark } from "../../../metadata/balance/marks.ts";
import type { EventFacts, Failure, TakeoverFacts } from "../../../metadata/maps/event-maps.ts";
import type { ClusterEvent } from "../../../protocol/report-schemas.ts";

type Wording = readonly [severity: ClusterEvent["severity"], message: string];

/**
 * The event messages for each reason for which a broker is cordoned. Both follow the words "Broker N". The first is for when the broker is
 * cordoned, and the second for when it is uncordoned.
 */
const MARK_TEXTS: Readonly<Partial<Record<Mark, readonly [string, string]>>> = {
  operator: ["is kept empty at an operator's request", "is no longer kept empty"],
  slow: ["committed much more slowly than the others", "is no longer slow"],
  notice: ["received the cloud's notice that its machine may end", "is no longer avoided because of the cloud's notice"],
  unwritable: ["could not write to the object store while others could", "is no longer marked as unable to write"],
  unreadable: ["could not read segment objects while others could", "is no longer marked as unable to read"],
  unreachable: ["could not be reached by clients", "is no longer marked as unreachable"],
  keyless: ["had no keys for OAUTHBEARER while others had", "is no longer avoided for its missing keys"],
};

const countPartitions = (count: number): string => `${count.toLocaleString("en-US")} partition${count === 1 ? "" : "s"}`;

/** Formats a duration. Short ones show tenths of a second, because a takeover is usually over within a second or two. */
const showSpan = (ms: number): string => (ms < 120_000 ? `${(ms / 1_000).toFixed(1)} s` : showElapsed(ms));

const inPlaceOf = ({ replaces }: { readonly replaces?: number | undefined }): string =>
  replaces === undefined ? "" : `, in place of broker ${replaces}`;

export function wordEvent(nodeId: number | undefined, event: EventFacts): Wording {
  const broker = `Broker ${nodeId}`;
  switch (event.kind) {
    case "joined":
      return ["info", `${broker} joined the cluster${inPlaceOf(event)}.`];
    case "started":
      return ["info", `${broker} started${inPlaceOf(event)}.`];
    case "returned":
      return ["info", `${broker} is back after its failure${inPlaceOf(event)}.`];
    case "restarted":
      return ["warning", `${broker} restarted after a crash.`];
    case "left":
      return ["info", `${broker} stopped cleanly and left the cluster.`];
    case "stopped":
      return event.isWalEmpty ? ["info", `${broker} stopped cleanly.`] : ["warning", `${broker} stopped, and its WAL is still needed.`];
    case "forgotten":
      return ["info", `${broker} was removed from the list of brokers.`];
    case "suspected":
      return ["warning", `${broker} stopped responding${event.by === undefined ? "" : `, as broker ${event.by} noticed`}.`];
    case "answered":
      return ["info", `${broker} responds again.`];
    case "failed":
      return ["error", `${broker} failed.`];
    case "taken-over":
      return ["warning", wordTakeover(nodeId!, event, `broker ${nodeId}`)];
    case "takeover-failed":
      return ["error", `An attempt to take over broker ${nodeId} failed.`];
    case "adopted":
      return ["info", `The running brokers received ${countPartitions(event.partitions)} of broker ${nodeId}.`];
    case "wal-abandoned": {
      const loss = `${countPartitions(event.partitions)} lost the records that were not uploaded.`;
      return ["error", `WAL ${event.walId} of broker ${nodeId} was abandoned. ${loss}`];
    }
    case "wal-degraded":
      return ["warning", `The WAL of broker ${nodeId} fell back to the cluster's bucket, which is slower.`];
    case "wal-restored":
      return ["info", `The WAL of broker ${nodeId} no longer uses the cluster's bucket.`];
    case "drained":
      return ["info", `${broker} was drained of its partitions.`];
    case "marked":
      return [event.mark === "operator" ? "info" : "warning", `${broker} ${MARK_TEXTS[event.mark]?.[0] ?? `has the mark ${event.mark}`}.`];
    case "unmarked":
      return ["info", `${broker} ${MARK_TEXTS[event.mark]?.[1] ?? `no longer has the mark ${event.mark}`}.`];
    case "format-raised":
      return ["info", `The cluster format was raised to ${event.level}.`];
    default:
      return ["info", `${nodeId === undefined ? "The cluster" : broker} had an event of a newer release: ${(event as EventFacts).kind}.`];
  }
}

export function wordFailure(nodeId: number, { status, replacedBy, takeover, count, atMs, firstAtMs }: Failure): string {
  const since = { lost: "", replaced: `, and broker ${replacedBy} has replaced it`, back: ", and is back" }[status] ?? "";
  const sentences = [takeover === undefined ? `Broker ${nodeId} restarted after a crash.` : `Broker ${nodeId} failed${since}.`];
  if (takeover?.tookMs !== undefined) sentences.push(wordTakeover(nodeId, { ...takeover, tookMs: takeover.tookMs }, "it"));
  if (count > 1) sentences.push(`It has failed ${count} times in ${showSpan(Math.max(0, atMs - firstAtMs))}.`);
  return sentences.join(" ");
}

function wordTakeover(nodeId: number, { by, partitions, tookMs, isUnassigned }: TakeoverFacts, name: string): string {
  const result = isUnassigned ? "were ready for the next broker" : "had new leaders";
  const outcome = partitions === 0 ? "It had no partitions." : `After ${showSpan(tookMs)}, its ${countPartitions(partitions)} ${result}.`;
  const worded = partitions === 1 ? outcome.replace("were", "was").replace("new leaders", "a new leader") : outcome;
  if (by === nodeId) return `The next start of broker ${nodeId} recovered its WAL. ${worded}`;
  const takeover = name === "it" ? "took it over" : `took over ${name}`;
  return `${by === undefined ? "A command" : `Broker ${by}`} ${takeover}. ${worded}`;
}
