/** Lists, undeletes and purges deleted topics. Each function tries once, and rejects with a Trouble. The broker's part is in `api/topics/topic-undelete.ts`. */

import { nonRetryable, Trouble, unlessTrouble, usage } from "../../base/trouble.ts";
import {
  FORK_INHERITED,
  UNDELETE_ID,
  UNDELETE_PAST_RETENTION,
  UNDELETE_REPLACE,
  UNDELETE_REPLACED,
  UNDELETE_SOURCE,
} from "../../config/fork-settings.ts";
import { ZERO_UUID } from "../../protocol/reader.ts";
import { DELETED_TOPICS_CALL, type DeletedTopic, type DeletedTopics, explainMissingTopic } from "../../protocol/topics/deleted-topics.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { askBroker } from "../own-calls.ts";
import { task } from "../plain-errors.ts";
import { tryInTime } from "./ask-brokers.ts";
import { findTableWarning } from "./fork.ts";
import { purgeById, requestTopic, type WantedTopic } from "./topic-changes.ts";

const UNSUPPORTED: DeletedTopics = { undeleteMs: 0, obstacle: "This server keeps no deleted topics.", topics: [] };

export async function listDeleted(client: KafkaClient): Promise<DeletedTopics> {
  return (await askBroker(await client.any(), DELETED_TOPICS_CALL, null, "the deleted topics cannot be listed")) ?? UNSUPPORTED;
}

/** Says whether, and for how long, the deletion of a topic can be undone. */
export interface Undo {
  /** For how many milliseconds the topic can be undeleted. It is 0 if the deletion cannot be undone. */
  readonly undeleteMs: number;
  /** A sentence that says why `undeleteMs` is 0. */
  readonly obstacle: string | null;
  /** A sentence that says why the deleted topic may be purged before `undeleteMs` has passed. */
  readonly limit?: string;
}

/**
 * Returns a function that says whether a topic's deletion can be undone. Call it after the deletions. It returns undefined if no broker
 * responds in time, and never rejects.
 */
export async function findUndo(client: KafkaClient): Promise<((name: string) => Undo) | undefined> {
  const kept = await tryInTime(client.options.clock, listDeleted(client));
  if (kept === undefined) return undefined;
  // Internal topics are not kept after their deletion. A topic counts as internal if its name begins with "__", and the list of deleted
  // topics lacks it. Absence from the list is not enough, because the list also omits the topics that this user may not describe.
  const isInternal = (name: string): boolean => name.startsWith("__") && !kept.topics.some((topic) => topic.name === name);
  return (name) => (kept.obstacle === null && isInternal(name) ? { undeleteMs: 0, obstacle: "Internal topics are not kept." } : kept);
}

/** Returns the ids of the live topics with these names. A topic that this user may not describe is left out. */
export async function findLiveIds(client: KafkaClient, names: readonly string[]): Promise<ReadonlyMap<string, string>> {
  const all = names.length === 0 ? [] : await client.retrying(() => client.topics(null));
  return new Map(
    all.filter(({ name, topicId }) => names.includes(name) && topicId !== ZERO_UUID).map(({ name, topicId }) => [name, topicId]),
  );
}

export interface DeletedChoice {
  readonly name: string;
  /** The id of the deleted topic. Undefined selects all deleted topics of that name. */
  readonly topicId: string | undefined;
}

/** Returns the matching deleted topics, the newest first. The list is never empty. */
export async function findDeleted(client: KafkaClient, { name, topicId }: DeletedChoice): Promise<readonly DeletedTopic[]> {
  const { topics, obstacle, limit } = await listDeleted(client);
  const found = topics.filter((topic) => topic.name === name && (topicId ?? topic.topicId) === topic.topicId);
  if (found.length > 0) return found;
  // The topic may be missing from the list only because this user may not describe it. In that case, this Metadata request throws the
  // authorization error.
  await client.topics([name]).catch((error: unknown) => {
    if (!(error instanceof Trouble) || error.code === "topic-authorization-failed") throw error;
  });
  const what = topicId === undefined ? name : `${name} with id ${topicId}`;
  const remedy = explainMissingTopic(obstacle, limit, "`weir topic list --deleted` shows what can be undeleted").replace(/\.$/, "");
  throw nonRetryable("unknown-topic-or-partition", `there is no deleted topic ${what}`, remedy);
}

/** Returns the newest of `found`. Throws if a running client has only recreated it, because the one before it may then be meant. */
export function chooseNewest(found: readonly DeletedTopic[]): DeletedTopic {
  const [newest, original] = [found[0]!, found.slice(1).find(({ cause, isRecreated }) => cause === "deletion" && !isRecreated)];
  if (!newest.isRecreated || original === undefined) return newest;
  throw usage(
    `several deleted topics have the name ${newest.name}, and the newest was created automatically after a deletion`,
    `add --id ${original.topicId} for the original, or --id ${newest.topicId} for the newest`,
  );
}

export interface Undeleted {
  readonly topicId: string;
  /** A warning that the topic was undeleted, but may differ from what the user expects. */
  readonly warning: string | undefined;
}

export interface WantedUndeletion extends Pick<WantedTopic, "name" | "settings"> {
  /** If true, a live topic of that name is replaced, even if it was not created automatically. */
  readonly replaces?: boolean | undefined;
}

export async function undeleteTopic(
  client: KafkaClient,
  source: DeletedTopic,
  { name, settings, replaces }: WantedUndeletion,
): Promise<Undeleted> {
  const own: [string, string][] = [
    [UNDELETE_SOURCE, source.name],
    [UNDELETE_ID, source.topicId],
  ];
  if (replaces) own.push([UNDELETE_REPLACE, "true"]);
  const failure = task(
    `topic ${source.name} was not undeleted`,
    `undelete topic ${source.name}`,
    ["READ", "topic", source.name],
    ["CREATE", "topic", name],
  );
  const request = async () => requestTopic(await client.controller(), { name, settings: [...settings, ...own] }, failure);
  // A running client may have recreated the topic during the first request. The second one then replaces that topic.
  const created = (await unlessTrouble(request(), "topic-already-exists")) ?? (await request().catch(replaceRemedy));
  const get = (setting: string) => created.configs?.find((each) => each.name === setting)?.value ?? undefined;
  const replacedId = get(UNDELETE_REPLACED);
  const warnings = [
    replacedId &&
      `the topic that had the name ${name} meanwhile has records, which stay for its retention time; \`weir topic undelete ${name} --id ${replacedId} --as NEW\` makes them readable`,
    get(FORK_INHERITED) &&
      `topic ${name} has none of the settings of ${source.name}, because this user may not describe them; it keeps all records`,
    get(UNDELETE_PAST_RETENTION) &&
      `retention will soon delete the oldest records of ${name}; to keep them, undelete ${source.name} again under another name with retention.ms=-1 and retention.bytes=-1`,
    findTableWarning(created),
  ];
  return { topicId: created.topicId, warning: warnings.filter(Boolean).join("; ") || undefined };
}

/** Removes a deleted topic permanently. A live topic of the same name is not affected. */
export function purgeDeleted(client: KafkaClient, { name, topicId }: DeletedTopic): Promise<void> {
  return purgeById(client, topicId, `the deleted topic ${name} was not purged`);
}

/**
 * Rethrows an error of an undelete. If a topic of that name exists, the advice becomes to choose another name, or to replace it. The usual advice, to delete
 * the existing topic, would be wrong here, because the next undelete would then restore that topic.
 */
function replaceRemedy(error: unknown): never {
  if (!(error instanceof Trouble) || error.code !== "topic-already-exists") throw error;
  throw nonRetryable(
    error.code,
    error.message,
    "choose another name with --as, or take its place with --replace (`name` and `replace` in the HTTP API)",
  );
}
