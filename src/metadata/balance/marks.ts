/**
 * A mark cordons a broker: it keeps partitions away from it. Marks exist from cluster format 7 on, and end with the broker's registration.
 *
 * | mark       | set by                            | the broker receives                     |
 * |------------|-----------------------------------|-----------------------------------------|
 * | `leaving`  | the broker, when it begins to go  | nothing                                 |
 * | `operator` | `weir cluster drain --keep-empty` | what nobody else can take: it is avoided |
 * | `slow`     | the planner                       | the same, and its capacity counts half  |
 * | `notice`   | the broker, after a cloud's advice | the same                               |
 *
 * A broker with the mark of a fault comes after the avoided ones (`cluster/fitness/`). Releases that do not know a mark pass over it.
 *
 * | mark          | set by                      | because                                             |
 * |---------------|-----------------------------|-----------------------------------------------------|
 * | `unwritable`  | a broker that can write     | its writes to a bucket fail                         |
 * | `unreadable`  | a broker that can read      | its reads of segment objects fail                   |
 * | `unproven`    | the broker, when it joins   | its advertised address does not work yet            |
 * | `unreachable` | the broker                  | producers waited until it gave partitions back      |
 *
 * A mark is stored as `BROKER_EPOCH` or `BROKER_EPOCH;UNTIL_MS`.
 * The marked broker removes a mark when its wall clock has passed UNTIL_MS, so readers need no clock.
 */
import type { BrokerState } from "../entities.ts";
import { type ConfigSource, MetadataMap, type ResourceSource } from "../maps/metadata-map.ts";
import { OwnResourceType } from "../own-resources.ts";
import type { MetadataRecord } from "../records.ts";

export const FAULT_MARKS = ["unwritable", "unreadable", "unproven", "unreachable"] as const;
export const MARKS = ["leaving", "operator", "slow", "notice", ...FAULT_MARKS] as const;
export type Mark = (typeof MARKS)[number];

type Registration = Pick<BrokerState, "nodeId" | "brokerEpoch">;

export const BROKER_MARKS = new MetadataMap<readonly [nodeId: number, mark: Mark], { brokerEpoch: number; untilMs: number | undefined }>({
  type: OwnResourceType.BROKER_MARK,
  resource: ([nodeId]) => String(nodeId),
  name: ([, mark]) => mark,
  codec: {
    format: ({ brokerEpoch, untilMs }) => (untilMs === undefined ? `${brokerEpoch}` : `${brokerEpoch};${Math.round(untilMs)}`),
    parse(text) {
      const [brokerEpoch = 0, untilMs] = text.split(";").map(Number);
      return { brokerEpoch, untilMs };
    },
  },
});

/** The wall time at which the mark ends, which may be infinite. Undefined: the registration does not have the mark. */
export function readMarkEnd(source: ConfigSource, { nodeId, brokerEpoch }: Registration, mark: Mark): number | undefined {
  const stored = BROKER_MARKS.get(source, [nodeId, mark]);
  return stored?.brokerEpoch === brokerEpoch ? (stored.untilMs ?? Number.POSITIVE_INFINITY) : undefined;
}

/** The registration of this process. */
export function getOwnRegistration(own: { readonly nodeId: number; readonly metadata: Pick<Registration, "brokerEpoch"> }): Registration {
  return { nodeId: own.nodeId, brokerEpoch: own.metadata.brokerEpoch };
}

export function listMarks(source: ConfigSource, broker: Registration): readonly Mark[] {
  return MARKS.filter((mark) => readMarkEnd(source, broker, mark) !== undefined);
}

export function hasMark(source: ConfigSource, broker: Registration, mark: Mark): boolean {
  return readMarkEnd(source, broker, mark) !== undefined;
}

export function isLeaving(source: ConfigSource, broker: Registration): boolean {
  return hasMark(source, broker, "leaving");
}

export function isFaulty(source: ConfigSource, broker: Registration): boolean {
  return FAULT_MARKS.some((mark) => hasMark(source, broker, mark));
}

/** An unproven broker will most likely work soon, so a broker with a proven fault may give it partitions. */
export function isProvenFaulty(source: ConfigSource, broker: Registration): boolean {
  return FAULT_MARKS.some((mark) => mark !== "unproven" && hasMark(source, broker, mark));
}

/** Clients should not be sent to it. */
export function isOutOfReach(source: ConfigSource, broker: Registration): boolean {
  return hasMark(source, broker, "unproven") || hasMark(source, broker, "unreachable");
}

export function isAvoided(source: ConfigSource, broker: Registration): boolean {
  if (BROKER_MARKS.getTexts(source, String(broker.nodeId)).size === 0) return false;
  return listMarks(source, broker).some((mark) => mark !== "leaving");
}

export function markNote({ nodeId, brokerEpoch }: Registration, mark: Mark, untilMs: number | undefined): MetadataRecord {
  return BROKER_MARKS.record([nodeId, mark], { brokerEpoch, untilMs });
}

/** Removes all marks of the node id, and what is stored beside them. */
export function markRemovals(source: ResourceSource, nodeId: number): MetadataRecord[] {
  return BROKER_MARKS.listRemovals(source, (resource) => resource === String(nodeId));
}
