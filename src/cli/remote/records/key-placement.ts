/** A tombstone deletes its key only in its own partition. Other clients, and added partitions, put keys elsewhere than `weir produce` does. */
import { ignoreTrouble } from "../../../base/trouble.ts";
import { Consumer, EARLIEST, readOffsets } from "../../../client/consumer.ts";
import { KafkaClient } from "../../../client/kafka-client.ts";
import { partitionOfKey } from "../../../client/partitioner.ts";
import { loadAddon } from "../../../native/load-addon.ts";
import type { BrokerSession } from "../broker-session.ts";
import { findTopic, POLL_MS } from "./consume-command.ts";

const SAMPLED_PARTITIONS = 16;
const SAMPLE_BYTES = 16 * 1024;

/** It looks at the oldest records. It says nothing if this user may not read them. */
export async function warnOfOtherPlacement(session: BrokerSession, name: string): Promise<void> {
  const client = new KafkaClient({ ...session.client.options, retries: 0 });
  const hasStray = async (): Promise<boolean> => {
    const topic = await findTopic(client, name);
    const starts = new Map([...(await readOffsets(client, topic, EARLIEST))].slice(0, SAMPLED_PARTITIONS));
    const records = await new Consumer(client, topic, starts, loadAddon()).poll(POLL_MS, SAMPLE_BYTES);
    return records.some(({ key, partition }) => key !== null && partitionOfKey(key, topic.partitions.length) !== partition);
  };
  const isPlacedOtherwise = await hasStray()
    .catch(ignoreTrouble)
    .finally(() => client.close());
  if (!isPlacedOtherwise) return;
  session.warn(
    `topic ${name} has keys in other partitions than this command chooses, so a tombstone may miss its key; ` +
      `find it with \`weir consume ${name} --to end --key KEY --format json\`, and add --partition`,
  );
}
