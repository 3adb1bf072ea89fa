/** `weir topic undelete`, `weir topic list --deleted` and `weir topic delete --purge --id`. */

import { renderBytes } from "../../base/text/render-bytes.ts";
import { findDeleted, listDeleted, purgeDeleted, undeleteTopic } from "../../client/admin/deleted-topics.ts";
import { findPurgeLoss } from "../../client/admin/table-loss.ts";
import { findCopyWarnings } from "../../client/registry/topic-subjects.ts";
import type { DeletedTopic } from "../../protocol/topics/deleted-topics.ts";
import { renderJson, renderTable } from "../output.ts";
import type { BrokerSession } from "./broker-session.ts";
import { checkRowLosses, reportDeletions } from "./outcomes.ts";
import { parseTopicConfig } from "./topic-command.ts";

export interface UndeleteFlags {
  readonly as?: string;
  /** The id of the deleted topic. If it is absent, the newest deleted topic of that name is chosen. */
  readonly id?: string;
  /** The settings of the new topic, each as "KEY=VALUE". */
  readonly config: readonly string[];
}

const showTime = (timeMs: number): string => new Date(timeMs).toISOString().replace(/\.\d+Z$/, "Z");

function toRow({ name, topicId, cause, partitions, sizeBytes, deletedAtMs, expiresAtMs }: DeletedTopic) {
  return { name, partitions, sizeBytes, cause, deletedAt: showTime(deletedAtMs), keptUntil: showTime(expiresAtMs), topicId };
}

export async function listDeletedTopics({ client, output, print, warn }: BrokerSession): Promise<void> {
  const { topics, obstacle } = await client.retrying(() => listDeleted(client));
  const rows = topics.map(toRow);
  const cells = rows.map((row) => Object.values({ ...row, sizeBytes: renderBytes(row.sizeBytes) }));
  const titles = ["topic", "partitions", "size", "cause", "deleted at", "kept until", "id"];
  await print(output === "json" ? renderJson(rows) : renderTable(titles, cells));
  if (obstacle !== null) warn(obstacle);
}

export async function undelete({ client, output, print, warn }: BrokerSession, oldName: string, flags: UndeleteFlags): Promise<void> {
  const name = flags.as ?? oldName;
  const settings = flags.config.map(parseTopicConfig);
  const found = await client.retrying(() => findDeleted(client, { name: oldName, topicId: flags.id }));
  const source = found[0]!;
  const { topicId, warning } = await client.retrying(() => undeleteTopic(client, source, { name, settings }));
  const { cause, partitions, deletedAt } = toRow(source);
  const lines = [
    `undeleted topic ${source.name}${name === source.name ? "" : ` as ${name}`}, as it was at ${deletedAt}`,
    cause === "retention"
      ? "it has the retention from before the change, and no record that was uploaded after that time"
      : "records that were not uploaded at the deletion are lost",
    "it has a new topic id, and the offsets of groups are not restored",
    ...(found.length > 1 ? [`this was the newest of ${found.length}; \`weir topic list --deleted\` shows the others for --id`] : []),
  ];
  const fields = { topic: name, topicId, partitions, source: source.name, sourceId: source.topicId, cause, deletedAt };
  await print(output === "json" ? renderJson(fields) : `${lines.join("\n")}\n`);
  if (warning !== undefined) warn(warning);
  for (const text of await findCopyWarnings(client, { source: source.name, name })) warn(text);
}

export async function purgeOne(session: BrokerSession, name: string, topicId: string, isLossAccepted = false): Promise<number> {
  const { client } = session;
  const [found] = await client.retrying(() => findDeleted(client, { name, topicId }));
  checkRowLosses(session, [findPurgeLoss(found!)], isLossAccepted);
  await client.retrying(() => purgeDeleted(client, found!));
  return reportDeletions(session, "topic", [name], new Map(), "purged");
}
