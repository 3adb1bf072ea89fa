/**
 * A mark cordons a broker, which keeps partitions away from it. Marks need cluster format 7, and end with the broker's registration.
 *
 * | mark       | set by                                        | the broker is assigned                              |
 * |------------|-----------------------------------------------|-----------------------------------------------------|
 * | `leaving`  | the broker, when it begins to leave           | no partitions                                       |
 * | `operator` | `weir cluster drain --keep-empty`             | only partitions that no other broker can take       |
 * | `slow`     | the balancer                                  | as with `operator`, and its capacity counts as half |
 * | `notice`   | it or a neighbour, after a cloud's warning    | as with `operator`                                  |
 *
 * The four marks below report faults (`cluster/fitness/`). A broker with one of them is chosen only after the `operator`, `slow` and
 * `notice` brokers. A release ignores a mark that it does not know.
 *
 * | mark          | set by                    | reason                                                           |
 * |---------------|---------------------------|------------------------------------------------------------------|
 * | `unwritable`  | a broker that can write   | The marked broker's writes to a bucket fail.                     |
 * | `unreadable`  | a broker that can read    | The marked broker's reads of segment objects fail.               |
 * | `unproven`    | the broker, when it joins | The broker's advertised address does not work yet.               |
 * | `unreachable` | the broker                | Producers were stuck until the broker gave its partitions back.  |
 *
 * A mark is stored as `BROKER_EPOCH` or `BROKER_EPOCH;UNTIL_MS`. The marked broker removes the mark when its own wall clock has passed
 * UNTIL_MS, so readers need no clock.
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

/**
 * A mark is a flag, such as "slow", that cordons a broker so that partitions are kept away from it. Returns the wall-clock time at which
 * the given mark expires, or Infinity if it never does. Returns undefined if the broker does not have that mark in the given broker epoch.
 */
export function readMarkEnd(source: ConfigSource, { nodeId, brokerEpoch }: Registration, mark: Mark): number | undefined {
  const stored = BROKER_MARKS.get(source, [nodeId, mark]);
  return stored?.brokerEpoch === brokerEpoch ? (stored.untilMs ?? Number.POSITIVE_INFINITY) : undefined;
}

/** Returns the node id and the broker epoch under which this process is registered. */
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

/**
 * Returns whether the broker is cordoned, so that it gets no partitions, because of a confirmed fault. A new broker whose advertised
 * address has not been reached yet ("unproven") does not count. That address will most likely work soon, so a faulty broker may still hand
 * its partitions to the new one.
 */
export function isProvenFaulty(source: ConfigSource, broker: Registration): boolean {
  return FAULT_MARKS.some((mark) => mark !== "unproven" && hasMark(source, broker, mark));
}

/** Returns whether the broker's advertised address does not seem to work, so that clients should not be sent there. */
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

/**
 * Returns the metadata records that remove all cordons of a broker. A broker that forwards requests to other zones also stores a list of
 * the leaders that it cannot reach (`unreached.ts`). That list is stored with the cordons, so the records remove it too.
 */
export function markRemovals(source: ResourceSource, nodeId: number): MetadataRecord[] {
  return BROKER_MARKS.listRemovals(source, (resource) => resource === String(nodeId));
}
