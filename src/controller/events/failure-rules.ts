/** Derives cluster events from registrations: a broker joins, stops, fails, is failed over, and returns or is replaced. */
import { hasLeft, isRunning } from "../../metadata/broker-status.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import { checkFailure, FAILURES, type Failure, listFailures } from "../../metadata/events/event-maps.ts";
import type { BrokerRegistration } from "../changes.ts";
import type { EventWriter } from "./event-writer.ts";

/** A broker as it was before a request. */
export interface Before {
  readonly broker: BrokerState | undefined;
  readonly partitions: number;
  /** It had signed off with an empty WAL. */
  readonly isWalEmpty: boolean;
}

/** A broker has registered. */
export function noteStart(writer: EventWriter, { nodeId, rack }: BrokerRegistration, { broker }: Before): void {
  const failure = findOpenFailure(writer, nodeId, broker);
  if (broker !== undefined && isRunning(broker)) {
    writer.add(nodeId, { kind: "restarted" });
    store(writer, nodeId, { ...countFailure(writer, nodeId, writer.clock.latestWallMs()), rack, status: "back" });
  } else if (failure !== undefined) {
    writer.add(nodeId, { kind: "returned" });
    store(writer, nodeId, { ...failure, status: "back", replacedBy: undefined });
  } else if (broker !== undefined) writer.add(nodeId, { kind: "started" });
  else writer.add(nodeId, { kind: "joined", replaces: replaceLost(writer, nodeId, rack) });
}

/** A process has registered in the name of a broker that does not run. */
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
    store(writer, nodeId, { ...countFailure(writer, nodeId, atMs), rack, status: "lost", takeover: { by, partitions } });
  }
}

/** That process has left, or has signed off. `actor` is its registration. */
export function noteTakeoverEnd(writer: EventWriter, actor: BrokerState, end: "handed-over" | "unassigned" | "failed"): void {
  const { nodeId } = actor;
  const failure = findOpenFailure(writer, nodeId, actor);
  if (end === "failed") writer.add(nodeId, { kind: "takeover-failed" });
  if (failure === undefined) return;
  let { takeover } = failure;
  if (end !== "failed" && takeover !== undefined && takeover.tookMs === undefined) {
    // The two times may come from different machines.
    const tookMs = Math.max(0, writer.clock.latestWallMs() - failure.atMs);
    const ended = { ...takeover, tookMs, isUnassigned: end === "unassigned" || undefined };
    writer.add(nodeId, { kind: "taken-over", ...ended });
    takeover = ended;
  }
  store(writer, nodeId, { ...failure, takeover });
}

/** The failure from which the broker has not returned. */
function findOpenFailure({ editor }: EventWriter, nodeId: number, broker: BrokerState | undefined): Failure | undefined {
  const failure = checkFailure(FAILURES.get(editor.draft, nodeId), broker);
  return failure?.status === "back" ? undefined : failure;
}

function countFailure(writer: EventWriter, nodeId: number, atMs: number): Pick<Failure, "atMs" | "count" | "firstAtMs"> {
  const last = FAILURES.get(writer.editor.draft, nodeId);
  const isRepeated = last !== undefined && writer.isRecent(last.atMs);
  return { atMs, count: isRepeated ? last.count + 1 : 1, firstAtMs: isRepeated ? last.firstAtMs : atMs };
}

/** A new broker takes the place of one that was lost recently, if possible in its own zone. Answers that one's node id. */
function replaceLost(writer: EventWriter, nodeId: number, rack: string | undefined): number | undefined {
  const { editor } = writer;
  const lost = listFailures(editor.draft).filter(
    ([id, failure]) => checkFailure(failure, editor.draft.getBroker(id))?.status === "lost" && writer.isRecent(failure.atMs),
  );
  const chosen = lost.find(([, failure]) => failure.rack === rack) ?? lost[0];
  if (chosen !== undefined) editor.add(FAILURES.record(chosen[0], { ...chosen[1], status: "replaced", replacedBy: nodeId }));
  return chosen?.[0];
}

/** Under the broker's present registration. */
function store({ editor }: EventWriter, nodeId: number, failure: Omit<Failure, "brokerEpoch">): void {
  editor.add(FAILURES.record(nodeId, { ...failure, brokerEpoch: editor.draft.getBroker(nodeId)!.brokerEpoch }));
}
