/**
 * UpdateFeatures (key 57), versions 0-2 (KIP-584, KIP-778).
 *
 * It raises and lowers the cluster's finalized feature levels. Either all updates of a request are applied, or none. The response is sent
 * when they are in the metadata log. A new level takes effect with the next request, also for existing groups and transactions. Checks and
 * messages are those of Kafka 4.4's FeatureControlManager. That never returns FEATURE_UPDATE_FAILED, and treats a v0 downgrade
 * (`allowDowngrade`) as an upgrade.
 *
 * Levels of features that Weir does not serve are stored and have no effect (`RECORDED_FEATURES`).
 *
 * `weir.format` is Weir's own feature, the cluster format. Kafka's clients do not see it (`own/format-report.ts`).
 *
 * If several features of one request are invalid, the first in the request is reported. Kafka reports the first in a hash table.
 */

import type { BrokerReport } from "../../cluster/cluster-admin.ts";
import { FIRST_FORMAT, FORMAT_FEATURE, NEWEST_FORMAT } from "../../metadata/cluster-format.ts";
import type { FeatureUpdate } from "../../metadata/cluster-metadata.ts";
import { isMetadataLost, KRAFT_VERSION, METADATA_VERSION, RECORDED_FEATURES, SUPPORTED_FEATURES } from "../../metadata/features.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { UpgradeType } from "../../protocol/feature-update.ts";
import {
  type FeatureUpdateKey,
  newUpdatableFeatureResult,
  newUpdateFeaturesResponse,
  type UpdateFeaturesRequest,
  type UpdateFeaturesResponse,
  updateFeaturesApi,
} from "../../protocol/messages/update-features.ts";
import type { ApiError } from "../answers.ts";
import { BaseHandler } from "../handler.ts";
import { retryConflicts } from "../retry-conflicts.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "admin" | "clock" | "config" | "logger" | "metadata">;

const ASK_BROKERS_WITHIN_MS = 2_000;
const ATTEMPTS = { subject: "features", failedEvent: "feature.update-failed" } as const;

export class UpdateFeaturesHandler extends BaseHandler<Services, UpdateFeaturesRequest, UpdateFeaturesResponse> {
  readonly api = updateFeaturesApi;
  readonly minVersion = 0;
  readonly maxVersion = 2;

  async handle(request: UpdateFeaturesRequest): Promise<UpdateFeaturesResponse> {
    const error = await this.#update(request);
    if (error !== undefined) return newUpdateFeaturesResponse({ errorCode: error.code, errorMessage: error.message });
    const results = request.featureUpdates.map(({ feature }) => newUpdatableFeatureResult({ feature, errorMessage: "NONE" }));
    return newUpdateFeaturesResponse({ errorMessage: null, results });
  }

  override refuse(_request: UpdateFeaturesRequest, { code, message }: ApiError): UpdateFeaturesResponse {
    return newUpdateFeaturesResponse({ errorCode: code, errorMessage: message });
  }

  async #update({ featureUpdates, validateOnly, timeoutMs }: UpdateFeaturesRequest): Promise<ApiError | undefined> {
    const format = featureUpdates.find(({ feature }) => feature === FORMAT_FEATURE);
    if (format !== undefined) return this.#raiseFormat(format, featureUpdates.length, validateOnly, timeoutMs);
    const { metadata, admin, logger } = this.services;
    const brokers = await admin.describeBrokers(ASK_BROKERS_WITHIN_MS);
    // If a feature is named twice, the last update counts.
    const wanted = [...new Map(featureUpdates.map((update) => [update.feature, update])).values()];
    return retryConflicts(this.services, { ...ATTEMPTS, timeoutMs }, async ({ deadlineMs }) => {
      const updates = this.#plan(wanted, brokers);
      if ("code" in updates) return updates;
      const changed = updates.filter(({ expected, level }) => level !== expected);
      if (validateOnly || changed.length === 0) return undefined;
      if ((await metadata.updateFeatures(updates, deadlineMs)) === "conflict") return "conflict";
      for (const { name, expected, level } of changed) {
        logger.info("feature.updated", "the finalized level of a feature was changed", { feature: name, from: expected, level });
      }
      return undefined;
    });
  }

  /** Raises `weir.format`. Kafka has no such feature, but its tools can name any feature. */
  async #raiseFormat(update: FeatureUpdateKey, count: number, validateOnly: boolean, timeoutMs: number): Promise<ApiError | undefined> {
    const { maxVersionLevel: level, upgradeType } = update;
    const invalid = (reason: string): ApiError => ({
      code: ErrorCodes.INVALID_UPDATE_VERSION,
      message: `Invalid update version ${level} for feature ${FORMAT_FEATURE}. ${reason}`,
    });
    if (count > 1) return invalid("It is updated alone.");
    if (level < FIRST_FORMAT || level > NEWEST_FORMAT) return invalid(`This release supports ${FIRST_FORMAT}-${NEWEST_FORMAT}.`);
    if (upgradeType !== UpgradeType.UPGRADE) return invalid("It never goes back.");
    const { metadata, admin, logger } = this.services;
    if (level <= metadata.image.formatLevel) return undefined;
    // The format cannot be raised while a broker runs a release that does not support it. The controller enforces that. It is also checked
    // here, so that the error can name those brokers, and so that a dry run finds them.
    const older = (await admin.describeBrokers(ASK_BROKERS_WITHIN_MS))
      .filter(({ condition, formatLevel = level }) => condition !== "stopped" && condition !== "left" && formatLevel < level)
      .map(({ nodeId }) => nodeId);
    if (older.length > 0) return invalid(`Upgrade all brokers to this release first. Not upgraded: broker ${older.join(", ")}.`);
    if (validateOnly) return undefined;
    return retryConflicts(this.services, { ...ATTEMPTS, timeoutMs }, async ({ deadlineMs }) => {
      if (!(await metadata.raiseFormat(level, deadlineMs))) return invalid("Upgrade all brokers to this release first.");
      const message = "the cluster format (weir.format) was raised, so brokers may now store data in newer formats";
      logger.info("feature.updated", message, { feature: FORMAT_FEATURE, level });
      return undefined;
    });
  }

  #plan(wanted: readonly FeatureUpdateKey[], brokers: readonly BrokerReport[]): readonly FeatureUpdate[] | ApiError {
    const levels = this.services.metadata.image.getFinalizedFeatures();
    const updates: FeatureUpdate[] = [];
    for (const update of wanted) {
      const { feature: name, maxVersionLevel: level } = update;
      const expected = levels.get(name) ?? 0;
      const reason = findUpdateError(update, expected, this.services.config.nodeId) ?? findOldBroker(update, brokers);
      if (reason !== undefined) {
        const message = `The update failed for all features since the following feature had an error: ${reason}`;
        return { code: ErrorCodes.INVALID_UPDATE_VERSION, message };
      }
      updates.push({ name, expected, level });
    }
    return updates;
  }
}

/**
 * Returns an error message if some broker runs a release that does not support the requested feature level. A broker that does not respond
 * is ignored.
 */
function findOldBroker({ feature, maxVersionLevel: level }: FeatureUpdateKey, brokers: readonly BrokerReport[]): string | undefined {
  if (!SUPPORTED_FEATURES.some(({ name }) => name === feature)) return undefined;
  for (const { nodeId, features } of brokers) {
    const supported = features?.find(({ name }) => name === feature) ?? { min: 0, max: 0 };
    if (features === undefined || (level >= supported.min && level <= supported.max)) continue;
    return `Invalid update version ${level} for feature ${feature}. Broker ${nodeId} only supports versions ${supported.min}-${supported.max}`;
  }
  return undefined;
}

function findUpdateError({ feature, maxVersionLevel: level, upgradeType }: FeatureUpdateKey, current: number, nodeId: number) {
  const invalid = (reason: string): string => `Invalid update version ${level} for feature ${feature}. ${reason}`;
  if (upgradeType < UpgradeType.UPGRADE || upgradeType > UpgradeType.UNSAFE_DOWNGRADE)
    return invalid("The controller does not support the given upgrade type.");
  if (level < 0) return invalid("A feature version cannot be less than 0.");
  const supported = [...SUPPORTED_FEATURES, ...RECORDED_FEATURES].find(({ name }) => name === feature);
  if (supported === undefined)
    return invalid(level === 0 ? `Feature ${feature} not found.` : `Local controller ${nodeId} does not support this feature.`);
  const { min, max } = supported;
  if (level < min || level > max) return invalid(`Local controller ${nodeId} only supports versions ${min}-${max}`);
  if (level < current && feature === KRAFT_VERSION) return invalid("Can't downgrade the version of this feature.");
  const isUpgrade = upgradeType === UpgradeType.UPGRADE;
  if (level < current && isUpgrade) {
    return invalid("Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade.");
  }
  if (level > current && !isUpgrade) return invalid("Can't downgrade to a newer version.");
  if (feature !== METADATA_VERSION || level >= current || !isMetadataLost(current, level)) return undefined;
  const refusal =
    upgradeType === UpgradeType.UNSAFE_DOWNGRADE
      ? "Unsafe metadata downgrade is not supported in this version."
      : "Refusing to perform the requested downgrade because it might delete metadata information.";
  return `Unsupported metadata.version downgrade from ${current} to ${level}. ${refusal}`;
}
