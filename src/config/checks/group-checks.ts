/**
 * Validates combinations of consumer group settings at startup, as GroupCoordinatorConfig of Kafka 4.4 does. It also lists the names of
 * assignors, and the broker settings that give the minimum and maximum of per-group settings. `setting-errors.ts` validates the settings of
 * one group.
 */
import type { KafkaSettingName } from "../kafka-settings.ts";
import { splitList } from "../values.ts";

/** Kafka also accepts the class names of its assignors. */
const ASSIGNOR_NAMES: ReadonlyMap<string, string> = new Map([
  ["uniform", "uniform"],
  ["range", "range"],
  ["org.apache.kafka.coordinator.group.assignor.UniformAssignor", "uniform"],
  ["org.apache.kafka.coordinator.group.assignor.RangeAssignor", "range"],
]);
const ASSIGNORS = "group.consumer.assignors";
/**
 * The class name of Kafka's in-memory plugin for the topology descriptions of streams groups. Weir loads no classes, but this name turns on
 * the same behaviour.
 */
export const TOPOLOGY_PLUGIN = "org.apache.kafka.server.streams.InMemoryTopologyDescriptionPlugin";

/** Types of groups that have settings. */
export const GROUP_TYPES = ["consumer", "share", "streams"] as const;
type GroupType = (typeof GROUP_TYPES)[number];

/** A setting of a single consumer, share or streams group. Its value must lie between the broker settings `least` and `most`, inclusive. */
export interface GroupBound {
  readonly type: GroupType;
  /** The name of the group-level setting. */
  readonly name: string;
  /** The broker setting that applies to groups without a value of their own. */
  readonly forAll: KafkaSettingName;
  readonly least: KafkaSettingName;
  readonly most: KafkaSettingName;
  /** Whether the broker checks at startup that the default for all groups (`forAll`) lies between `least` and `most`. */
  readonly isCheckedAtStart: boolean;
}

const BOUNDED_FOR_ALL_TYPES = ["heartbeat.interval.ms", "session.timeout.ms", "assignment.interval.ms"] as const;
const BOUNDED_FOR_SHARE_GROUPS = ["record.lock.duration.ms", "delivery.count.limit", "partition.max.record.locks"] as const;

/** The per-group settings that have a minimum and a maximum in the broker's settings, in the order in which they are checked. */
export const GROUP_BOUNDS: readonly GroupBound[] = [
  ...GROUP_TYPES.flatMap((type) => BOUNDED_FOR_ALL_TYPES.map((rest) => bound(type, rest, true))),
  ...BOUNDED_FOR_SHARE_GROUPS.map((rest) => bound("share", rest, false)),
];

/**
 * Builds a `GroupBound` from a group type and the rest of a setting's name, such as "consumer" and "session.timeout.ms". The return type is
 * inferred, so that the compiler checks that the resulting names are known settings.
 */
function bound<Type extends GroupType, Rest extends string>(type: Type, rest: Rest, isCheckedAtStart: boolean) {
  const [least, most] = [`group.${type}.min.${rest}`, `group.${type}.max.${rest}`] as const;
  return { type, name: `${type}.${rest}`, forAll: `group.${type}.${rest}`, least, most, isCheckedAtStart } as const;
}

export interface SettingMistake {
  readonly key: KafkaSettingName;
  /** What the setting should be, as the end of the error message "KEY must be ...". */
  readonly expected: string;
}

/** The names of `group.consumer.assignors` in its order, the default one first. */
export function readConsumerAssignors(value: string): readonly string[] {
  return splitList(value).flatMap((name) => ASSIGNOR_NAMES.get(name) ?? []);
}

export function findGroupMistake(get: (name: KafkaSettingName) => string): SettingMistake | undefined {
  const names = splitList(get(ASSIGNORS));
  if (
    names.length === 0 ||
    names.some((name) => !ASSIGNOR_NAMES.has(name)) ||
    new Set(readConsumerAssignors(get(ASSIGNORS))).size < names.length
  ) {
    return { key: ASSIGNORS, expected: "a list of uniform, range, each at most once" };
  }
  for (const type of GROUP_TYPES) {
    const mistake = findBoundMistake(type, (name) => Number(get(name)));
    if (mistake !== undefined) return mistake;
  }
  return undefined;
}

function findBoundMistake(type: GroupType, get: (name: KafkaSettingName) => number): SettingMistake | undefined {
  for (const { forAll: key, least, most } of GROUP_BOUNDS.filter((each) => each.type === type && each.isCheckedAtStart)) {
    if (get(most) < get(least)) return { key: most, expected: `at least ${least} (${get(least)})` };
    if (get(key) < get(least)) return { key, expected: `at least ${least} (${get(least)})` };
    if (get(key) > get(most)) return { key, expected: `at most ${most} (${get(most)})` };
  }
  const [heartbeat, session] = [`group.${type}.heartbeat.interval.ms`, `group.${type}.session.timeout.ms`] as const;
  return get(heartbeat) < get(session) ? undefined : { key: heartbeat, expected: `less than ${session} (${get(session)})` };
}
