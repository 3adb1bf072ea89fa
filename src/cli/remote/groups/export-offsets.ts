/** `weir group describe --output csv`: the offsets of one group, as `weir group reset --from-file` and Kafka's tool read them. */
import { spellName } from "../../../base/text/name-doubt.ts";
import { comparePartitions, readGroup } from "../../../client/admin/groups/group-view.ts";
import { readStored } from "../../../client/admin/groups/offset-plan.ts";
import type { BrokerSession } from "../broker-session.ts";
import { renderOffsetsFile } from "./offsets-file.ts";

/**
 * Prints a group's committed offsets as CSV. If some cannot be read, it fails and prints none, because a partial export would be mistaken
 * for a complete one.
 */
export async function exportOffsets({ client, print, warn }: BrokerSession, groupId: string): Promise<void> {
  const stored = await client.retrying(async () => readStored(client, await readGroup(client, groupId)));
  const rows = [...stored.values()].flatMap(({ topic, partition, offset }) => (offset === null ? [] : { topic, partition, offset }));
  if (rows.length === 0) warn(`group ${spellName(groupId)} has no offsets in a topic that you may describe`);
  await print(renderOffsetsFile(rows.sort(comparePartitions)));
}
