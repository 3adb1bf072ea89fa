/** Lists, undeletes and purges deleted topics. Each function tries once, and rejects with a Trouble. The broker's part is in `api/topics/topic-undelete.ts`. */

import { nonRetryable, Trouble } from "../../base/trouble.ts";
import { FORK_INHERITED, UNDELETE_ID, UNDELETE_PAST_RETENTION, UNDELETE_SOURCE } from "../../config/fork-settings.ts";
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

export interface Undeleted {
  readonly topicId: string;
  /** A warning that the topic was undeleted, but may differ from what the user expects. */
  readonly warning: string | undefined;
}

export async function undeleteTopic(
  client: KafkaClient,
  source: DeletedTopic,
  { name, settings }: Pick<WantedTopic, "name" | "settings">,
): Promise<Undeleted> {
  const wanted = { name, settings: [...settings, [UNDELETE_SOURCE, source.name], [UNDELETE_ID, source.topicId]] } as const;
  const created = await requestTopic(
    await client.controller(),
    wanted,
    task(
      `topic ${source.name} was not undeleted`,
      `undelete topic ${source.name}`,
      ["READ", "topic", source.name],
      ["CREATE", "topic", wanted.name],
    ),
  ).catch(replaceRemedy);
  const has = (setting: string): boolean => created.configs?.some((each) => each.name === setting) === true;
  const { topicId } = created;
  if (has(FORK_INHERITED)) {
    const warning = `topic ${name} has none of the settings of ${source.name}, because this user may not describe them; it keeps all records`;
    return { topicId, warning };
  }
  const ofTable = findTableWarning(created);
  if (!has(UNDELETE_PAST_RETENTION)) return { topicId, warning: ofTable };
  const again = `to keep them, undelete ${source.name} again under another name with retention.ms=-1 and retention.bytes=-1`;
  return {
    topicId,
    warning: `retention will soon delete the oldest records of ${name}; ${again}${ofTable === undefined ? "" : `; ${ofTable}`}`,
  };
}

/** Removes a deleted topic permanently. A live topic of the same name is not affected. */
export function purgeDeleted(client: KafkaClient, { name, topicId }: DeletedTopic): Promise<void> {
  return purgeById(client, topicId, `the deleted topic ${name} was not purged`);
}

/**
 * Rethrows an error of an undelete. If a topic of that name exists, the advice becomes to choose another name. The usual advice, to delete
 * the existing topic, would be wrong here, because the next undelete would then restore that topic.
 */
function replaceRemedy(error: unknown): never {
  if (!(error instanceof Trouble) || error.code !== "topic-already-exists") throw error;
  throw nonRetryable(error.code, error.message, "choose another name, with --as on the command line");
}
