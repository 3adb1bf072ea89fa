/**
 * The facts that `weir cluster checklist` evaluates. A fact that could not be read is an `Unread` object, so that no check can mistake a
 * missing fact for a good result.
 */
import type { Sample } from "../../backup/sample-point.ts";
import { Trouble } from "../../base/trouble.ts";
import type { Judgement } from "../../client/admin/attention.ts";
import type { ClusterState } from "../../client/admin/read-attention.ts";
import { parseObjectStore } from "../../config/storage-urls.ts";
import type { StorePlace } from "../../objectstore/kinds/store-kind.ts";
import type { BrokerReportFields } from "../../protocol/broker-report.ts";
import type { Acl } from "../../security/acl.ts";

/** Stands for a fact that could not be read. */
export class Unread {
  readonly reason: string;

  constructor(reason: string) {
    this.reason = reason;
  }
}

export type Read<Value> = Value | Unread;

/** Maps the name of each broker setting to its value, or to null if the broker hides the value. */
export type Settings = ReadonlyMap<string, string | null>;

export interface BrokerFacts {
  readonly report: BrokerReportFields;
  /** The settings from DescribeConfigs, including the defaults. */
  readonly settings: Read<Settings>;
  /** The settings that were set when the broker started. Unlike `settings`, they include the `listener.name.*` keys. */
  readonly startSettings: Read<Settings>;
  /** The broker's metrics, as lines in Prometheus' text format. */
  readonly metrics: Read<readonly string[]>;
}

export interface BackupFacts {
  readonly place: StorePlace;
  /** Whether the backup's bucket contains the cluster's metadata objects. If so, it is the cluster's bucket or a copy of it. */
  readonly hasCluster: Read<boolean>;
  /** The newest backup point. It is null if there is no backup at the URL, or if the backup has no point. */
  readonly newest: Read<NewestPoint | null>;
}

export interface NewestPoint {
  readonly number: number;
  /** The age of the backup point. It is negative if the point's time is in the future. */
  readonly ageMs: number;
  readonly clusterId: string;
  /** The names of the bucket that the restore point was made from. Undefined if a release before 0.4.0 made the restore point. */
  readonly bucketNames: readonly string[] | undefined;
  /** The number of objects that the restore point needs. */
  readonly objects: number;
  readonly sample: Read<Sample>;
  /** Whether the backup also has a newer restore point that is unusable, because its manifest is damaged. */
  readonly hasDamagedSuccessor: boolean;
}

export interface ClusterFacts {
  readonly clusterId: Read<string>;
  readonly formatLevel: Read<number>;
  /** What is wrong with each relay port that does not lead to its broker. Only the ports of the command's listener are tried. */
  readonly relayFaults: Read<readonly string[]>;
  /** The facts about each broker, except those that have left the cluster. The list is never empty. */
  readonly brokers: Read<readonly BrokerFacts[]>;
  readonly health: Read<Judgement & Pick<ClusterState, "findings">>;
  /** The ACLs that allow something to `User:ANONYMOUS` or `User:*`. */
  readonly publicAcls: Read<readonly Acl[]>;
}

export const ANONYMOUS = "User:ANONYMOUS";

const GAP_CODES = ["figures-partial", "findings-partial", "tables-unchecked"];

/**
 * Returns the message that says why the cluster's health report is incomplete, or undefined if it is complete. The status alone does not
 * show that, because it is "healthy" even if some brokers have not responded in time.
 */
export function findHealthGap({ attention }: Judgement): string | undefined {
  return attention.find(({ code }) => GAP_CODES.includes(code))?.message;
}

/**
 * Returns the values of the broker settings `names`, in the same order. If one is missing or hidden, it returns an `Unread` object with the
 * reason instead.
 */
export function pickSettings<const Names extends readonly string[]>(
  { settings }: Pick<BrokerFacts, "settings">,
  ...names: Names
): Read<{ readonly [Index in keyof Names]: string }> {
  if (settings instanceof Unread) return settings;
  const lacking = names.find((name) => typeof settings.get(name) !== "string");
  if (lacking === undefined) return names.map((name) => settings.get(name)) as { [Index in keyof Names]: string };
  return new Unread(settings.has(lacking) ? `it hides ${lacking}, whose value comes from a secret` : `it does not report ${lacking}`);
}

export function findStore(broker: BrokerFacts): Read<StorePlace> {
  const values = pickSettings(broker, "object.store");
  return values instanceof Unread ? values : tryParse("object.store", () => parseObjectStore(values[0], "the broker"));
}

/** Returns the location of the cluster's object store. All brokers have the same `object.store`, so the first readable value is used. */
export function findClusterStore({ brokers }: Pick<ClusterFacts, "brokers">): Read<StorePlace> {
  if (brokers instanceof Unread) return brokers;
  const stores = brokers.map(findStore);
  const [known] = stores.flatMap((store) => (store instanceof Unread ? [] : [store]));
  return known ?? new Unread(`the cluster's object.store is not known: ${stores.find((store) => store instanceof Unread)?.reason}`);
}

/**
 * Parses a broker's setting. Parsing can fail because a broker of a later release may have a value that this release rejects. The result is
 * then an `Unread` object, whose reason does not quote the value.
 */
export function tryParse<Value>(name: string, parse: () => Value): Read<Value> {
  try {
    return parse();
  } catch (error) {
    if (error instanceof Trouble) return new Unread(`this command cannot parse its ${name}`);
    throw error;
  }
}

/**
 * Returns the values of a broker's Prometheus metric `name`, one for each set of labels. If there are none, it returns an `Unread` object
 * with the reason.
 */
export function findSamples({ metrics }: BrokerFacts, name: string): Read<readonly number[]> {
  if (metrics instanceof Unread) return metrics;
  const lines = metrics.filter((line) => line.startsWith(`${name} `) || line.startsWith(`${name}{`));
  const values = lines.map((line) => Number(line.slice(line.lastIndexOf(" ") + 1).replace("Inf", "Infinity")));
  return values.length === 0 || values.some(Number.isNaN) ? new Unread(`it does not report ${name}`) : values;
}
