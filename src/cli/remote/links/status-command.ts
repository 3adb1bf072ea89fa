/** `weir link status`. With --wait it polls until every topic of the link has the state "following". */

import { renderBytes } from "../../../base/text/render-bytes.ts";
import { escapeControls, nonRetryable } from "../../../base/trouble.ts";
import type { KafkaClient } from "../../../client/kafka-client.ts";
import { askLinks } from "../../../client/links/ask-links.ts";
import { isSwitched } from "../../../client/links/link-clusters.ts";
import type { CopyProgress, LinkedTopicStatus, LinkStatus } from "../../../protocol/links/link-reports.ts";
import { type Cell, counted, renderFields, renderTable } from "../../output.ts";
import { drawStatusLine, hasStatusLine } from "../../status-line.ts";
import { writeLine } from "../../terminal.ts";
import type { BrokerSession } from "../broker-session.ts";
import { renderLinkJson, renderNext, renderProblem, renderSeconds, renderShare, reportFailure } from "./link-words.ts";

const POLL_MS = 500;
/** The minimum interval between two progress lines. */
const PROGRESS_MS = 5000;

const isStuck = ({ state }: LinkedTopicStatus): boolean => state === "stopped" || state === "conflict";
const hasArrived = (topic: LinkedTopicStatus): boolean => topic.state === "following" || isSwitched(topic);

function isFollowing({ topics, problems }: LinkStatus): boolean {
  return topics.length > 0 && topics.every(hasArrived) && (problems.length === 0 || topics.every(isSwitched));
}

async function readLinks(client: KafkaClient, name: string | null): Promise<readonly LinkStatus[]> {
  return (await client.retrying(() => askLinks(client, { verb: "status", name }))).links;
}

export async function showStatus(session: BrokerSession, name: string | null): Promise<number> {
  await printLinks(session, await readLinks(session.client, name));
  return 0;
}

export async function awaitFollowing(session: BrokerSession, name: string | null, timeoutMs = Number.POSITIVE_INFINITY): Promise<number> {
  const { clock } = session.client.options;
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  let shown = { text: "", atMs: Number.NEGATIVE_INFINITY };
  for (;;) {
    const links = await readLinks(session.client, name);
    if (links.length === 0) {
      const remedy = "`weir link create` creates one";
      throw nonRetryable("link-unknown", "there is no link to wait for", remedy);
    }
    const stuck = links.flatMap(({ topics }) => topics.filter(isStuck));
    const nowMs = clock.monotonicMs();
    if (stuck.length > 0 || links.every(isFollowing) || nowMs >= deadlineMs) {
      await printLinks(session, links);
      for (const { topic, state, problem } of stuck) reportFailure(problem ?? { code: state, message: `its state is ${state}` }, topic);
      if (stuck.length > 0) return 1;
      if (links.every(isFollowing)) return 0;
      const message = `not every topic is following after ${renderSeconds(timeoutMs / 1000)}`;
      throw nonRetryable("wait-timed-out", message, "the link goes on; repeat the command");
    }
    const text = links.map(renderWait).join("");
    if (hasStatusLine()) drawStatusLine(text);
    else if (text !== shown.text && nowMs - shown.atMs >= PROGRESS_MS) {
      writeLine(2, text);
      shown = { text, atMs: nowMs };
    }
    await clock.sleep(Math.min(POLL_MS, deadlineMs - nowMs));
  }
}

function renderWait(link: LinkStatus): string {
  const { name, topics, problems } = link;
  const arrived = `${topics.filter(hasArrived).length} of ${counted(topics.length, "topic")} following`;
  const parts = topics.length === 0 ? ["no topic is linked yet"] : [arrived, ...describeProgress(link)];
  return `${escapeControls(name)}: ${parts.join(", ")}\n${problems.map((problem) => renderProblem("problem", problem)).join("")}`;
}

function describeProgress({ copiedShare, bytesLeft, bytesPerSecond, secondsLeft }: CopyProgress): readonly string[] {
  return [
    ...(copiedShare === null ? [] : [`${renderShare(copiedShare)} copied`]),
    ...(bytesLeft ? [`${renderBytes(Math.round(bytesLeft))} left`] : []),
    ...(bytesPerSecond > 0 ? [`${renderBytes(Math.round(bytesPerSecond))}/s`] : []),
    ...(secondsLeft ? [`about ${renderSeconds(secondsLeft)} to go`] : []),
  ];
}

async function printLinks({ output, print }: BrokerSession, links: readonly LinkStatus[]): Promise<void> {
  if (output === "json") await print(renderLinkJson({ links }));
  else if (links.length > 0) await print(links.map(renderLink).join("\n"));
  else await print(`there is no link\n${renderNext("weir link create NAME --from HOST:PORT --dry-run")}`);
}

const secondsCell = (seconds: number | null): Cell => (seconds === null ? null : renderSeconds(seconds));

function renderLink(link: LinkStatus): string {
  const { name, topics, groups, topicPatterns, excludePatterns } = link;
  const chosen = topicPatterns.length === 0 ? "all" : topicPatterns.join(" ");
  const fields = renderFields([
    ["link", name],
    ["source", `${link.from ?? `${name}.properties`}, cluster ${link.sourceClusterId}`],
    ...(link.tenant === undefined ? [] : [["tenant", link.tenant] as const]),
    ["topics", excludePatterns.length === 0 ? chosen : `${chosen}, except ${excludePatterns.join(" ")}`],
    ["writes", link.forwards ? "forwarded" : "refused"],
    ["ACLs", link.acls],
    ["progress", describeProgress(link).join(", ")],
    ["lag", secondsCell(link.lagSeconds)],
  ]);
  const topicTable = renderTable(
    ["topic", "partitions", "state", "copied", "records left", "lag", "time left", "written at source"],
    topics.map((each) => [
      each.topic,
      each.partitions,
      each.state,
      each.copiedShare === null ? null : renderShare(each.copiedShare),
      each.lagRecords,
      secondsCell(each.lagSeconds),
      secondsCell(each.secondsLeft || null),
      each.directWriteAgeSeconds === null ? null : `${renderSeconds(each.directWriteAgeSeconds)} ago`,
    ]),
  );
  const listStillCopied = ({ state, copiedTopics = [] }: LinkStatus["groups"][number]) => (state === "moved" ? copiedTopics.join(" ") : "");
  const hasMixed = groups.some((each) => listStillCopied(each) !== "");
  const groupTable = renderTable(
    ["group", "state", "members at source", "topics", ...(hasMixed ? ["not moved in"] : [])],
    groups.map((each) => [
      each.group,
      each.state,
      each.membersAtSource,
      each.topics.join(" "),
      ...(hasMixed ? [listStillCopied(each)] : []),
    ]),
  );
  return [fields, topicTable, ...(groups.length === 0 ? [] : [groupTable]), renderNotes(link) + renderNext(findNextStep(link))].join("\n");
}

function renderNotes({ problems, warnings, topics }: LinkStatus): string {
  const skips = topics
    .filter(({ skippedOffsets }) => skippedOffsets > 0)
    .map(({ topic, skippedOffsets }) => ({
      code: "offsets-skipped",
      message: `the source has deleted ${counted(skippedOffsets, "offset")} of topic ${topic} before the copy reached them`,
    }));
  return [
    ...problems.map((problem) => renderProblem("problem", problem)),
    ...topics.flatMap(({ topic, problem }) => (problem === null ? [] : [renderProblem(`topic ${topic}`, problem)])),
    ...[...warnings, ...skips].map((warning) => renderProblem("warning", warning)),
  ].join("");
}

function findNextStep(link: LinkStatus): string {
  const { name, topics, problems } = link;
  if (topics.length > 0 && topics.every(isSwitched)) return `when no client uses the source any more, weir link delete ${name}`;
  if (problems.length > 0 || topics.some(isStuck)) return "fix the problems above";
  if (!isFollowing(link)) return `weir link status ${name} --wait`;
  return `weir link verify ${name}; to switch, move the applications and run weir link promote ${name} --all`;
}
