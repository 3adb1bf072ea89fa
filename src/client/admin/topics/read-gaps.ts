/**
 * Asks a topic's leaders for its gaps: large ranges of offsets that were skipped and never had records (`base/collections/offset-gaps.ts`).
 * A count of records that is computed from offsets must subtract them.
 */
import { GAP_STEP, type Gap } from "../../../base/collections/offset-gaps.ts";
import { ignoreTrouble } from "../../../base/trouble.ts";
import { GAPS_CALL } from "../../../protocol/topics/gaps-call.ts";
import type { KafkaClient } from "../../kafka-client.ts";
import { askBroker } from "../../own-calls.ts";

/** Maps each partition number to the gaps in its offsets. */
export type TopicGaps = ReadonlyMap<number, readonly Gap[]>;

interface LedTopic {
  readonly topicId: string | null | undefined;
  readonly partitions: readonly { readonly partition: number; readonly leaderId: number }[];
}

/**
 * Reads the gaps (skipped ranges of offsets) of a topic's partitions. It asks only about partitions whose end offset is high enough to have
 * a gap, so most topics need no request. A server that does not support the request, such as Apache Kafka, counts as having no gaps.
 */
export async function readGaps(
  client: Pick<KafkaClient, "broker">,
  { topicId, partitions }: LedTopic,
  getEnd: (partition: number) => bigint | number | undefined,
): Promise<TopicGaps> {
  if (!topicId) return new Map();
  const long = partitions.filter(({ partition, leaderId }) => leaderId >= 0 && (getEnd(partition) ?? 0) >= GAP_STEP);
  const ask = async ([leaderId, led]: [number, typeof long]) =>
    askBroker(await client.broker(leaderId), GAPS_CALL, { topicId, partitions: led.map(({ partition }) => partition) });
  const reports = await Promise.all([...Map.groupBy(long, ({ leaderId }) => leaderId)].map((each) => ask(each).catch(ignoreTrouble)));
  return new Map(reports.flatMap((report) => report?.partitions ?? []));
}
