/**
 * Finds the cluster events that a request to the controller causes, by comparing the metadata before and after the request.
 * So the code that decides requests need not know about events, and a rejected or retried request causes none.
 */
import { hasMark, MARKS } from "../../metadata/balance/marks.ts";
import { hasLeft, isRunning } from "../../metadata/broker-status.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import type { ImageDraft } from "../../metadata/image-draft.ts";
import { isEmptyWalNoted } from "../../metadata/maps/broker-notes.ts";
import { EVENTS, FAILURES, listEventKeys } from "../../metadata/maps/event-maps.ts";
import { CLUSTER_STORE, trySideStore } from "../../storage/wal/sides/wal-side.ts";
import type { Change, Request } from "../changes.ts";
import type { EventWriter } from "./event-writer.ts";
import { type Before, noteStart, noteTakeoverBegun, noteTakeoverEnd } from "./failure-rules.ts";

/**
 * A function that runs after the controller has applied a request. It compares the metadata before and after the request, and records any
 * resulting cluster event, such as a broker's start.
 */
type Check = () => void;

/**
 * The cordon reasons that are too common to appear in the cluster's event history. "leaving" is set at every shutdown. "unproven" means
 * that the broker's advertised address does not work yet, and is set at many starts.
 */
const EVERYDAY_MARKS: readonly string[] = ["leaving", "unproven"];

/**
 * Applies a request to the controller by calling `decide`, and records the resulting events, such as a broker's start, in the cluster's
 * event history. Returns the result of `decide`.
 */
export function watchRequest<Verdict>(writer: EventWriter, request: Request, decide: () => Verdict): Verdict {
  const { draft } = writer.editor;
  const { formatLevel } = draft;
  const checks = listChecks(writer, request);
  const verdict = decide();
  for (const check of checks) check();
  if (draft.formatLevel > formatLevel) writer.add(undefined, { kind: "format-raised", level: draft.formatLevel });
  return verdict;
}

function listChecks(writer: EventWriter, request: Request): readonly Check[] {
  const { draft } = writer.editor;
  switch (request.kind) {
    case "register": {
      const { registration } = request;
      const note = registration.listeners.length > 0 ? noteStart : noteTakeoverBegun;
      return [whenRegistered(draft, registration.nodeId, (before) => note(writer, registration, before))];
    }
    case "sign-off": {
      const { nodeId, isWalEmpty } = request;
      const note = ({ broker }: Before): void => {
        if (isRunning(broker!)) writer.add(nodeId, { kind: "stopped", isWalEmpty });
        else noteTakeoverEnd(writer, broker!, isWalEmpty ? "unassigned" : "failed");
      };
      return [whenRegistered(draft, nodeId, note)];
    }
    case "suspect":
      return [watchSuspicion(writer, request.accusation.nodeId)];
    case "repair-pages":
    case "pause-retention":
    case "migrate":
      return [];
    case "changes": {
      const asker = draft.getBroker(request.nodeId);
      if (asker === undefined) return [];
      // A request to the controller may contain two metadata changes of the same kind for the same broker or WAL. Both would add the same
      // event to the cluster's event history. So the map keeps only one check for each kind and subject.
      const checks = new Map<string, Check>();
      for (const change of request.changes) {
        const check = watchChange(writer, change, asker);
        if (check !== undefined) checks.set(nameSubject(change), check);
      }
      return [...checks.values()];
    }
  }
}

function nameSubject(change: Change): string {
  return [change.kind, "nodeId" in change && change.nodeId, "walId" in change && change.walId].join();
}

function watchChange(writer: EventWriter, change: Change, asker: BrokerState): Check | undefined {
  const { draft } = writer.editor;
  const { nodeId } = asker;
  switch (change.kind) {
    case "leave":
      return whenLeft(draft, nodeId, () =>
        change.reason === "drained" ? writer.add(nodeId, { kind: "left" }) : noteTakeoverEnd(writer, asker, "handed-over"),
      );
    case "adopt":
      return whenLeft(draft, change.nodeId, ({ partitions }) => {
        if (partitions > 0) writer.add(change.nodeId, { kind: "adopted", partitions });
      });
    case "abandon-wal": {
      const { walId } = change;
      const partitions = draft.countPartitionsOfWal(walId);
      return whenChanged(
        () => draft.hasPartitionsOf(walId),
        () => writer.add(nodeId, { kind: "wal-abandoned", walId, partitions }),
      );
    }
    case "hand-over":
      // Records the event "drained" when an operator has moved a broker's last partition away. A move without a target broker causes no
      // event, because it is part of a shutdown. Nor does a move by the automatic balancer, which may briefly leave any broker without
      // partitions.
      if (change.toNodeId === undefined || (change.cause !== undefined && !hasMark(draft, asker, "operator"))) return undefined;
      return whenChanged(
        () => draft.hasPartitionsOf(asker.walId),
        (hasPartitions) => hasPartitions || writer.add(nodeId, { kind: "drained" }),
      );
    case "suspect":
      return watchSuspicion(writer, change.nodeId);
    case "alive":
      return watchSuspicion(writer, nodeId);
    case "set-side":
      return watchSide(writer, asker);
    case "mark":
      return watchMarks(writer, change);
    case "remove-broker":
      return whenChanged(
        () => draft.getBroker(change.nodeId) === undefined && FAILURES.getText(draft, change.nodeId) === undefined,
        () => writer.add(change.nodeId, { kind: "forgotten" }),
      );
    default:
      return undefined;
  }
}

function whenChanged<Value>(read: () => Value, note: (after: Value) => unknown): Check {
  const before = read();
  return () => {
    const after = read();
    if (after !== before) note(after);
  };
}

function readBefore(draft: ImageDraft, nodeId: number): Before {
  const broker = draft.getBroker(nodeId);
  return { broker, partitions: draft.countPartitionsOf(nodeId), isWalEmpty: broker !== undefined && isEmptyWalNoted(draft, broker) };
}

/**
 * Detects whether a request to the controller changes the epoch of the broker `nodeId`, as a registration or a clean stop does. Call this
 * before the request is applied, and call the returned function afterwards. The returned function calls `note` if the epoch has changed.
 */
function whenRegistered(draft: ImageDraft, nodeId: number, note: (before: Before) => void): Check {
  const before = readBefore(draft, nodeId);
  return whenChanged(
    () => draft.getBroker(nodeId)?.brokerEpoch,
    () => note(before),
  );
}

function whenLeft(draft: ImageDraft, nodeId: number, note: (before: Before) => void): Check {
  const before = readBefore(draft, nodeId);
  const isOut = (broker = draft.getBroker(nodeId)): boolean => broker === undefined || hasLeft(broker);
  return whenChanged(isOut, () => note(before));
}

function watchSuspicion(writer: EventWriter, nodeId: number): Check {
  const { draft } = writer.editor;
  return whenChanged(
    () => draft.takeovers.suspicions.get(nodeId)?.senderNodeId,
    (by) => writer.add(nodeId, by === undefined ? { kind: "answered" } : { kind: "suspected", by: by === nodeId ? undefined : by }),
  );
}

/**
 * Records the cluster event "wal-degraded" when a broker's WAL replica falls back from its usual location to the cluster's main bucket.
 * Records "wal-restored" when the replica leaves that bucket, but only if the broker has had a "wal-degraded" event since it registered.
 * For example, there is none if a new WAL's replica began in the main bucket.
 */
function watchSide(writer: EventWriter, { nodeId, walId }: BrokerState): Check {
  const { draft } = writer.editor;
  const isInClusterBucket = (): boolean => trySideStore(draft.takeovers.remoteWals.get(walId)?.side.place) === CLUSTER_STORE;
  return whenChanged(isInClusterBucket, (hasFallen) => {
    if (hasFallen) return writer.add(nodeId, { kind: "wal-degraded" });
    const own = listEventKeys(draft).filter((key) => key.nodeId === nodeId && key.slot >= draft.getBroker(nodeId)!.brokerEpoch);
    if (own.some((key) => EVENTS.get(draft, key)?.kind === "wal-degraded")) writer.add(nodeId, { kind: "wal-restored" });
  });
}

function watchMarks(writer: EventWriter, broker: Pick<BrokerState, "nodeId" | "brokerEpoch">): Check {
  const checks = MARKS.filter((mark) => !EVERYDAY_MARKS.includes(mark)).map((mark) =>
    whenChanged(
      () => hasMark(writer.editor.draft, broker, mark),
      (isSet) => writer.add(broker.nodeId, { kind: isSet ? "marked" : "unmarked", mark }),
    ),
  );
  return () => {
    for (const check of checks) check();
  };
}
