/**
 * A mark cordons a broker, which keeps partitions away from it. Marks end with the broker's registration.
 *
 * | mark       | set by                                        | the broker is assigned                              |
 * |------------|-----------------------------------------------|-----------------------------------------------------|
 * | `leaving`  | the broker, when it begins to leave           | no partitions                                       |
 * | `operator` | `weir cluster drain --keep-empty`             | only partitions that no other broker can take       |
 * | `slow`     | the balancer                                  | as with `operator`, and its capacity counts as half |
 * | `notice`   | the broker or a neighbour, on a cloud warning | as with `operator`                                  |
 *
 * The five marks below report faults (`cluster/fitness/`). A broker with one of them is chosen only after the `operator`, `slow` and
 * `notice` brokers. A release ignores a mark that it does not know.
 *
 * | mark          | set by                    | reason                                                           |
 * |---------------|---------------------------|------------------------------------------------------------------|
 * | `unwritable`  | a broker that can write   | The marked broker's writes to a bucket fail.                     |
 * | `unreadable`  | a broker that can read    | The marked broker's reads of segment objects fail.               |
 * | `unproven`    | the broker, when it joins | The broker's advertised address does not work yet.               |
 * | `unreachable` | the broker                | Producers were stuck until the broker gave its partitions back.  |
 * | `keyless`     | the broker                | It has no keys for OAUTHBEARER, while another broker has them.   |
 *
 * A mark is stored as `BROKER_EPOCH` or `BROKER_EPOCH;UNTIL_MS`. The marked broker removes the mark when its own wall clock has passed
 * UNTIL_MS, so readers need no clock.
 */
import type { BrokerState } from "../entities.ts";
import { type ConfigSource, MetadataMap, type ResourceSource } from "../maps/metadata-map.ts";
import { OwnResourceType } from "../own-resources.ts";
import type { MetadataRecord } from "../records.ts";

export const FAULT_MARKS = ["unwritable", "unreadable", "unproven", "unreachable", "keyless"] as const;
export const MARKS = ["leaving", "operator", "slow", "notice", ...FAULT_MARKS] as const;
export type Mark = (typeof MARKS)[number];

/** What each mark says about a broker, for messages. */
export const MARK_TEXTS: Readonly<Record<Mark, string>> = {
  leaving: "is leaving",
  operator: "is kept empty",
  slow: "commits slowly",
  notice: "has had a termination notice from the cloud",
  unwritable: "cannot write to a bucket",
  unreadable: "cannot read segment objects",
  unproven: "may not be reachable for clients yet",
  unreachable: "is unreachable for clients",
  keyless: "has no keys for OAUTHBEARER",
};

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
 * Returns the wall-clock time at which a broker's mark expires, or Infinity if it never does. A mark is a flag, such as "slow", that keeps
 * partitions away from the broker. Returns undefined if the broker does not have that mark in the given broker epoch.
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
 * Returns whether the broker has a mark for a confirmed fault, which keeps partitions away from it. The mark "unproven" does not count. It
 * only says that a new broker's advertised address has not been reached yet. That address will most likely work soon, so a faulty broker
 * may still hand its partitions to the new one.
 */
export function isProvenFaulty(source: ConfigSource, broker: Registration): boolean {
  return FAULT_MARKS.some((mark) => mark !== "unproven" && hasMark(source, broker, mark));
}

/** Returns whether clients should not be sent to the broker, because its advertised address or their logins do not seem to work. */
export function isOutOfReach(source: ConfigSource, broker: Registration): boolean {
  return hasMark(source, broker, "unproven") || hasMark(source, broker, "unreachable") || hasMark(source, broker, "keyless");
}

export function isAvoided(source: ConfigSource, broker: Registration): boolean {
  if (BROKER_MARKS.getTexts(source, String(broker.nodeId)).size === 0) return false;
  return listMarks(source, broker).some((mark) => mark !== "leaving");
}

export function markNote({ nodeId, brokerEpoch }: Registration, mark: Mark, untilMs: number | undefined): MetadataRecord {
  return BROKER_MARKS.record([nodeId, mark], { brokerEpoch, untilMs });
}

/** Returns the metadata records that remove all of a broker's marks, the flags that keep partitions away from it. */
export function markRemovals(source: ResourceSource, nodeId: number): MetadataRecord[] {
  return BROKER_MARKS.listRemovals(source, (resource) => resource === String(nodeId));
}
