/**
 * The feature levels of Apache Kafka 4.4 (KIP-584) that this broker supports. A level is listed only if Weir implements what it enables.
 *
 * A new cluster finalizes the highest level of each feature. In an existing cluster, an operator raises levels with UpdateFeatures. A
 * feature that the metadata log does not mention is at level 0. A downgrade to level 0 is stored as an explicit 0.
 *
 * `metadata.version` has no effect on Weir's own formats. It exists because tools and clients look at it.
 */

export interface SupportedFeature {
  readonly name: string;
  readonly min: number;
  readonly max: number;
}

export const SHARE_VERSION = "share.version";
export const STREAMS_VERSION = "streams.version";
/** The level of `share.version` that adds dead-letter queues to share groups. */
export const DEAD_LETTERS_LEVEL = 2;

export const SUPPORTED_FEATURES: readonly SupportedFeature[] = [
  { name: "metadata.version", min: 7, max: 33 },
  { name: "transaction.version", min: 0, max: 2 },
  { name: "group.version", min: 0, max: 1 },
  { name: SHARE_VERSION, min: 0, max: DEAD_LETTERS_LEVEL },
  { name: STREAMS_VERSION, min: 0, max: 1 },
];

export interface FeatureSource {
  getFinalizedFeatures(): ReadonlyMap<string, number>;
}

/** Returns the level of `share.version`. At level 0, share groups are disabled. */
export function getShareLevel(image: FeatureSource): number {
  return image.getFinalizedFeatures().get(SHARE_VERSION) ?? 0;
}

/** Returns the level of `streams.version`. At level 0, streams groups are disabled. */
export function getStreamsLevel(image: FeatureSource): number {
  return image.getFinalizedFeatures().get(STREAMS_VERSION) ?? 0;
}

/** The name of the feature `kraft.version`. It gets special treatment, because Kafka never allows a downgrade of it. */
export const KRAFT_VERSION = "kraft.version";

/**
 * Weir does not implement these features of Kafka, and does not advertise them to clients. It still stores their levels, because tools
 * raise all features of a release at once (`kafka-features.sh upgrade --release-version`).
 */
export const RECORDED_FEATURES: readonly SupportedFeature[] = [
  { name: KRAFT_VERSION, min: 0, max: 1 },
  { name: "eligible.leader.replicas.version", min: 0, max: 1 },
];

export const METADATA_VERSION = "metadata.version";

/**
 * The levels of `metadata.version` that changed Kafka's metadata records, as of Kafka 4.4. Kafka rejects a downgrade that would undo one of
 * them. For example, it allows a downgrade from 22 to 17, but not to 16.
 */
const METADATA_CHANGES: readonly number[] = [7, 8, 11, 13, 14, 15, 17, 23, 30, 32, 33];

/** Returns whether a downgrade of `metadata.version` from `from` to `to` could lose metadata in Kafka. */
export function isMetadataLost(from: number, to: number): boolean {
  return METADATA_CHANGES.some((level) => level > to && level <= from);
}
