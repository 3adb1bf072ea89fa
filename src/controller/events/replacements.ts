/**
 * Decides which broker has replaced a lost one, so that the cluster is no longer said to be a broker short. A replacement may register
 * after the failure is recorded, or before: a failure is recorded only when its takeover fences the broker, which may be minutes later.
 *
 * A broker that joined while the lost one still responded is no replacement, because that cannot be told from a cluster that has grown.
 * The exception is a loss that was announced, by the cloud's notice or by `weir cluster drain --keep-empty`.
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

/** A broker that left less than this before a failure, or after it, is only being restarted. It takes its own place again. */
const RESTART_MS = 600_000;
/** A new broker suspects one that it cannot reach within this time of its registration. */
const FIRST_SUSPICION_MS = 10_000;

/**
 * Marks a broker that failed recently and has not returned as replaced by the broker `nodeId`, which is registering. A failed broker from
 * its zone is preferred. Returns the failed broker's node id, or undefined if there is none. `isSpare`: it has no place of its own.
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
 * Finds a running broker that has come since `failed` was lost and has replaced nobody, and notes in its event that it replaces `failed`.
 * One from the same zone is preferred. Returns its node id, or undefined if there is none.
 */
export function claimReplacement(
  writer: EventWriter,
  failed: BrokerState,
  witness: BrokerRegistration["witness"],
  time: FailureTime,
): number | undefined {
  const { editor } = writer;
  // A broker that recovers its own WAL is about to return.
  if (witness?.nodeId === failed.nodeId) return undefined;
  const failures = new Map(listFailures(editor.draft));
  const replacers = new Set([...failures.values()].map(({ replacedBy }) => replacedBy));
  // A replacement is free again when the broker that it replaced is back, unless that one has filled another place.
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

/** Returns the first slot at which the broker is known to have been lost, or to be about to go. It is infinite if nothing is known. */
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
    // The witness has never heard the broker, which was therefore lost before the witness registered. The same holds for a broker that
    // has suspected it right after its own registration.
    const getEpoch = (nodeId: number | undefined) => (nodeId === undefined ? undefined : editor.draft.getBroker(nodeId)?.brokerEpoch);
    const by = suspicion?.event.kind === "suspected" ? suspicion.event.by : undefined;
    const arrival = history.find(({ key }) => key.nodeId === by && key.slot === getEpoch(by));
    if (arrival !== undefined && suspicion!.event.atMs - arrival.event.atMs < FIRST_SUSPICION_MS) slots.push(arrival.key.slot);
    slots.push(getEpoch(witness.nodeId) ?? Number.POSITIVE_INFINITY);
  }
  return Math.max(failed.brokerEpoch, Math.min(...slots));
}

/** Whether a broker that registers in `slot` was no member of the cluster when another one failed. */
function wasAway(history: readonly Entry[], nodeId: number, slot: number, { atMs, isWitnessed }: FailureTime): boolean {
  const last = history.find(({ key }) => key.nodeId === nodeId && key.slot < slot)?.event;
  if (last === undefined || last.kind === "forgotten") return true;
  return isWitnessed === true && last.kind !== "stopped" && atMs - last.atMs > RESTART_MS;
}

/** The newest first. */
function listHistory({ editor: { draft } }: EventWriter): Entry[] {
  return listEventKeys(draft).flatMap((key) => {
    const event = EVENTS.get(draft, key);
    return event === undefined ? [] : [{ key, event }];
  });
}
