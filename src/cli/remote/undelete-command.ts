/** `weir topic undelete`, `weir topic list --deleted` and `weir topic delete --purge --id`. */

import { renderBytes } from "../../base/text/render-bytes.ts";
import { renderTime } from "../../base/text/render-time.ts";
import { chooseNewest, findDeleted, listDeleted, purgeDeleted, undeleteTopic } from "../../client/admin/deleted-topics.ts";
import { findPurgeLoss } from "../../client/admin/table-loss.ts";
import { findCopyWarnings, refuseLostSchemas } from "../../client/registry/topic-subjects.ts";
import { type DeletedTopic, NEVER_EXPIRES_MS } from "../../protocol/topics/deleted-topics.ts";
import { renderJson, renderTable } from "../output.ts";
import { parseSettings } from "../setting-arguments.ts";
import type { BrokerSession } from "./broker-session.ts";
import { checkRowLosses, reportDeletions } from "./outcomes.ts";

export interface UndeleteFlags {
  readonly as?: string;
  readonly replace?: boolean;
  readonly withoutSchemas?: boolean;
  /** The id of the deleted topic. If it is absent, the newest deleted topic of that name is chosen. */
  readonly id?: string;
  /** The settings of the new topic, each as "KEY=VALUE". */
  readonly config: readonly string[];
}

const showEnd = ({ expiresAtMs, holdsTableRows }: DeletedTopic): string =>
  holdsTableRows ? "table drop" : expiresAtMs === NEVER_EXPIRES_MS ? "purge" : renderTime(expiresAtMs);

function toRow({ name, topicId, cause, partitions, sizeBytes, deletedAtMs, expiresAtMs }: DeletedTopic) {
  return { name, partitions, sizeBytes, cause, deletedAt: renderTime(deletedAtMs), keptUntil: renderTime(expiresAtMs), topicId };
}

export async function listDeletedTopics({ client, output, print, warn }: BrokerSession): Promise<void> {
  const { topics, obstacle } = await client.retrying(() => listDeleted(client));
  const rows = topics.map(toRow);
  const cells = topics.map((topic) =>
    Object.values({ ...toRow(topic), sizeBytes: renderBytes(topic.sizeBytes), keptUntil: showEnd(topic) }),
  );
  const titles = ["topic", "partitions", "size", "cause", "deleted at", "kept until", "id"];
  await print(output === "json" ? renderJson(rows) : renderTable(titles, cells));
  if (obstacle !== null) warn(obstacle);
}

export async function undelete({ client, output, print, warn }: BrokerSession, oldName: string, flags: UndeleteFlags): Promise<void> {
  const name = flags.as ?? oldName;
  const settings = parseSettings("--config", flags.config);
  const found = await client.retrying(() => findDeleted(client, { name: oldName, topicId: flags.id }));
  const source = chooseNewest(found);
  await refuseLostSchemas(client, { source: source.name, name }, flags.withoutSchemas);
  const { topicId, warning } = await client.retrying(() => undeleteTopic(client, source, { name, settings, replaces: flags.replace }));
  const { cause, partitions, deletedAt } = toRow(source);
  const lines = [
    `undeleted topic ${source.name}${name === source.name ? "" : ` as ${name}`}, as it was at ${deletedAt}`,
    cause === "retention"
      ? "it has the retention from before the change, and no record that was uploaded after that time"
      : "groups continue at the offsets that they had committed",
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
