/**
 * Derives the events for the cluster's history from broker registrations. A broker can join, stop or fail. A failed broker's WAL is
 * recovered, and the broker then returns or is replaced by another one.
 */
import { hasLeft, isRunning } from "../../metadata/broker-status.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import { checkFailure, FAILURES, type Failure } from "../../metadata/maps/event-maps.ts";
import type { BrokerRegistration } from "../changes.ts";
import type { EventWriter } from "./event-writer.ts";
import { claimReplacement, replaceLost } from "./replacements.ts";

/** What the metadata said about a broker just before the controller applied a request that concerns it, such as its registration. */
export interface Before {
  readonly broker: BrokerState | undefined;
  readonly partitions: number;
  /** True if the broker had stopped cleanly, with all records of its WAL uploaded. */
  readonly isWalEmpty: boolean;
}

/** Adds the event for a broker that has registered: it has joined, started, restarted after a crash, or returned after a failover. */
export function noteStart(writer: EventWriter, { nodeId, rack }: BrokerRegistration, { broker }: Before): void {
  const failure = findOpenFailure(writer, nodeId, broker);
  if (broker !== undefined && isRunning(broker)) {
    writer.add(nodeId, { kind: "restarted" });
    store(writer, nodeId, { ...countFailure(writer, nodeId, writer.clock.latestWallMs()), rack, status: "back" });
  } else if (failure !== undefined) {
    // A failed broker has returned. If another broker has replaced it meanwhile, the returning broker is now a spare. It can then count as
    // the replacement of a different failed broker.
    writer.add(nodeId, { kind: "returned", replaces: failure.status === "replaced" ? replaceLost(writer, nodeId, rack, true) : undefined });
    store(writer, nodeId, { ...failure, status: "back", replacedBy: undefined });
  } else writer.add(nodeId, { kind: broker === undefined ? "joined" : "started", replaces: replaceLost(writer, nodeId, rack) });
}

/**
 * Records that a broker has failed and that its failover has begun. It is called when the process that recovers the broker's WAL registers
 * under the broker's node id.
 */
export function noteTakeoverBegun(writer: EventWriter, { nodeId, rack, witness, takeover }: BrokerRegistration, before: Before): void {
  const { broker, partitions, isWalEmpty } = before;
  const by = witness?.nodeId ?? takeover?.recoveringBroker?.nodeId;
  const open = findOpenFailure(writer, nodeId, broker);
  if (open !== undefined) {
    const isEnded = open.takeover?.tookMs !== undefined;
    store(writer, nodeId, isEnded ? open : { ...open, takeover: { partitions, ...open.takeover, by } });
  } else if (broker !== undefined && !hasLeft(broker) && !isWalEmpty) {
    const atMs = writer.clock.latestWallMs() - Math.max(0, Math.round(witness?.silentMs ?? 0));
    writer.add(nodeId, { kind: "failed" }, atMs);
    const isWitnessed = typeof witness?.heardSlot === "number" || undefined;
    const replacedBy = claimReplacement(writer, broker, witness, { atMs, isWitnessed });
    const status = replacedBy === undefined ? "lost" : "replaced";
    store(writer, nodeId, { ...countFailure(writer, nodeId, atMs), rack, status, replacedBy, isWitnessed, takeover: { by, partitions } });
  }
}

/**
 * Records the end of an attempt to recover a failed broker's WAL and hand over its partitions. The process that makes the attempt acts in
 * the failed broker's name, so `actor` is a registration with that broker's node id.
 */
export function noteTakeoverEnd(writer: EventWriter, actor: BrokerState, end: "handed-over" | "unassigned" | "failed"): void {
  const { nodeId } = actor;
  const failure = findOpenFailure(writer, nodeId, actor);
  if (end === "failed") writer.add(nodeId, { kind: "takeover-failed" });
  if (failure === undefined) return;
  let { takeover } = failure;
  if (end !== "failed" && takeover !== undefined && takeover.tookMs === undefined) {
    // The failure and the end of the failover may be timed by different machines' clocks, so the duration could come out negative.
    const tookMs = Math.max(0, writer.clock.latestWallMs() - failure.atMs);
    const ended = { ...takeover, tookMs, isUnassigned: end === "unassigned" || undefined };
    writer.add(nodeId, { kind: "taken-over", ...ended });
    takeover = ended;
  }
  store(writer, nodeId, { ...failure, takeover });
}

/** Returns the record of the broker's last failure, unless the broker has come back since. */
function findOpenFailure({ editor }: EventWriter, nodeId: number, broker: BrokerState | undefined): Failure | undefined {
  const failure = checkFailure(FAILURES.get(editor.draft, nodeId), broker);
  return failure?.status === "back" ? undefined : failure;
}

function countFailure(writer: EventWriter, nodeId: number, atMs: number): Pick<Failure, "atMs" | "count" | "firstAtMs"> {
  const last = FAILURES.get(writer.editor.draft, nodeId);
  const isRepeated = last !== undefined && writer.isRecent(last.atMs);
  return { atMs, count: isRepeated ? last.count + 1 : 1, firstAtMs: isRepeated ? last.firstAtMs : atMs };
}

/** Saves the details of a broker's latest failure in the metadata. The broker epoch of its current registration is saved with them. */
function store({ editor }: EventWriter, nodeId: number, failure: Omit<Failure, "brokerEpoch">): void {
  editor.add(FAILURES.record(nodeId, { ...failure, brokerEpoch: editor.draft.getBroker(nodeId)!.brokerEpoch }));
}
