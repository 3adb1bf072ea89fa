/**
 * Decides which new broker counts as the replacement of a failed one, so that the cluster no longer reports a missing broker. The
 * replacement may register before or after the failure is recorded. That is because a failure is recorded only when the failover fences the
 * broker, which may be minutes after it stopped responding.
 *
 * A broker that joined while the failed one still responded does not count as a replacement, because the cluster may simply have grown. The
 * exception is a broker whose loss was announced, by a warning of the cloud provider or by `weir cluster drain --keep-empty`.
 */
import { isRunning } from "../../metadata/broker-status.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import {
  checkFailure,
  EVENTS,
  type EventKey,
  FAILURES,
  type Failure,
  listEventKeys,
  listFailures,
  type StoredEvent,
} from "../../metadata/maps/event-maps.ts";
import type { BrokerRegistration } from "../changes.ts";
import type { EventWriter } from "./event-writer.ts";

interface Entry {
  readonly key: EventKey;
  readonly event: StoredEvent;
}

type FailureTime = Pick<Failure, "atMs" | "isWitnessed">;

/**
 * Distinguishes a restarted broker from a replacement. Suppose that broker 1 fails, and broker 2 registers afterwards. Broker 2 counts as
 * restarted if it left the cluster after the failure, or less than this long before it. It then does not count as the replacement of broker
 * 1.
 */
const RESTART_MS = 600_000;
/**
 * A newly registered broker soon reports any broker that it cannot reach. If it makes such a report within this time of its registration,
 * the unreachable broker is assumed to have been lost before the new one registered.
 */
const FIRST_SUSPICION_MS = 10_000;

/**
 * Records that the registering broker `nodeId` replaces a broker that failed recently and has not returned. A failed broker from the same
 * zone is preferred. Returns the failed broker's node id, or undefined if there is none.
 *
 * Normally the registering broker qualifies only if it was not in the cluster when the other one failed. `isSpare` skips that check. It
 * says that the registering broker has itself failed earlier and was replaced.
 */
export function replaceLost(writer: EventWriter, nodeId: number, rack: string | undefined, isSpare = false): number | undefined {
  const { editor } = writer;
  const recent = listFailures(editor.draft).filter(
    ([id, failure]) => checkFailure(failure, editor.draft.getBroker(id))?.status === "lost" && writer.isRecent(failure.atMs),
  );
  if (recent.length === 0) return undefined;
  const history = listHistory(writer);
  const lost = recent.filter(([, failure]) => isSpare || wasAway(history, nodeId, editor.draft.slot, failure));
  const chosen = lost.find(([, failure]) => failure.rack === rack) ?? lost[0];
  if (chosen !== undefined) editor.add(FAILURES.record(chosen[0], { ...chosen[1], status: "replaced", replacedBy: nodeId }));
  return chosen?.[0];
}

/**
 * Looks for a replacement of the broker `failed` among the brokers that have already registered. The replacement must be running, must have
 * joined or started since `failed` was lost, and must not replace another broker. One from the same zone is preferred. Its "joined" or
 * "started" event is updated to say that it replaces `failed`. Returns its node id, or undefined if there is none.
 */
export function claimReplacement(
  writer: EventWriter,
  failed: BrokerState,
  witness: BrokerRegistration["witness"],
  time: FailureTime,
): number | undefined {
  const { editor } = writer;
  // If the failed broker has started the recovery of its WAL itself, it is about to return and needs no replacement.
  if (witness?.nodeId === failed.nodeId) return undefined;
  const failures = new Map(listFailures(editor.draft));
  const replacers = new Set([...failures.values()].map(({ replacedBy }) => replacedBy));
  // A broker can replace only one failed broker at a time. Suppose that broker 4 has replaced broker 1. Broker 4 is free again once broker
  // 1 is back, unless broker 1 now counts as the replacement of another broker.
  const isFree = (replaces: number | undefined): boolean =>
    replaces === undefined || (failures.get(replaces)?.status === "back" && !replacers.has(replaces));
  const history = listHistory(writer);
  const sinceSlot = findLossSlot(writer, history, failed, witness);
  const spares = history.flatMap(({ key, event }) => {
    if ((event.kind !== "joined" && event.kind !== "started") || !isFree(event.replaces) || key.slot < sinceSlot) return [];
    const broker = key.nodeId === undefined || key.nodeId === failed.nodeId ? undefined : editor.draft.getBroker(key.nodeId);
    const isSpare = broker !== undefined && isRunning(broker) && wasAway(history, broker.nodeId, key.slot, time);
    return isSpare ? [{ key, event, broker }] : [];
  });
  const chosen = spares.findLast(({ broker }) => broker.rack === failed.rack) ?? spares.at(-1);
  if (chosen !== undefined) editor.add(EVENTS.record(chosen.key, { ...chosen.event, replaces: failed.nodeId }));
  return chosen?.broker.nodeId;
}

/**
 * Returns the number of the first metadata log entry at which the broker `failed` is known to have been lost, or at which its loss was
 * announced. Only a broker that registers from that entry on can be its replacement. Returns Infinity if no such entry is known.
 */
function findLossSlot(
  { editor }: EventWriter,
  history: readonly Entry[],
  failed: BrokerState,
  witness: BrokerRegistration["witness"],
): number {
  const own = history.filter(({ key }) => key.nodeId === failed.nodeId && key.slot >= failed.brokerEpoch);
  const suspicion = own.find(({ event }) => event.kind === "suspected" || event.kind === "answered");
  const announcements = (["notice", "operator"] as const).map((mark) => own.find(({ event }) => "mark" in event && event.mark === mark));
  const signs = [suspicion, own.find(({ event }) => event.kind === "stopped"), ...announcements];
  const slots = signs.flatMap((sign) => (sign && sign.event.kind !== "answered" && sign.event.kind !== "unmarked" ? [sign.key.slot] : []));
  if (typeof witness?.heardSlot === "number") slots.push(witness.heardSlot + 1);
  if (witness?.heardSlot === null) {
    // The broker that started the failover (the witness) has never heard from the failed broker. So the failed broker was already lost when
    // the witness registered. Likewise, if a broker reported the failed one as unresponsive right after registering, the failed one was
    // already lost at that registration.
    const getEpoch = (nodeId: number | undefined) => (nodeId === undefined ? undefined : editor.draft.getBroker(nodeId)?.brokerEpoch);
    const by = suspicion?.event.kind === "suspected" ? suspicion.event.by : undefined;
    const arrival = history.find(({ key }) => key.nodeId === by && key.slot === getEpoch(by));
    if (arrival !== undefined && suspicion!.event.atMs - arrival.event.atMs < FIRST_SUSPICION_MS) slots.push(arrival.key.slot);
    slots.push(getEpoch(witness.nodeId) ?? Number.POSITIVE_INFINITY);
  }
  return Math.max(failed.brokerEpoch, Math.min(...slots));
}

/**
 * Returns whether the broker `nodeId` was outside the cluster at the time `atMs`, when another broker failed. Only then can it count as
 * that broker's replacement. `slot` is the number of the metadata log entry in which `nodeId` registers.
 */
function wasAway(history: readonly Entry[], nodeId: number, slot: number, { atMs, isWitnessed }: FailureTime): boolean {
  const last = history.find(({ key }) => key.nodeId === nodeId && key.slot < slot)?.event;
  if (last === undefined || last.kind === "forgotten") return true;
  return isWitnessed === true && last.kind !== "stopped" && atMs - last.atMs > RESTART_MS;
}

/** Returns the cluster's stored events, such as broker starts and failures, with the newest first. */
function listHistory({ editor: { draft } }: EventWriter): Entry[] {
  return listEventKeys(draft).flatMap((key) => {
    const event = EVENTS.get(draft, key);
    return event === undefined ? [] : [{ key, event }];
  });
}
