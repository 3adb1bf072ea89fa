/** The link controller's task that copies new topics, partition counts and settings from a link's source cluster. It deletes no topic. */

import { type Random, randomUuid } from "../../base/random.ts";
import { keepTrouble, Trouble } from "../../base/trouble.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import type { Config } from "../../config/config.ts";
import { RESTORE_SETTING } from "../../config/topic-settings.ts";
import { SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import type { ClusterMetadata, NewTopic, TopicView } from "../../metadata/cluster-metadata.ts";
import type { LinkEditor } from "../../metadata/links/link-edits.ts";
import { DELETED_AFTER_SWITCH, type Link, listLinkedTopics } from "../../metadata/links/link-maps.ts";
import { isInScope } from "../../metadata/links/link-scope.ts";
import { findCopy, LEADER_EPOCH_DISTANCE, LINKED_TOPICS } from "../../metadata/topics/copied-topics.ts";
import { type LinkProblem, SETTING_LOWERED } from "../../protocol/links/link-reports.ts";
import { isChosen, tryGetSourceName } from "../../protocol/links/topic-patterns.ts";
import { EDIT_DEADLINE_MS, type LinkTask, type TaskReport } from "../link-ports.ts";
import { toProblem } from "../link-problems.ts";
import { findOpenTopics, type OpenTopicsOptions } from "../permissions/open-topics.ts";
import { findRegistryRefusal } from "../schemas/whole-registry.ts";
import { readCopiedBack } from "../source/copied-back.ts";
import { describeOtherTenantsTopic, updateOwnTenants } from "../tenants/own-tenants.ts";
import type { UnlinkedTopic } from "./controller-call.ts";
import { isCopiedSetting, type SourceSetting, translateSettings } from "./copied-settings.ts";
import { GoneTopics, type GoneTopicsOptions } from "./gone-topics.ts";
import { listSourceTopics, readSourceSettings, type SourceTopic } from "./source-topics.ts";

export interface TopicTaskOptions extends GoneTopicsOptions {
  readonly config: Config;
  readonly random: Random;
  readonly metadata: ClusterMetadata;
  readonly editor: LinkEditor;
  readonly authorizer: OpenTopicsOptions["authorizer"];
  /** Validates a new topic as CreateTopics would. Returns the error message, or undefined if the topic is valid. */
  findTopicError(topic: NewTopic): string | undefined;
}

/** The maximum number of topics that are created together. */
const NEW_TOPICS = 50;
/**
 * The maximum number of linked topics whose settings are compared with the source cluster's in one poll. With more topics, consecutive
 * polls take turns through them.
 */
const COMPARED_TOPICS = 500;
/**
 * A source topic whose leader epoch exceeds this is not copied. The copy's leader epochs start above the source's, and must still have room
 * to rise within 31 bits.
 */
const MAX_SOURCE_EPOCH = 2 ** 30;
const MAX_PARTITIONS = 100_000;
const SHOWN_EXCLUDES = 10;

export class TopicTask implements LinkTask {
  readonly #options: TopicTaskOptions;
  readonly #gone: GoneTopics;
  /** The source's topics as of the last listing. */
  #listed = new Map<string, SourceTopic>();
  #hasListed = false;
  /**
   * The topics that the source cluster itself copies from this cluster, through a reverse link. This link ignores them. Otherwise it would
   * recreate such a topic after its deletion here.
   */
  #copiedBack: ReadonlyMap<string, string> = new Map();
  /** For each source topic whose copy could not be created, the reason, by topic name. */
  readonly #refusals = new Map<string, LinkProblem>();
  readonly #settingWarnings = new Map<string, readonly LinkProblem[]>();
  readonly #urgent = new Set<string>();
  #turn = 0;

  constructor(options: TopicTaskOptions) {
    this.#options = options;
    this.#gone = new GoneTopics(options);
  }

  wasListed(name: string): boolean {
    return this.#listed.has(name);
  }

  isCopiedBack(name: string): boolean {
    return this.#copiedBack.has(name);
  }

  /**
   * Makes the next poll of the source cluster copy any changed settings of these topics. Otherwise they might have to wait, because each
   * poll checks only the next 500 topics.
   */
  compareSoon(names: readonly string[]): void {
    for (const name of names) this.#urgent.add(name);
  }

  listUnlinked(link: Link): UnlinkedTopic[] {
    const { image } = this.#options.metadata;
    return [...this.#listed.values()].flatMap(({ name: topic, partitions: { length: partitions } }): UnlinkedTopic[] => {
      if (!isChosen(link, topic) || this.#copiedBack.has(topic)) return [];
      const local = image.getTopic(topic);
      if (LINKED_TOPICS.get(image, local?.topicId ?? "")?.link === link.name) return [];
      if (!isInScope(image, link, topic)) return [{ topic, partitions, state: "conflict", problem: describeOtherTenantsTopic(topic) }];
      if (local === undefined) {
        return this.#wasDeleted(link, topic) ? [] : [{ topic, partitions, state: "waiting", problem: this.#refusals.get(topic) ?? null }];
      }
      return [{ topic, partitions, state: "conflict", problem: describeConflict(link, topic, findCopy(image, local.topicId)?.link) }];
    });
  }

  /**
   * Warns of topics that match the patterns of a link with `--forward`, but exist only in this cluster. Producers that have moved here rely
   * on all their records being forwarded to the source cluster, and the records of such a topic are not. The warnings end when all the
   * link's topics are promoted or failed over.
   */
  warnOfOwnTopics(link: Link): LinkProblem[] {
    const { image } = this.#options.metadata;
    if (!link.forwards || !this.#hasListed || (link.hasSwitched && this.#listCopies(link).length === 0)) return [];
    return [...image.topics()].flatMap(({ name: topic, topicId }) => {
      if (this.#listed.has(topic) || !isChosen(link, topic) || topic === SCHEMAS_TOPIC || LINKED_TOPICS.get(image, topicId)?.link)
        return [];
      if (!isInScope(image, link, topic)) return [];
      const message = `only this cluster has the topic ${topic}, so its records do not reach the source`;
      const remedy = `create new topics at the source until the promotion. If this one belongs here, ${describeExclusion(link, topic)}`;
      return [{ code: "link-topic-only-here", message, remedy, topic }];
    });
  }

  async poll(polled: Link, source: KafkaClient, signal: AbortSignal): Promise<TaskReport> {
    const listed = await listSourceTopics(source, null);
    const link = await updateOwnTenants(this.#options, polled, source);
    this.#copiedBack = await this.#readCopiedBack(link, source, [...listed.keys()]);
    this.#listed = listed;
    this.#hasListed = true;
    for (const notes of [this.#refusals, this.#settingWarnings]) for (const name of notes.keys()) if (!listed.has(name)) notes.delete(name);
    if (!signal.aborted) await this.#gone.follow(link.name, (name) => listed.has(name));
    const copies = this.#listCopies(link);
    const followed = copies.filter((copy) => this.#isFollowed(copy));
    const problems = signal.aborted ? [] : await this.#grow(followed);
    await this.#compareSettings(source, followed, signal);
    const unlinked = link.hasCopiedRights ? this.listUnlinked(link).flatMap(({ topic, state }) => (state === "waiting" ? topic : [])) : [];
    const open = await findOpenTopics(this.#options, link, source, new Set(unlinked));
    for (const [name, problem] of open) this.#refusals.set(name, problem);
    const waiting = unlinked.filter((name) => !open.has(name));
    for (let first = 0; first < waiting.length && !signal.aborted; first += NEW_TOPICS) {
      const names = waiting.slice(first, first + NEW_TOPICS);
      const settings = await readSourceSettings(source, names);
      const refusal = names.includes(SCHEMAS_TOPIC) ? await findRegistryRefusal(source, this.#options.metadata.image) : undefined;
      if (refusal !== undefined) this.#refusals.set(SCHEMAS_TOPIC, refusal);
      const added = names.filter((name) => refusal === undefined || name !== SCHEMAS_TOPIC);
      await Promise.all(added.map((name) => this.#add(link, listed.get(name)!, settings.get(name)!)));
    }
    return { problems, warnings: this.#listWarnings(link) };
  }

  /**
   * Returns the topics that the source cluster copies from this cluster, through a reverse link. The source is asked only if some topic
   * that matches this link has no copy here yet. A source that rejects the request counts as having no links.
   */
  async #readCopiedBack(link: Link, source: KafkaClient, names: readonly string[]): Promise<ReadonlyMap<string, string>> {
    const { image } = this.#options.metadata;
    const isLinked = (name: string): boolean => LINKED_TOPICS.get(image, image.getTopic(name)?.topicId ?? "")?.link === link.name;
    if (names.every((name) => !isChosen(link, name) || isLinked(name))) return new Map();
    return readCopiedBack(source, image.clusterId).catch((error: unknown) => {
      if (keepTrouble(error).retryable) throw error;
      return new Map();
    });
  }

  #wasDeleted(link: Link, topic: string): boolean {
    return DELETED_AFTER_SWITCH.get(this.#options.metadata.image, { link: link.name, topic }) !== undefined;
  }

  #listCopies(link: Link): TopicView[] {
    const { image } = this.#options.metadata;
    return [...listLinkedTopics(image, link.name).keys()].flatMap((id) => (findCopy(image, id) && image.getTopicById(id)) ?? []);
  }

  /**
   * Whether the topic is being copied, and the source still has the original. A source topic with the same name and another topic id was
   * recreated, and does not count.
   */
  #isFollowed({ name, topicId }: TopicView): boolean {
    const entry = findCopy(this.#options.metadata.image, topicId);
    const listed = this.#listed.get(name);
    return entry?.state === "copying" && listed !== undefined && (entry.sourceTopicId ?? listed.topicId) === listed.topicId;
  }

  async #add(link: Link, listed: SourceTopic, settings: readonly SourceSetting[] | Trouble): Promise<void> {
    const { name } = listed;
    const problem = settings instanceof Trouble ? toProblem(settings) : await this.#create(link, listed, settings);
    if (problem === undefined) this.#refusals.delete(name);
    else this.#refusals.set(name, problem);
  }

  async #create(link: Link, listed: SourceTopic, settings: readonly SourceSetting[]): Promise<LinkProblem | undefined> {
    const { editor, clock, random, findTopicError } = this.#options;
    const { name, replicationFactor, highestEpoch, topicId: sourceTopicId } = listed;
    // A topic that the source is restoring from a backup is not linked yet. It gets another topic id at the end of the restore, and that
    // would stop its copy.
    if (settings.some((setting) => setting.name === RESTORE_SETTING && setting.value)) {
      const message = "the source is restoring the topic from a backup";
      return { code: "link-topic-restoring", message, remedy: "wait, or repeat `weir restore --topic` there if it was interrupted" };
    }
    // The restore may have ended after this poll listed the topic, so only the next poll is sure to have the final id.
    if (this.#refusals.get(name)?.code === "link-topic-restoring") return undefined;
    const topic = { name, partitionCount: listed.partitions.length, replicationFactor, configs: this.#translate(name, settings) };
    const error = highestEpoch > MAX_SOURCE_EPOCH ? `its leader epoch ${highestEpoch} is too high` : findTopicError(topic);
    const remedy = "remove the cause, or leave the topic out with --exclude";
    if (error !== undefined) return { code: "link-topic-invalid", message: `the topic cannot be created here: ${error}`, remedy };
    const entry = { link: link.name, sourceTopicId, firstTerm: highestEpoch + LEADER_EPOCH_DISTANCE };
    return editor.editLinks(
      { op: "add-topic", topicId: randomUuid(random), topic, nowMs: clock.latestWallMs(), ...entry },
      EDIT_DEADLINE_MS,
    );
  }

  #translate(topic: string, settings: readonly SourceSetting[]): ReadonlyMap<string, string> {
    const { configs, dropped, lowered } = translateSettings(this.#options.config, settings);
    const warn = (code: string, list: typeof dropped, fate: string) =>
      list.map(({ name, reason }) => ({ code, message: `${name} of ${topic} ${fate}: ${reason}`, topic }));
    this.#settingWarnings.set(topic, [
      ...warn("link-setting-dropped", dropped, "is not copied"),
      ...warn(SETTING_LOWERED, lowered, "is lower here"),
    ]);
    return configs;
  }

  async #grow(copies: readonly TopicView[]): Promise<LinkProblem[]> {
    const growths = copies.flatMap(({ name, topicId, partitionCount }) => {
      const totalCount = Math.min(this.#listed.get(name)!.partitions.length, MAX_PARTITIONS);
      return totalCount > partitionCount ? [{ name, topicId, totalCount }] : [];
    });
    if (growths.length === 0) return [];
    const changes = growths.map(({ topicId, totalCount }) => ({ topicId, totalCount }));
    const outcomes = await this.#options.metadata.createPartitions(changes, EDIT_DEADLINE_MS);
    return outcomes.flatMap((outcome, index) => {
      const { name: topic, totalCount } = growths[index]!;
      if (!("message" in outcome)) return [];
      return { code: "link-partitions-missing", message: `${topic} cannot grow to ${totalCount} partitions: ${outcome.message}`, topic };
    });
  }

  async #compareSettings(source: KafkaClient, copies: readonly TopicView[], signal: AbortSignal): Promise<void> {
    const { metadata } = this.#options;
    if (this.#turn >= copies.length) this.#turn = 0;
    const first = this.#turn;
    this.#turn += COMPARED_TOPICS;
    const due = copies.filter(({ name }, index) => this.#urgent.has(name) || (index >= first && index < this.#turn));
    this.#urgent.clear();
    for (let start = 0; start < due.length && !signal.aborted; start += COMPARED_TOPICS) {
      const some = due.slice(start, start + COMPARED_TOPICS);
      const settings = await readSourceSettings(
        source,
        some.map(({ name }) => name),
      );
      const changes = some.flatMap(({ name, topicId }) => {
        const copy = metadata.image.getTopicById(topicId);
        const sets = copy !== undefined && this.#isFollowed(copy) ? this.#listDifferences(copy, settings.get(name)!) : [];
        return sets.length === 0 ? [] : [{ resource: { kind: "topic", topicId } as const, sets }];
      });
      // The result is ignored. If this update fails because of a concurrent change, a later poll finds the same difference and tries again.
      if (changes.length > 0 && !signal.aborted) await metadata.alterConfigs(changes, EDIT_DEADLINE_MS);
    }
  }

  #listDifferences({ name: topic, configs }: TopicView, settings: readonly SourceSetting[] | Trouble) {
    if (settings instanceof Trouble) {
      this.#settingWarnings.set(topic, [{ ...toProblem(settings), topic }]);
      return [];
    }
    const wanted = this.#translate(topic, settings);
    return [...new Set([...configs.keys(), ...wanted.keys()])]
      .map((name) => ({ name, expected: configs.get(name), value: wanted.get(name) }))
      .filter(({ name, expected, value }) => expected !== value && isCopiedSetting(name));
  }

  #listWarnings(link: Link): LinkProblem[] {
    const warnings = this.#listCopies(link).flatMap(({ name: topic, topicId }): readonly LinkProblem[] => {
      if (this.#listed.has(topic)) return this.#settingWarnings.get(topic) ?? [];
      if (findCopy(this.#options.metadata.image, topicId)?.state === "stopped") return [];
      const remedy = "unless it was deleted there, check that the link's user has DESCRIBE on it";
      return [{ code: "link-topic-gone", message: `the source does not list the topic ${topic} any more`, remedy, topic }];
    });
    for (const topic of this.#listed.keys()) {
      if (!this.#wasDeleted(link, topic) || !isChosen(link, topic) || this.#options.metadata.image.getTopic(topic)) continue;
      const remedy = `to copy it again, add its exact name at the source to the patterns of \`weir link update ${link.name} --topic\``;
      warnings.push({
        code: "link-topic-deleted",
        message: `${topic} was deleted here after its switch, and is not copied again`,
        remedy,
        topic,
      });
    }
    return warnings;
  }
}

function describeExclusion(link: Link, topic: string): string {
  // The suggested command repeats the current `--exclude` patterns, because `weir link update` replaces the whole list.
  const kept =
    link.excludes.length > SHOWN_EXCLUDES ? ["--exclude <each present pattern>"] : link.excludes.map((pattern) => `--exclude '${pattern}'`);
  return `leave it out with \`${["weir link update", link.name, ...kept, "--exclude", tryGetSourceName(link, topic)].join(" ")}\``;
}

function describeConflict(link: Link, topic: string, otherLink: string | undefined): LinkProblem {
  const exclude = describeExclusion(link, topic);
  if (otherLink !== undefined)
    return { code: "link-name-conflict", message: `the link ${otherLink} has a topic of this name`, remedy: exclude };
  const remedy = `delete the topic here, make it a copy with \`weir link resync ${link.name} --topic ${topic}\`, or ${exclude}`;
  return { code: "link-name-conflict", message: "this cluster has an ordinary topic of this name", remedy };
}
