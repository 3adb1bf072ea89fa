/**
 * `weir link verify` compares the topics that a cluster link has copied with those of the source cluster. The logic is in
 * `client/links/verify-link.ts`.
 */

import { renderBytes } from "../../../base/text/render-bytes.ts";
import { escapeControls, nonRetryable } from "../../../base/trouble.ts";
import { type Verification, type VerifyProgress, verifyLink } from "../../../client/links/verify-link.ts";
import { counted, renderTable } from "../../output.ts";
import type { BrokerSession } from "../broker-session.ts";
import { parseTime } from "../records/positions.ts";
import { describeSubject, renderFindings, renderLinkJson, renderNext, renderShare } from "./link-words.ts";
import { type SourceRequest, showProgress, withClusters } from "./open-clusters.ts";

export interface VerifyArguments extends SourceRequest {
  readonly topics: readonly string[];
  readonly since: string | undefined;
}

export async function verify(session: BrokerSession, args: VerifyArguments): Promise<number> {
  const sinceMs = args.since === undefined ? undefined : parseTime("--since", args.since, session.client.options.clock.wallMs());
  const result = await withClusters(session, args, (clusters) =>
    verifyLink(clusters, { topics: args.topics, sinceMs, onProgress: showProgress(clusters, renderProgress) }),
  );
  return reportVerification(session, result);
}

/** Prints the result of the verification. Unless it has passed, rejects with a Trouble that names the first finding. */
export async function reportVerification(session: BrokerSession, result: Verification): Promise<number> {
  await session.print(session.output === "json" ? renderLinkJson(result) : renderVerification(result));
  if (result.passed) return 0;
  const [first = result.unread[0]!] = result.differences;
  const isDifferent = result.differences.length > 0;
  const summary = isDifferent ? `${counted(result.differences.length, "difference")}, the first` : "not everything could be compared";
  throw nonRetryable(
    isDifferent ? "link-differs" : "link-unverified",
    escapeControls(`${`${summary} ${describeSubject(first)}`.trim()}: ${first.message}`),
    isDifferent ? `\`weir link status ${result.link}\` shows whether the link is following` : "fix that, and repeat the command",
  );
}

function renderProgress({ partitions, donePartitions, offsets, doneOffsets, bytes }: VerifyProgress): string {
  const share = renderShare(offsets === 0 ? 1 : doneOffsets / offsets);
  return `${share} compared, ${donePartitions} of ${counted(partitions, "partition")}, ${renderBytes(bytes)}`;
}

function renderVerification({ link, passed, partitions, groupCount, aclCount, differences, unread, notes }: Verification): string {
  const [differing, unknown] = [differences, unread].map((list) => new Set(list.map(({ topic }) => topic)));
  const rows = [...Map.groupBy(partitions, ({ topic }) => topic)].map(([topic, ofTopic]) => [
    topic,
    ofTopic.length,
    ofTopic.reduce((sum, { start, end, records = end - start }) => sum + records, 0),
    renderBytes(ofTopic.reduce((sum, { bytes }) => sum + bytes, 0)),
    differing!.has(topic) ? "differs" : unknown!.has(topic) ? "not read" : "equal",
  ]);
  const counts = [
    counted(partitions.length, "partition"),
    counted(groupCount, "group"),
    ...(aclCount === null ? [] : [counted(aclCount, "ACL")]),
  ];
  return [
    renderTable(["topic", "partitions", "offsets", "size", "result"], rows),
    renderFindings("note", notes),
    renderFindings("not read", unread),
    renderFindings("difference", differences),
    passed
      ? `no difference in ${counts.join(", ")}\n${renderNext(`move the applications; weir link status ${link} shows who still uses the source`)}`
      : "",
  ].join("");
}
