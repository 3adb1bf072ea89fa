/**
 * The topics whose retention a restore of the cluster has paused (docs/decisions/0085-a-restore-pauses-retention.md). Their records and
 * committed offsets stay, however old they are, until `weir restore --apply-retention` removes the entries.
 *
 * An entry maps a topic id to the topic's own retention settings at the restore, as JSON. An operator who changes one of those has chosen that
 * limit for the restored records, so it applies. The other limit stays paused. An undeleted topic inherits its entry.
 */
import { tryParseJson } from "../../base/text/json.ts";
import { isInternalTopicName } from "../../config/topics/topic-names.ts";
import type { ConfigChange, TopicView } from "../cluster-metadata.ts";
import { OwnResourceType } from "../own-resources.ts";
import type { MetadataRecord } from "../records.ts";
import { type ConfigSource, MetadataMap, TEXT } from "./metadata-map.ts";

type Topic = Pick<TopicView, "topicId" | "name" | "configs">;
type Limits = Readonly<Record<"retentionMs" | "retentionBytes", number>>;

export const PAUSED_RETENTION = new MetadataMap<string, string>({
  type: OwnResourceType.PAUSED_RETENTION,
  resource: () => "",
  name: (topicId) => topicId,
  codec: TEXT,
});

const SETTINGS = ["retention.ms", "retention.bytes"];

const formatLimits = ({ configs }: Topic): string => JSON.stringify(SETTINGS.map((name) => configs.get(name)));

/** Returns the metadata records that pause the retention of these topics. */
export function pauseRetention(topics: Iterable<Topic>): MetadataRecord[] {
  const paused = [...topics].filter(({ name }) => !isInternalTopicName(name));
  return paused.map((topic) => PAUSED_RETENTION.record(topic.topicId, formatLimits(topic)));
}

/** Returns the metadata records that give the undeleted topic `topicId` the pause of the deleted one. */
export function inheritPause(image: ConfigSource, deletedId: string, topicId: string): MetadataRecord[] {
  const noted = PAUSED_RETENTION.get(image, deletedId);
  return noted === undefined ? [] : [PAUSED_RETENTION.record(topicId, noted)];
}

/** Returns the topic's `limits`, with -1 for each one that is paused. */
export function dropPausedLimits(image: ConfigSource, { topicId, configs }: Omit<Topic, "name">, limits: Limits): Limits {
  const noted = tryParseJson(PAUSED_RETENTION.get(image, topicId) ?? "null");
  if (!Array.isArray(noted)) return limits;
  const [ms, bytes] = SETTINGS.map((name, at) => noted[at] === (configs.get(name) ?? null));
  return { retentionMs: ms ? -1 : limits.retentionMs, retentionBytes: bytes ? -1 : limits.retentionBytes };
}

export function keepsRestoredOffsets(image: ConfigSource, topicId: string): boolean {
  return PAUSED_RETENTION.get(image, topicId) !== undefined;
}

/** Lists the ids of the topics with an entry. Some of those topics may be deleted. */
export function listPausedTopics(image: ConfigSource): string[] {
  return [...PAUSED_RETENTION.getTexts(image, "").keys()];
}

/** Returns the changes that end the pause for all topics. */
export function planEndOfPause(image: ConfigSource): ConfigChange[] {
  return PAUSED_RETENTION.planChanges(
    image,
    listPausedTopics(image).map((topicId) => [topicId, undefined]),
  );
}
