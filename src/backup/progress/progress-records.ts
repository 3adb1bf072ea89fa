/**
 * Recognizes the records in which applications note how much of their input they have processed, such as committed offsets. The functions
 * do no I/O.
 */
import { tryParseJson } from "../../base/text/json.ts";
import { parseTopicValue } from "../../config/topic-settings.ts";
import { GROUPS_TOPIC, SHARE_STATE_TOPIC } from "../../config/topics/topic-names.ts";
import { replayRecords } from "../../coordinator/replay-records.ts";
import type { TopicState } from "../../metadata/entities.ts";
import { readStoredBatch } from "../../partition/batch/batch-layout.ts";
import type { Decompress } from "../../partition/batch/batch-validation.ts";
import { viewOf } from "../../protocol/big-endian.ts";

const OPENING_BRACKET = 0x5b;

/** Whether the topic stores the committed offsets of consumer groups, or the state of share groups. */
export function isGroupLog({ name }: Pick<TopicState, "name">): boolean {
  return name === GROUPS_TOPIC || name === SHARE_STATE_TOPIC;
}

/**
 * Whether the topic is a changelog of Kafka Streams. A backup treats it as an application's output, because Streams writes it before it
 * commits offsets. It also treats it as a record of progress, because the changelog shows which input was processed.
 */
export function isChangelog({ name }: Pick<TopicState, "name">): boolean {
  return name.endsWith("-changelog");
}

/**
 * Whether the topic is a repartition topic from which Kafka Streams has deleted processed records. Its log start offset then records the
 * application's progress.
 */
export function isPurged({ name, partitions }: TopicState): boolean {
  return name.endsWith("-repartition") && partitions.some(({ logStartOffset }) => logStartOffset > 0);
}

/** Whether the topic is compacted. Only such a topic can hold Kafka Connect's source offsets, because Connect refuses any other. */
export function isCompacted({ configs }: Pick<TopicState, "configs">): boolean {
  return parseTopicValue("cleanup.policy", configs.get("cleanup.policy"))?.includes("compact") === true;
}

/**
 * Returns whether all records of the batch look like Kafka Connect's source offsets, whose keys are `["CONNECTOR",{SOURCE PARTITION}]`. It
 * goes by the keys, because Connect's offsets topic may have any name.
 */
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
