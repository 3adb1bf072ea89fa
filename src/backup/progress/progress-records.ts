/** Recognizes the records with which applications note how much of their input is done, such as committed offsets. Pure. */
import { tryParseJson } from "../../base/text/json.ts";
import { parseTopicValue } from "../../config/topic-settings.ts";
import { GROUPS_TOPIC, SHARE_STATE_TOPIC } from "../../config/topics/topic-names.ts";
import { replayRecords } from "../../coordinator/replay-records.ts";
import type { TopicState } from "../../metadata/entities.ts";
import { readStoredBatch } from "../../partition/batch/batch-layout.ts";
import type { Decompress } from "../../partition/batch/batch-validation.ts";
import { viewOf } from "../../protocol/big-endian.ts";

const OPENING_BRACKET = 0x5b;

/** Whether the topic has the offsets of groups, or the state of share groups. */
export function isGroupLog({ name }: Pick<TopicState, "name">): boolean {
  return name === GROUPS_TOPIC || name === SHARE_STATE_TOPIC;
}

/** Kafka Streams writes a changelog before it commits offsets, so it is output. It also says which input was seen, so it is progress. */
export function isChangelog({ name }: Pick<TopicState, "name">): boolean {
  return name.endsWith("-changelog");
}

/** Kafka Streams deletes the records that it has processed. So the log start is progress too. */
export function isPurged({ name, partitions }: TopicState): boolean {
  return name.endsWith("-repartition") && partitions.some(({ logStartOffset }) => logStartOffset > 0);
}

/** Kafka Connect refuses a topic for its offsets that is not compacted. */
export function isCompacted({ configs }: Pick<TopicState, "configs">): boolean {
  return parseTopicValue("cleanup.policy", configs.get("cleanup.policy"))?.includes("compact") === true;
}

/** The topic of Connect's source offsets may have any name. Each of its keys is `["CONNECTOR",{SOURCE PARTITION}]`. */
export function hasConnectOffsets(bytes: Uint8Array, decompress: Decompress): boolean {
  let isEach: boolean | undefined;
  replayRecords(bytes, readStoredBatch(viewOf(bytes), 0), {
    fromOffset: 0,
    decompress,
    replay: ({ key }) => {
      isEach = isEach !== false && isConnectKey(key);
    },
    setAside: () => {
      isEach = false;
    },
  });
  return isEach === true;
}

function isConnectKey(key: Uint8Array | null): boolean {
  const parsed = key?.[0] === OPENING_BRACKET ? tryParseJson(new TextDecoder().decode(key)) : undefined;
  if (!Array.isArray(parsed) || parsed.length !== 2) return false;
  return typeof parsed[0] === "string" && typeof parsed[1] === "object" && !Array.isArray(parsed[1]);
}
