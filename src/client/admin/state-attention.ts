/**
 * Warns when state that a broker keeps for clients, such as producer entries or fetch sessions, is near its limit. It names the application
 * that has added the most. It does no IO.
 */
import { renderBytes } from "../../base/text/render-bytes.ts";
import type { ClientStateFields } from "../../protocol/stats-report.ts";
import { getStateNoun } from "../../telemetry/state-nouns.ts";

/**
 * A kind of client state at a broker, such as its fetch sessions, is reported as nearly full once it reaches this fraction of its limit.
 * The alert WeirApplicationStateFull has the same threshold.
 */
const NEARLY_FULL_SHARE = 0.8;

/** What happens at the limit, and the remedy, for each kind of state that is limited by count and not by memory. */
const OUTLOOKS: Readonly<Record<string, string>> = {
  connections:
    "At the limit, an application that keeps opening connections loses the new ones. If max.connections is set, all new connections wait. Close unused clients, or give the broker more memory and file descriptors.",
  applications: "At the limit, `weir cluster clients` forgets the oldest ones. Give the clients of an application the same client id.",
  fetch_sessions: "At the limit, consumers fetch without a session, which costs more. Raise max.incremental.fetch.session.cache.slots.",
  fetch_partitions:
    "At the limit, an application that keeps adding them fetches without a session. Close unused consumers, or give the broker more memory.",
  share_sessions:
    "At the limit, further members of share groups receive no records. Close unused consumers, or raise group.share.max.share.sessions.",
  aborted_transactions:
    "Nothing is rejected at the limit, but starts, stops and moves need ever more time and memory. Make the application abort less often, shorten the topic's retention, or give the broker more memory.",
  lag_series: "Above the limit, groups without members have no lag metrics. Delete the groups that are no longer used.",
};
const MEMORY_OUTLOOK =
  "At the limit, the new producers and consumers of an application that keeps adding state wait, and the others go on. `weir cluster clients` lists all that wait. Make the application reuse its producers and ids, delete unused groups, or give the broker more memory. Raising memory.overcommit.factor also helps, at the risk that the broker runs out of memory.";

export interface StateAttention {
  readonly severity: "warning" | "info";
  readonly message: string;
  readonly remedy: string;
}

const getShare = ({ items, bytes = 0, limitItems, limitBytes }: ClientStateFields): number =>
  limitBytes === undefined ? items / (limitItems || Number.POSITIVE_INFINITY) : bytes / limitBytes;

export function judgeClientState(broker: number, kinds: readonly ClientStateFields[]): StateAttention[] {
  const full = kinds.filter((each) => getShare(each) >= NEARLY_FULL_SHARE || each.application?.isRejected === true);
  const isTotalExplained = full.some(({ kind, limitBytes }) => kind !== "total" && limitBytes !== undefined);
  const isTotalFull = kinds.some((each) => each.kind === "total" && getShare(each) >= 1);
  return full.flatMap((usage): StateAttention[] => {
    const { kind, items, bytes = 0, limitItems, limitBytes, application, topic } = usage;
    const remedy = limitBytes === undefined ? OUTLOOKS[kind] : MEMORY_OUTLOOK;
    if (remedy === undefined || (kind === "total" && isTotalExplained)) return [];
    // A broker's list of known client applications is often nearly full, which is harmless. So it is reported only if the broker names one
    // application as the cause.
    if (kind === "applications" && application === undefined) return [];
    const limit = limitBytes === undefined ? `and its limit is ${limitItems}` : `in ${renderBytes(bytes)} of ${renderBytes(limitBytes)}`;
    const shared = getShare(usage) < NEARLY_FULL_SHARE ? " All kinds of client state together have reached their limit." : "";
    const place = topic === undefined ? "" : ` The topic ${topic.name} has ${topic.items} of them.`;
    const message = `Broker ${broker} has ${items} ${getStateNoun(kind)}, ${limit}.${shared}${describe(application)}${place}`;
    // The severity is "warning" only if the broker is at the limit and rejects clients, because below the limit nobody is harmed. A steady
    // rate of new producers can keep a broker just below it.
    const isRationed = getShare(usage) >= 1 || application?.isRejected === true || (limitBytes !== undefined && isTotalFull);
    const isHarmful = isRationed && (limitBytes !== undefined || kind === "share_sessions" || kind === "connections");
    return [{ severity: isHarmful ? "warning" : "info", message, remedy }];
  });
}

function describe(application: ClientStateFields["application"]): string {
  if (application === undefined) return "";
  const { clientId, principal, host, items, isRejected } = application;
  const name = `${JSON.stringify(clientId)} of ${principal} at ${host === "*" ? "several hosts" : host}`;
  return ` The application ${name} has added ${items} of them${isRejected ? ", and is rejected" : ""}.`;
}
