/** Creates, updates and deletes cluster links. Each function rejects with a Trouble that gives the reason. */

import type { Random } from "../../base/random.ts";
import { ignoreTrouble, nonRetryable } from "../../base/trouble.ts";
import type { ImageView } from "../../metadata/cluster-metadata.ts";
import type { LinkSettings } from "../../metadata/links/link-edits.ts";
import { LINKS, type Link } from "../../metadata/links/link-maps.ts";
import { toLinkPrefix } from "../../metadata/links/link-scope.ts";
import { TABLE_BINDINGS } from "../../metadata/maps/table-bindings.ts";
import { TENANTS } from "../../metadata/maps/tenants.ts";
import { isCopy } from "../../metadata/topics/copied-topics.ts";
import type { LinkAnswer, LinkDefinition, TopicResult } from "../../protocol/links/link-call.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import { isChosen } from "../../protocol/links/topic-patterns.ts";
import { POLL_WAIT_MS } from "../controller/controlled-link.ts";
import { EDIT_DEADLINE_MS } from "../link-ports.ts";
import { lossNotAccepted } from "../link-problems.ts";
import type { PlannedLink } from "../link-services.ts";
import { listEscaped } from "../permissions/source-permissions.ts";
import { type AdminParts, edit, listTopics, type NamedTopic, REPORT_DEADLINE_MS, readOnBriefly, reportCopies } from "./admin-parts.ts";
import { findCopyProblem } from "./link-status.ts";

const DEFAULTS = { from: null, topics: [], excludes: [], forwards: false, acls: "follow" } as const;
const DELETED_TOGETHER = 500;
/**
 * How many times `weir link delete --delete-topics` deletes the link's topics before it gives up. Once may not be enough, because the link
 * controller may be adding newly found source topics at the same time.
 */
const DELETE_ROUNDS = 5;

const FOLLOWING_ENDED: LinkProblem = {
  code: "link-acls-not-followed",
  message: "only the ACLs of copies are followed while a topic of the link is promoted or failed over",
  remedy: "repeat --acls follow after `weir link resync` has made those topics copies again",
};

/**
 * Picks a random number between 2^44 and 2^52. Once this cluster has a link, it assigns producer ids from that number upwards. So its ids
 * do not collide with those in the batches that are copied from another cluster.
 */
export function drawProducerIdFloor(random: Random): number {
  return 2 ** 44 + random.nextInt(2 ** 28 - 2 ** 20) * 2 ** 24;
}

function isSame(left: PlannedLink, right: PlannedLink): boolean {
  const describe = ({ from, topics, excludes, forwards, acls, tenant }: PlannedLink) =>
    JSON.stringify([from, topics.toSorted(), excludes.toSorted(), forwards, acls, tenant]);
  return describe(left) === describe(right);
}

function toSettings({ from, tenant: _, ...others }: LinkDefinition): Partial<LinkSettings> {
  return from === undefined ? others : { ...others, from: from || null };
}

function linkExists(name: string) {
  return nonRetryable("link-exists", `the link ${name} exists already, with other options`, `\`weir link update ${name}\` changes it`);
}

function expectTenant(image: ImageView, name: string): void {
  const tenant = TENANTS.get(image, name);
  if (tenant === undefined || tenant.isDeleted === true)
    throw nonRetryable("tenant-unknown", `there is no tenant ${name}`, `create it with \`weir tenant create ${name}\``);
}

export async function createLink(parts: AdminParts, name: string, definition: LinkDefinition, isDryRun: boolean): Promise<LinkAnswer> {
  const { metadata, editor, clock, random, logger } = parts;
  const { tenant } = definition;
  if (tenant !== undefined) expectTenant(metadata.image, tenant);
  const wanted = { ...DEFAULTS, ...toSettings(definition), name, ...(tenant !== undefined && { tenant }) };
  const existing = LINKS.get(metadata.image, name);
  if (existing !== undefined && !isSame(existing, wanted)) throw linkExists(name);
  const plan = await parts.ports.plan(existing ?? wanted, isDryRun);
  if (isDryRun || plan.obstacles.length > 0) return { kind: "plan", plan, isApplied: false };
  if (existing === undefined) {
    const { sourceClusterId } = plan;
    const link = {
      ...wanted,
      sourceClusterId,
      createdAtMs: clock.wallMs(),
      bucket: await parts.ports.readBucket(),
      hasCopiedRights: false,
      hasSwitched: false,
    };
    const refused = await editor.editLinks({ op: "create", link, producerIdFloor: drawProducerIdFloor(random) }, EDIT_DEADLINE_MS);
    if (refused === undefined) logger.info("link.created", "a cluster link was created", { link: name, sourceClusterId });
    else if (refused.code !== "link-exists") throw nonRetryable(refused.code, refused.message);
    else if (!isSame(LINKS.get(metadata.image, name) ?? wanted, wanted)) throw linkExists(name);
  }
  await pollNow(parts, name);
  return { kind: "plan", plan, isApplied: true };
}

export async function updateLink(parts: AdminParts, link: Link, definition: LinkDefinition, isDryRun: boolean): Promise<LinkAnswer> {
  const { name } = link;
  if ((definition.tenant ?? link.tenant) !== link.tenant)
    throw nonRetryable("link-tenant-fixed", "the tenant of a link cannot be changed", "delete the link, and create another one");
  const wanted = { ...link, ...toSettings(definition) };
  // Validate the new source address by opening and closing a client for it. This throws if the link has a settings file in `link.dir`,
  // because that file's credentials may only be sent to the address in the file.
  if (definition.from) parts.ports.sources.open({ name, from: definition.from }).close();
  const planned = await parts.ports.plan(wanted, isDryRun);
  const topics = listTopics(parts.metadata.image, link);
  const kept = topics
    .filter((topic) => isCopy(topic.entry) && !isChosen(wanted, topic.name))
    .map(({ name: topic }): LinkProblem => {
      const remedy = `if it is not needed, delete it with \`weir topic delete ${topic}\``;
      return {
        code: "link-topic-stays",
        message: `${topic} no longer matches the link's patterns, but it is linked already and stays a copy`,
        remedy,
        topic,
      };
    });
  const isRenewed = definition.acls === "follow" && topics.every(({ entry }) => isCopy(entry));
  const ended = definition.acls === "follow" && !isRenewed ? [FOLLOWING_ENDED] : [];
  const plan = { ...planned, warnings: [...planned.warnings, ...kept, ...ended] };
  if (isDryRun || plan.obstacles.length > 0) return { kind: "plan", plan, isApplied: false };
  // If the link has copied no ACLs so far (`--acls none`) and now should, it must copy the source's permissions again.
  const again = wanted.acls !== "none" && link.acls === "none" ? { hasCopiedRights: false } : {};
  const renewed = isRenewed ? { hasSwitched: false } : {};
  const copiedAgain = (definition.topics ?? []).map((topic) => toLinkPrefix(link) + topic);
  await edit(parts, { op: "update", name, set: { ...toSettings(definition), ...again, ...renewed }, copiedAgain });
  parts.logger.info("link.updated", "a cluster link was changed", { link: name, keys: Object.keys(definition).join(",") });
  await pollNow(parts, name);
  return { kind: "plan", plan, isApplied: true };
}

/** Lets a link run in this cluster's present bucket, after the cluster has moved there. */
export async function resumeLink(parts: AdminParts, { name }: Link): Promise<void> {
  await edit(parts, { op: "update", name, set: { bucket: await parts.ports.readBucket() } });
  parts.logger.info("link.updated", "a cluster link was changed", { link: name, keys: "bucket" });
  await pollNow(parts, name);
}

/**
 * Asks the link controller to poll the link's source cluster for topic changes now. If the request is lost, the controller still polls
 * within 5 s.
 */
export async function pollNow(parts: AdminParts, link: string, topics: readonly string[] = []) {
  const report = await parts.askLinkController({ op: "poll", link, topics }, POLL_WAIT_MS + REPORT_DEADLINE_MS).catch(ignoreTrouble);
  await readOnBriefly(parts);
  return report;
}

/** Deletes a link. Only topics that are still copies are deleted with it. Promoted topics stay. */
export async function deleteLink(parts: AdminParts, link: Link, deletesTopics: boolean, acceptsLoss: boolean): Promise<TopicResult[]> {
  const { metadata, editor, clock, logger } = parts;
  const { name } = link;
  /** Maps the name of each deleted topic to whether it can be undeleted. */
  const deleted = new Map<string, boolean>();
  for (let round = 1; ; round++) {
    const refused = await editor.editLinks({ op: "delete", name }, EDIT_DEADLINE_MS);
    if (refused === undefined) break;
    if (refused.code !== "link-has-topics") throw nonRetryable(refused.code, refused.message);
    if (!deletesTopics)
      throw nonRetryable(refused.code, refused.message, "promote the topics first, or delete the copies too with --delete-topics");
    if (round > DELETE_ROUNDS) throw nonRetryable(refused.code, refused.message, "repeat the command");
    const listCopies = () => listTopics(metadata.image, link).filter(({ entry }) => isCopy(entry));
    const obstacle = await parts.ports.prepareUndelete(listCopies().map(({ topicId }) => topicId));
    if (obstacle !== undefined && !acceptsLoss && round === 1) await expectNoLastCopy(parts, link, listCopies(), obstacle);
    // Excludes all topics first. Otherwise the link controller would link the deleted topics again.
    await edit(parts, { op: "update", name, set: { excludes: ["*"] } });
    const copies = listCopies();
    for (let first = 0; first < copies.length; first += DELETED_TOGETHER) {
      const some = copies.slice(first, first + DELETED_TOGETHER);
      // The copied topics are set to the state "stopped" before they are deleted. A stopped topic cannot be promoted. So a concurrent
      // promotion cannot make one writable here just before it is deleted.
      const stop = {
        code: "link-deleted",
        message: "the link is being deleted",
        remedy: `repeat \`weir link delete ${name} --delete-topics\``,
      };
      const edits = some.map(({ topicId, entry }) => ({ topicId, revision: entry.revision, set: { state: "stopped", stop } as const }));
      if ((await editor.editLinks({ op: "change-topics", edits, nowMs: clock.latestWallMs() }, EDIT_DEADLINE_MS)) !== undefined) break;
      const topicIds = some.map(({ topicId }) => topicId);
      // Upload the topics' records from the WAL, so that the deletion can be undone. This was already done once before copying stopped, but
      // more records may have been copied since.
      const canUndelete = obstacle === undefined && (await parts.ports.prepareUndelete(topicIds)) === undefined;
      const outcomes = await metadata.deleteTopics(topicIds, EDIT_DEADLINE_MS);
      for (const [index, topic] of some.entries()) if (outcomes[index]?.kind === "done") deleted.set(topic.name, canUndelete);
    }
    await parts.ports.switchedGroups.beforeDeletion(link, [...deleted.keys()]);
  }
  logger.info("link.deleted", "a cluster link was deleted", { link: name, deletedTopics: deleted.size });
  return [...deleted].map(([topic, canUndelete]) => ({ topic, outcome: "done", canUndelete }));
}

/**
 * Throws if deleting a link's topics would permanently destroy data that the source cluster may lack. Normally a copied topic has only
 * records that the source has too. But if copying has stopped or is failing, the topic may have records that the source has lost. A topic's
 * Iceberg table may also have such records.
 */
async function expectNoLastCopy(parts: AdminParts, link: Link, topics: readonly NamedTopic[], obstacle: string): Promise<void> {
  const reports = await reportCopies(parts, link);
  const losses = topics.flatMap((topic) => {
    const copies = reports.get(topic.topicId) ?? [];
    if (TABLE_BINDINGS.getText(parts.metadata.image, topic.topicId) !== undefined) return `the table of ${topic.name}`;
    const isEmpty = copies.length === topic.partitionCount && copies.every(({ logStartOffset, endOffset }) => logStartOffset >= endOffset);
    const problem = findCopyProblem(topic, copies);
    return problem === null || isEmpty ? [] : `the records of ${topic.name} (${problem.code})`;
  });
  if (losses.length === 0) return;
  const message = `this permanently deletes data that the source may lack: ${listEscaped(losses)}. ${obstacle.replace(/\.$/, "")}`;
  throw lossNotAccepted(message, `keep those topics with \`weir link failover ${link.name} --topic NAME\``);
}
