/**
 * Refuses the settings of one of several brokers if they name no object store. Weir's brokers find each other only through the store. With
 * the default, each would found a cluster of its own and acknowledge records that the others never see.
 */
import { mistake } from "../../base/trouble.ts";
import type { Config } from "../config.ts";
import { splitList } from "../values.ts";

/** The settings by which the brokers of a Kafka cluster find each other. */
const QUORUM_KEYS = ["controller.quorum.voters", "controller.quorum.bootstrap.servers", "zookeeper.connect"];
const REPLICA_KEYS = [
  "default.replication.factor",
  "offsets.topic.replication.factor",
  "transaction.state.log.replication.factor",
  "min.insync.replicas",
] as const;

/** `given` has all keys and variables, also those that Weir does not know, the highest precedence last. Throws a Trouble with exit code 2. */
export function refuseSeparateClusters(config: Config, given: readonly { readonly key: string; readonly value: string }[]): void {
  const sign = config.isSet("object.store") ? undefined : findSignOfOthers(config, new Map(given.map(({ key, value }) => [key, value])));
  if (sign === undefined) return;
  throw mistake(
    "config-bad-value",
    `${sign}, but object.store is not set, so each broker would be a separate cluster`,
    `give all brokers the same object.store and cluster.brokers=many; for a single broker, set object.store=${config.get("object.store")}`,
  );
}

function findSignOfOthers(config: Config, given: ReadonlyMap<string, string>): string | undefined {
  const countServers = (key: string): number => splitList(config.getStatic(key) ?? given.get(key) ?? "").filter(Boolean).length;
  const quorum = QUORUM_KEYS.find((key) => countServers(key) > 1);
  if (quorum !== undefined) return `${quorum} names ${countServers(quorum)} servers`;
  // Several brokers may also have a single controller or ZooKeeper.
  const replicas = REPLICA_KEYS.find((key) => config.isSet(key) && config.getNumber(key) > 1);
  if (replicas !== undefined && QUORUM_KEYS.some((key) => countServers(key) > 0)) return `${replicas} asks for several brokers`;
  // Brokers can share the default store in their working folder, but each has its own `log.dirs`.
  const hasOwnFolder = config.isSet("log.dirs") || config.isSet("log.dir");
  return hasOwnFolder && config.get("cluster.brokers") === "many" ? "cluster.brokers is many" : undefined;
}
