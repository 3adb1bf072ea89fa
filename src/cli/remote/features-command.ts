/** `weir features`: shows the cluster's feature levels, and raises or lowers them while the cluster runs (UpdateFeatures). */

import { usage } from "../../base/trouble.ts";
import type { ClientConnection } from "../../client/client-connection.ts";
import { expectSuccess } from "../../client/client-troubles.ts";
import { askBroker } from "../../client/own-calls.ts";
import { FORMAT_CALL } from "../../protocol/broker-report.ts";
import { UpgradeType } from "../../protocol/feature-update.ts";
import type { ApiVersionsResponse } from "../../protocol/messages/api-versions.ts";
import { describeClusterApi } from "../../protocol/messages/describe-cluster.ts";
import { newFeatureUpdateKey, newUpdateFeaturesRequest, updateFeaturesApi } from "../../protocol/messages/update-features.ts";
import { renderJson, renderTable } from "../output.ts";
import type { BrokerSession } from "./broker-session.ts";

/** Maps the user's request to Kafka's upgrade type. */
const UPGRADE_TYPES = {
  upgrade: UpgradeType.UPGRADE,
  downgrade: UpgradeType.SAFE_DOWNGRADE,
  "unsafe downgrade": UpgradeType.UNSAFE_DOWNGRADE,
} as const;
/** The first UpdateFeatures version that has the upgrade type and a validate-only mode. */
const FIRST_WITH_UPGRADE_TYPE = 1;

export interface FeatureLevel {
  readonly name: string;
  /** The finalized level. 0 means that the feature is disabled. */
  readonly level: number;
  readonly minVersion: number;
  readonly maxVersion: number;
}

/** Lists the features that the broker supports, in the order of its response, each with the cluster's finalized level. */
export function readFeatureLevels({ supportedFeatures, finalizedFeatures }: ApiVersionsResponse): readonly FeatureLevel[] {
  const levels = new Map(finalizedFeatures.map(({ name, maxVersionLevel }) => [name, maxVersionLevel]));
  return supportedFeatures.map(({ name, minVersion, maxVersion }) => ({ name, level: levels.get(name) ?? 0, minVersion, maxVersion }));
}

export function renderFeatureLevels(features: readonly FeatureLevel[]): string {
  const rows = features.map((each) => [each.name, each.level, each.minVersion, each.maxVersion]);
  return renderTable(["feature", "level", "min", "max"], rows);
}

/** Returns the features, sorted by name. */
function listFeatures({ versions }: ClientConnection): readonly FeatureLevel[] {
  return [...readFeatureLevels(versions)].sort((left, right) => (left.name < right.name ? -1 : 1));
}

/**
 * Prints the feature levels, and the level of Weir's own cluster format. The JSON lists the format apart from the features, so that a
 * script that upgrades every feature does not upgrade the format too. Upgrading the format would prevent a rollback to an earlier release.
 */
export async function describeFeatures({ client, output, print }: BrokerSession): Promise<void> {
  const { features, format } = await client.retrying(async () => {
    const connection = await client.any();
    const isAsked = connection.versions.apiKeys.some(({ apiKey }) => apiKey === describeClusterApi.key);
    return { features: listFeatures(connection), format: (isAsked ? await askBroker(connection, FORMAT_CALL, null) : undefined) ?? null };
  });
  await print(
    output === "json" ? renderJson({ features, format }) : renderFeatureLevels(format === null ? features : [...features, format]),
  );
}

/**
 * Upgrades or downgrades features with UpdateFeatures. Either all of them change, or none. `named` is a list of FEATURE=LEVEL, or "latest"
 * for the highest supported level of every feature.
 */
export async function changeFeatures(
  session: BrokerSession,
  named: readonly string[] | "latest",
  kind: keyof typeof UPGRADE_TYPES,
  isDryRun: boolean,
): Promise<void> {
  const { client, output, print } = session;
  const wanted = named === "latest" ? named : named.map(parseLevel);
  const { changed, note } = await client.retrying(async () => {
    const connection = await client.any();
    const known = listFeatures(connection);
    const levels = wanted === "latest" ? known.map(({ name, maxVersion }) => ({ name, level: maxVersion })) : wanted;
    const featureUpdates = levels.map(({ name, level }) =>
      newFeatureUpdateKey({ feature: name, maxVersionLevel: level, upgradeType: UPGRADE_TYPES[kind] }),
    );
    const request = newUpdateFeaturesRequest({ featureUpdates, validateOnly: isDryRun });
    const answer = await connection.request(updateFeaturesApi, request, { min: FIRST_WITH_UPGRADE_TYPE });
    expectSuccess(answer, "no feature level was changed");
    const features = levels.map(({ name, level }) => ({ name, from: known.find((each) => each.name === name)?.level ?? null, level }));
    // A broker of 0.7.0 in a cluster of an old format puts a note for the user into a successful response.
    return { changed: features, note: answer.errorMessage || undefined };
  });
  const lines = changed.map(({ name, from, level }) => {
    // `from`, the previous level, is null for Weir's cluster format. Previous levels come from ApiVersions, which does not list the cluster
    // format as a feature. A request for a lower format succeeds, and changes nothing.
    if (from === null) return isDryRun ? `${name} can go to ${level}\n` : `${name} is at ${level} or higher\n`;
    if (from === level) return `${name} is at ${level} already\n`;
    return isDryRun ? `${name} can go from ${from} to ${level}\n` : `${name} went from ${from} to ${level}\n`;
  });
  if (note !== undefined) lines.push(`${note}\n`);
  await print(output === "json" ? renderJson({ features: changed, dryRun: isDryRun, note }) : lines.join(""));
}

/** Parses a text such as "group.version=1". Throws a Trouble with exit code 2. */
export function parseLevel(text: string): { readonly name: string; readonly level: number } {
  const [, name = "", level = ""] = /^([^=\s]+)=(\d{1,5})$/.exec(text) ?? [];
  if (name !== "" && Number(level) < 2 ** 15) return { name, level: Number(level) };
  throw usage(
    `invalid feature level: "${text}"`,
    "write FEATURE=LEVEL, such as group.version=1; `weir features describe` lists the features",
  );
}
