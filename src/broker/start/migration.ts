/**
 * Migrates a cluster whose format is below the one that this release serves (decision 0091). Every process does that before it registers,
 * whether it is a starting broker or a recovery command.
 *
 * The migration is one entry of the metadata log, so a crash leaves the cluster either unchanged or migrated. Of several processes that
 * start at once, one creates that entry. Each process writes it itself, because a controller of release 0.7.0 does not know the request.
 *
 * Two things refuse a migration:
 * - A stored ACL or setting would get a new effect (`format-effects.ts`), and the operator has not accepted that.
 * - A broker that cannot read the new format proves to be alive. A silent one does not count, because a killed broker stays registered.
 *   If it does run, it ends when it reads the entry, and its WAL is recovered like that of a crashed broker.
 */

import { mistake, type Trouble } from "../../base/trouble.ts";
import type { Config } from "../../config/config.ts";
import type { OpenedCluster } from "../../controller/open-cluster-metadata.ts";
import { isRunning } from "../../metadata/broker-status.ts";
import { needsMigration, SERVED_FORMAT } from "../../metadata/cluster-format.ts";
import type { BrokerState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { MEMBER_NOTES } from "../../metadata/maps/broker-notes.ts";
import type { MemberInfo } from "../../metadata/record-parts.ts";
import type { World } from "../world.ts";
import { describeEffect, type FormatEffect, listFormatEffects } from "./format-effects.ts";
import { checkFromOutside } from "./outside-presence.ts";
import { askListeners } from "./peer-check.ts";
import type { StartRetry } from "./start-retry.ts";

export interface MigrationStep {
  readonly config: Config;
  readonly world: World;
  readonly cluster: OpenedCluster;
}

const ANSWER_WITHIN_MS = 1_500;
const MAX_NAMED_ITEMS = 20;
const MAX_LOGGED_ITEMS = 100;

/** What an operator can do about effects that are not accepted. */
export const EFFECTS_REMEDY = `set upgrade.accept.effects=${SERVED_FORMAT} to accept this, or change those entries with the previous release, which still starts`;

/** Does nothing in a cluster that needs no migration. Rejects with "upgrade-effects" or "upgrade-old-broker", and has then changed nothing. */
export async function migrateCluster(step: MigrationStep, retry: StartRetry): Promise<void> {
  const { config, world, cluster } = step;
  if (!needsMigration(cluster.image)) return;
  let fromLevel = cluster.image.formatLevel;
  let effects: readonly FormatEffect[] = [];
  const mayMigrate = (image: ClusterImage): boolean => {
    fromLevel = image.formatLevel;
    effects = listFormatEffects(image, config, cluster.nodeId);
    return effects.length === 0 || acceptsEffects(config);
  };
  // The effects come first, so that nobody stops the old brokers for a start that would still be refused.
  if (!mayMigrate(cluster.image)) throw effectsTrouble(fromLevel, effects);
  await refuseOldBrokers(step, retry);
  // Running brokers of 0.7.0 may store an ACL meanwhile. So the effects are judged for the very entry that holds the migration.
  const answer = await retry.run("migrating the cluster", () => cluster.submit({ kind: "migrate", mayMigrate }));
  if (needsMigration(cluster.image)) throw effectsTrouble(fromLevel, effects);
  if (answer.kind !== "migrated") return;
  const message = "the cluster's format was raised, so releases before 0.7.0 no longer start in it";
  world.logger.warn("cluster.migrated", message, { fromLevel, level: SERVED_FORMAT });
  for (const effect of effects) {
    const { level, code, items } = effect;
    world.logger.warn("feature.format-effect", describeEffect(effect, MAX_LOGGED_ITEMS), { level, code, count: items.length });
  }
}

/** The setting names a level, so that a forgotten one does not accept the migration of a later release. */
export function acceptsEffects(config: Config): boolean {
  return config.getNumber("upgrade.accept.effects") === SERVED_FORMAT;
}

/** Lists the brokers that have not recorded a stop, and whose release cannot read the format `level`. */
export function listOldBrokers(image: ClusterImage, level = SERVED_FORMAT): readonly BrokerState[] {
  return image.brokers().filter((broker) => isRunning(broker) && (findMember(image, broker)?.formatLevel ?? 0) < level);
}

/** At format 1, the details of a broker's process are in a note. Release 0.1.0 neither writes that note nor removes an outdated one. */
function findMember(image: ClusterImage, { nodeId, brokerEpoch }: BrokerState): MemberInfo | undefined {
  const note = MEMBER_NOTES.get(image, nodeId);
  return note?.brokerEpoch === brokerEpoch ? note.member : image.getMember(nodeId);
}

/** Returns those of `brokers` that prove to be alive. */
export async function listLiving(brokers: readonly BrokerState[], image: ClusterImage, world: World): Promise<readonly BrokerState[]> {
  const checkPresence = checkFromOutside(world);
  const isAlive = async (broker: BrokerState): Promise<boolean> => {
    const [isPresent, addresses] = await Promise.all([
      checkPresence(broker, findMember(image, broker)),
      askListeners({ clusterId: image.clusterId, ...broker }, world, ANSWER_WITHIN_MS),
    ]);
    return isPresent || addresses.some(({ state }) => state === "same-node");
  };
  const answers = await Promise.all(brokers.map(isAlive));
  return brokers.filter((_, at) => answers[at]);
}

/** Like `listLiving`, for a starting process. It reads the metadata log again if a broker responds. */
export async function confirmLiving(
  brokers: readonly BrokerState[],
  { world, cluster }: MigrationStep,
  retry: StartRetry,
): Promise<readonly BrokerState[]> {
  const responding = await listLiving(brokers, cluster.image, world);
  if (responding.length === 0) return [];
  // The response may be from a new process at the old one's address, which has migrated the cluster or registered meanwhile.
  await retry.run("reading the metadata log", () => cluster.log.readToEnd());
  return responding.filter(({ nodeId, brokerEpoch }) => cluster.image.getBroker(nodeId)?.brokerEpoch === brokerEpoch);
}

async function refuseOldBrokers(step: MigrationStep, retry: StartRetry): Promise<void> {
  const living = await confirmLiving(listOldBrokers(step.cluster.image), step, retry);
  if (living.length === 0 || !needsMigration(step.cluster.image)) return;
  throw mistake(
    "upgrade-old-broker",
    `the cluster must be migrated to format ${SERVED_FORMAT}, and brokers of a release before 0.7.0 still run: ${living.map(({ nodeId }) => nodeId).join(", ")}. Nothing was changed`,
    "stop all brokers first, or do a rolling upgrade to 0.7.0 and then to this release",
  );
}

function effectsTrouble(fromLevel: number, effects: readonly FormatEffect[]): Trouble {
  const described = effects.map((effect) => describeEffect(effect, MAX_NAMED_ITEMS)).join(". ");
  return mistake(
    "upgrade-effects",
    `the cluster must be migrated from format ${fromLevel} to ${SERVED_FORMAT}, which gives stored entries a new effect. ${described}. Nothing was changed`,
    `${EFFECTS_REMEDY}; \`weir doctor\` lists all entries`,
  );
}
