/**
 * Refuses a start beside brokers of 0.7.0 that may relay. They forward their clients' requests to each leader in a protocol that this
 * release does not serve.
 */
import { mistake, type Trouble } from "../../base/trouble.ts";
import type { Config } from "../../config/config.ts";
import { allows, FORMAT_LEVELS } from "../../metadata/cluster-format.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { ConfigResourceType } from "../../protocol/config-resource.ts";
import { confirmLiving, listOldBrokers, type MigrationStep } from "./migration.ts";
import type { StartRetry } from "./start-retry.ts";

const TOPIC_SETTING = "weir.zone.relay";
const MAX_NAMED_TOPICS = 20;

const isOn = (mode: string | undefined): boolean => mode !== undefined && mode.trim() !== "none";

/** Rejects with "upgrade-old-relay", and has then changed nothing. */
export async function refuseOldRelays(step: MigrationStep, retry: StartRetry): Promise<void> {
  const { config, cluster } = step;
  const findLiving = (old: readonly BrokerState[]) => confirmLiving(old, step, retry);
  const trouble = await findOldRelays(config, cluster.image, findLiving, MAX_NAMED_TOPICS);
  if (trouble !== undefined) throw trouble;
}

/**
 * Returns the error that refuses a start, if there is one. `findLiving` picks the brokers that count, because a killed one stays
 * registered. This broker's configuration stands for those of the others, which it cannot read. That includes the default `all` that
 * follows from `zone.relay.ports`, because the ports may have replaced a line `zone.relay=all`.
 */
export async function findOldRelays(
  config: Pick<Config, "get">,
  image: ClusterImage,
  findLiving: (old: readonly BrokerState[]) => Promise<readonly BrokerState[]>,
  mostTopics = Number.POSITIVE_INFINITY,
): Promise<Trouble | undefined> {
  if (allows(image, "relays")) return undefined;
  const mode = image.getConfigs(ConfigResourceType.BROKER, "").get("zone.relay") ?? config.get("zone.relay");
  const topics = [...image.topics()].flatMap(({ name, configs }) => (isOn(configs.get(TOPIC_SETTING)) ? [name] : [])).sort();
  if (!isOn(mode) && topics.length === 0) return undefined;
  const living = await findLiving(listOldBrokers(image, FORMAT_LEVELS.relays));
  if (living.length === 0) return undefined;
  const more = topics.length > mostTopics ? ` and ${topics.length - mostTopics} more` : "";
  const causes = [
    ...(isOn(mode) ? [`zone.relay is ${mode.trim()}`] : []),
    ...(topics.length > 0 ? [`these topics have ${TOPIC_SETTING}: ${topics.slice(0, mostTopics).join(", ")}${more}`] : []),
  ];
  const ofTopics = topics.length > 0 ? `, and \`weir config unset topic NAME ${TOPIC_SETTING}\` for each of those topics` : "";
  return mistake(
    "upgrade-old-relay",
    `this release cannot serve the relays of 0.7.0 and earlier, and such brokers still run: ${living.map(({ nodeId }) => nodeId).join(", ")}. Relaying may be on there, because ${causes.join(", and ")}`,
    `first run \`weir config set broker all zone.relay=none\`${ofTopics} (docs/upgrade.md)`,
  );
}
