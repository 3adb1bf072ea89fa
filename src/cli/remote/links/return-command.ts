/**
 * `weir link return` writes records or group offsets back to a link's source cluster, to undo a migration. The logic is in
 * `client/links/return-link.ts`.
 */
import { type Return, returnGroup, returnTopics } from "../../../client/links/return-link.ts";
import { counted, renderTable } from "../../output.ts";
import type { BrokerSession } from "../broker-session.ts";
import { renderFindings, renderLinkJson, renderNext } from "./link-words.ts";
import { type SourceRequest, showProgress, withClusters } from "./open-clusters.ts";

/** What to write back to the source cluster: the offsets of one group, or the topics that match the patterns in `topics`. */
export type ReturnArguments = SourceRequest & ({ readonly group: string } | { readonly topics: readonly string[] });

export async function returnToSource(session: BrokerSession, args: ReturnArguments): Promise<void> {
  const result = await withClusters(session, args, (clusters) => {
    if ("group" in args) return returnGroup(clusters, args.group);
    return returnTopics(
      clusters,
      args.topics,
      showProgress(clusters, (records) => `${counted(records, "record")} returned`),
    );
  });
  await session.print(session.output === "json" ? renderLinkJson(result) : renderReturn(result));
}

function renderReturn({ partitions, offsets, notes }: Return): string {
  const partitionTable = renderTable(
    ["topic", "partition", "records written", "end here", "end at source", "offsets"],
    partitions.map((each) => [
      each.topic,
      each.partition,
      each.records,
      each.end,
      each.sourceEnd,
      each.hasEqualOffsets ? "equal" : "changed",
    ]),
  );
  const offsetTable = renderTable(
    ["group", "topic", "partition", "offset here", "offset at source"],
    offsets.map(({ group, topic, partition, offset, sourceOffset }) => [group, topic, partition, offset, sourceOffset]),
  );
  const changed = partitions.filter(({ hasEqualOffsets }) => !hasEqualOffsets).length;
  const message =
    `offsets have changed in ${counted(changed, "partition")}, because transactions or deleted records left holes. ` +
    "Those of groups are translated, but those that applications store elsewhere are wrong at the source";
  return [
    [...(partitions.length > 0 ? [partitionTable] : []), ...(offsets.length > 0 ? [offsetTable] : [])].join("\n"),
    renderFindings("note", [...notes, ...(changed > 0 ? [{ code: "offsets-changed", message }] : [])]),
    renderNext("start the clients with the address of the source"),
  ].join("");
}
