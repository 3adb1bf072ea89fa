/** `weir restore --from URL --topic NAME`: brings one topic from a backup into a running cluster (`backup/restore/restore-topic.ts`). */

import { Backup } from "../../backup/backup.ts";
import type { Point } from "../../backup/point-format.ts";
import { copyPartitions, hasOlderBatch, type PlannedPartition, planPartitions, visitBatches } from "../../backup/restore/restore-topic.ts";
import { type GroupOffset, readGroupOffsets } from "../../backup/restore/topic-offsets.ts";
import type { TopicSource } from "../../backup/restore/topic-reader.ts";
import { readTopicSchemas, type TopicSchemas } from "../../backup/restore/topic-schemas.ts";
import { renderBytes } from "../../base/text/render-bytes.ts";
import { renderTime } from "../../base/text/render-time.ts";
import { keepTrouble, mistake, nonRetryable, Trouble } from "../../base/trouble.ts";
import { toKafkaValue } from "../../client/admin/setting-values.ts";
import { TopicRestore } from "../../client/admin/topics/topic-restore.ts";
import { isTableSetting, readTableMode, TABLE_SETTING } from "../../config/tables/topic-table.ts";
import { getTopicValue, listKnownSettings } from "../../config/topic-settings.ts";
import { RECORD_PARTS } from "../../config/topics/record-parts.ts";
import { isInternalTopicName, SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import type { TopicState } from "../../metadata/entities.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { REGISTRY_SETTING } from "../../metadata/registry-notes.ts";
import { isRestoring } from "../../metadata/topics/restoring-topics.ts";
import { type SendCall, type StoreCall, StoreDecorator } from "../../objectstore/store-decorator.ts";
import type { RestoreAnswer, RestoredSettings } from "../../protocol/topics/restore-call.ts";
import { counted, renderJson, renderLines, renderTable } from "../output.ts";
import type { BrokerSession } from "../remote/broker-session.ts";
import { openRegistry } from "../remote/schemas/open-registry.ts";
import { parseSettings } from "../setting-arguments.ts";
import { type BackupPlace, choosePoint, describePartial, withBackup } from "./backup-session.ts";
import { readChosenTime } from "./point-choice.ts";
import { type RestoredSchemas, restoreSchemas } from "./restore-schemas.ts";
import { describeSource, getSourcePoint } from "./restore-source.ts";
import { describeSkippedInput } from "./skipped-input.ts";

export interface RestoreTopicArguments {
  readonly topic: string;
  readonly name: string;
  readonly at: string | undefined;
  /** The topic settings from `--set`, each as "KEY=VALUE". */
  readonly set: readonly string[];
  /** The consumer groups whose offsets are restored. Undefined selects all groups. */
  readonly groups: readonly string[] | undefined;
  readonly isOffsetsOnly: boolean;
  readonly isSchemasOnly: boolean;
  /** False with `--no-schemas`. */
  readonly hasSchemas: boolean;
}

/**
 * The time for which restored records must be safe from retention. If `retention.ms` would delete some of them sooner, the restored topic
 * gets `retention.ms=-1`, unless the user has given that setting with `--set`.
 */
const RETENTION_MARGIN_MS = 3_600_000;

/** Runs `weir restore --from URL --topic NAME`, and returns the exit code. Rejects with a Trouble. */
export function runRestoreTopic(session: BrokerSession, where: BackupPlace, args: RestoreTopicArguments): Promise<number> {
  const { name } = args;
  const given = Object.fromEntries(parseSettings("--set", args.set).map(([key, value]) => [key, toKafkaValue(key, value)]));
  return withBackup(where, async ({ world, openBackup }) => {
    const choice = choosePoint(args.at, world.clock.wallMs());
    const store = new CountingStore(await openBackup(true));
    const backup = await Backup.open(store, world);
    const restore = new TopicRestore(session.client, name);
    const existing = await restore.describe();
    refuseTarget(existing, args);
    const unfinished = args.at === undefined ? await backup.tryRead(getSourcePoint(existing.source)) : undefined;
    const point = unfinished ?? (await backup.find(await readChosenTime(choice, backup)));
    const image = await backup.loadImage(point);
    const source = { backup, point, world, topic: findTopic(image, point, args.topic) };
    if (existing.source !== undefined && existing.source !== describeSource(source)) {
      const message = `topic ${name} is an unfinished restore of ${existing.source}`;
      throw mistake("restore-unfinished", message, `continue it with that backup, point and topic, or run \`weir topic delete ${name}\``);
    }
    const offsets = args.groups?.length === 0 ? [] : await readGroupOffsets(source, image, args.groups);
    const unknown = args.groups?.find((wanted) => !offsets.some(({ group }) => group === wanted));
    if (unknown !== undefined) {
      const message = `group ${unknown} has no committed offsets of topic ${args.topic} in point ${point.number}`;
      throw mistake("no-offsets", message, "check its name; the progress of share groups is not restored");
    }
    const partitions = await planPartitions(source);
    const wantsSchemas = args.hasSchemas && !args.isOffsetsOnly;
    const needs = wantsSchemas ? await readTopicSchemas(source, image).catch((error: unknown) => refuseSchemas(args, error)) : undefined;
    let schemas: RestoredSchemas = [];
    const addSchemas = async (): Promise<void> => {
      const target = { registry: openRegistry(session), topic: name, isRepeated: existing.topicId !== undefined };
      if (needs !== undefined) schemas = await restoreSchemas(needs, target).catch((error: unknown) => refuseSchemas(args, error));
    };
    const warnings: string[] = [];
    if (args.isSchemasOnly) {
      if (needs === undefined)
        throw mistake(
          "no-schemas",
          `point ${point.number} has no schemas of Weir's registry`,
          "use `weir schema import` for another registry",
        );
      await visitBatches(source, partitions, (bytes) => needs.noteBatch(bytes));
      await addSchemas();
    } else if (!args.isOffsetsOnly) {
      warnings.push(...(await restoreRecords(restore, source, { partitions, given, needs, beforeFinish: addSchemas })));
      warnings.push(...listSettingWarnings(source.topic, name, schemas));
      if (
        wantsSchemas &&
        needs === undefined &&
        (await session.client.retrying(() => session.client.metadata([]))).clusterId !== backup.clusterId
      )
        warnings.push(
          "the backup is of another cluster, and no schema is restored; if the records have schema ids, check that these mean the same here",
        );
    }
    for (const warning of warnings) session.warn(warning);
    const { groups, failures } = await commitOffsets(restore, offsets, partitions);
    const result = { args, partitions, groups, schemas, warnings, hasOffsets: offsets.length > 0 };
    await report(session, source, { ...result, readBytes: store.readBytes });
    if (failures.length === 0) return 0;
    const remedy = `stop their consumers, and repeat the command with --at ${point.number} --offsets-only and --with-group for each`;
    throw nonRetryable("offsets-not-restored", `topic ${name} is restored, but these offsets are not: ${failures.join("; ")}`, remedy);
  });
}

/**
 * Fails the command, because the topic's schemas could not be restored. The topic must stay closed to clients. If its schema id 1 means
 * another schema here, they would decode `{"refund":500}` as `{"charge":500}`.
 */
function refuseSchemas({ name, isSchemasOnly }: RestoreTopicArguments, error: unknown): never {
  const { message } = keepTrouble(error);
  if (isSchemasOnly) throw nonRetryable("schemas-not-restored", `the schemas are not restored: ${message}`);
  throw nonRetryable(
    "schemas-not-restored",
    `the restore of topic ${name} is unfinished, because its schemas cannot be restored: ${message}`,
    "resolve that, and repeat the command. Or delete the topic, and restore it into another tenant or cluster. If its readers do not use this registry, add --no-schemas",
  );
}

function refuseTarget({ topicId, source }: RestoreAnswer, { name, isOffsetsOnly, isSchemasOnly }: RestoreTopicArguments): void {
  // Reject internal topics here, although the brokers would reject them too. Otherwise the "topic exists" error below would advise the user
  // to delete an internal topic.
  if (isInternalTopicName(name) || name === SCHEMAS_TOPIC)
    throw mistake("invalid-topic", `topic ${name} belongs to the whole cluster`, "choose another name with --as, or restore the cluster");
  const isWhole = topicId !== undefined && source === undefined;
  const only = isOffsetsOnly ? "--offsets-only" : isSchemasOnly ? "--schemas-only" : undefined;
  if (only !== undefined && !isWhole) throw mistake("unknown-topic", `topic ${name} is not restored yet`, `leave out ${only}`);
  if (only !== undefined || !isWhole) return;
  const remedy =
    "choose another name with --as, or delete the topic first; if an earlier command has restored it, --offsets-only with --at adds the offsets of groups";
  throw mistake("topic-already-exists", `topic ${name} exists, and a restore overwrites nothing`, remedy);
}

function findTopic(image: ClusterImage, { number, timeMs }: Point, name: string): TopicState {
  const topic = [...image.topics()].find((each) => each.name === name);
  if (topic !== undefined && !isRestoring(topic)) return topic;
  const message = `point ${number} of ${renderTime(timeMs, "ms")} has ${topic === undefined ? "no topic" : "only an unfinished restore of topic"} ${name}`;
  throw mistake(
    "unknown-topic",
    message,
    "give the name with its tenant's prefix, or choose another point of `weir backup list` with --at",
  );
}

interface RecordsStep {
  readonly partitions: readonly PlannedPartition[];
  readonly given: RestoredSettings;
  /** Collects the ids of the schemas that the restored records use. Each restored batch is passed to it. */
  readonly needs: TopicSchemas | undefined;
  /** Called after the records have been copied. Clients cannot use the restored topic until the call has finished. */
  readonly beforeFinish: () => Promise<void>;
}

/** Creates the topic and copies its records from the backup. Resolves with the warnings for the user. */
async function restoreRecords(
  restore: TopicRestore,
  source: TopicSource,
  { partitions, given, needs, beforeFinish }: RecordsStep,
): Promise<string[]> {
  const { topic, world } = source;
  const { name } = restore;
  const inherited = listKnownSettings(topic.configs).filter(([setting]) => !isTableSetting(setting) && setting !== REGISTRY_SETTING);
  const settings: Record<string, string> = { ...Object.fromEntries(inherited), ...given };
  // The restored topic's leader epoch is the highest leader epoch in the backup plus 2. For example, epoch 5 in the backup gives epoch 7.
  // The epoch in between stays unused, as it does after the failover of a cluster link.
  const leaderEpoch = topic.partitions.reduce((most, each) => Math.max(most, each.leaderEpoch), 0) + 2;
  const shape = { partitionCount: partitions.length, replicationFactor: topic.replicationFactor };
  const retention = await restore.begin({ source: describeSource(source), leaderEpoch, ...shape, settings });
  await copyPartitions(source, partitions, (verb, pieces) => restore.send(verb, pieces), needs?.noteBatch.bind(needs));
  await beforeFinish();

  const warnings: string[] = [];
  const expiredMs = world.clock.wallMs() + RETENTION_MARGIN_MS - retention.ms;
  const limits = [
    ["retention.ms", retention.ms, retention.ms >= 0 && (await hasOlderBatch(source, partitions, expiredMs))],
    ["retention.bytes", retention.bytes, partitions.some(({ sizeBytes }) => sizeBytes > retention.bytes)],
  ] as const;
  for (const [setting, limit, isExceeded] of limits) {
    if (limit < 0 || !isExceeded) continue;
    const danger = `${setting}=${limit} deletes restored records within an hour`;
    if (setting in given) warnings.push(danger);
    else {
      settings[setting] = "-1";
      warnings.push(
        `topic ${name} has ${setting}=-1, because ${danger}; to apply it, run \`weir config set topic ${name} ${setting}=${limit}\``,
      );
    }
  }
  await restore.finish(
    partitions.map(({ endOffset }) => endOffset),
    settings,
  );
  return warnings;
}

function listSettingWarnings(topic: TopicState, name: string, imported: RestoredSchemas): readonly string[] {
  const warnings: string[] = [];
  const mode = readTableMode(topic.configs);
  if (mode !== undefined) {
    const choices = [...topic.configs].filter(([setting]) => isTableSetting(setting) && /\.(?:schema|message)$/.test(setting));
    const former =
      choices.length === 0 ? "" : `. It had ${choices.map((each) => each.join("=")).join(", ")}; check that the subjects exist here`;
    warnings.push(
      `topic ${name} has no table, because the weir.table settings are not restored; to build one, set ${TABLE_SETTING}=${mode}${former}`,
    );
  }
  const demands: string[] = RECORD_PARTS.map((part) => `confluent.${part}.schema.validation` as const).filter((setting) =>
    getTopicValue(topic.configs, setting),
  );
  if (getTopicValue(topic.configs, "weir.schema.check") === "refuse") demands.push("weir.schema.check");
  const demand = [...topic.configs].find(([setting]) => demands.includes(setting));
  if (demand !== undefined && name !== topic.name && imported.length === 0)
    warnings.push(
      `topic ${topic.name} has ${demand.join("=")}, so producers of ${name} may need their schemas under the subjects of the new name`,
    );
  return warnings;
}

/**
 * Commits the consumer groups' backed-up offsets for the restored topic. An offset beyond the end of the restored partition is lowered to
 * that end. Otherwise the group would skip the new records that get the offsets in between.
 */
async function commitOffsets(restore: TopicRestore, offsets: readonly GroupOffset[], partitions: readonly PlannedPartition[]) {
  const groups: string[] = [];
  const failures: string[] = [];
  for (const [group, ofGroup] of Map.groupBy(offsets, (each) => each.group)) {
    const kept = ofGroup.flatMap(({ partition, offset, metadata }) => {
      const end = partitions[partition]?.endOffset;
      return end === undefined ? [] : [{ partition, metadata, offset: offset < end ? offset : BigInt(end) }];
    });
    try {
      await restore.commitOffsets(group, kept);
      groups.push(group);
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      failures.push(error.message);
    }
  }
  return { groups: groups.sort(), failures };
}

interface Result {
  readonly args: RestoreTopicArguments;
  readonly partitions: readonly PlannedPartition[];
  readonly groups: readonly string[];
  readonly schemas: RestoredSchemas;
  readonly hasOffsets: boolean;
  readonly warnings: readonly string[];
  readonly readBytes: number;
}

async function report({ output, print }: BrokerSession, { point, topic }: TopicSource, result: Result): Promise<void> {
  const { args, groups, schemas, hasOffsets, warnings, readBytes } = result;
  const time = renderTime(point.timeMs, "ms");
  const partitions = result.partitions.map(({ partition, logStartOffset, endOffset }) => ({ partition, logStartOffset, endOffset }));
  const isOfTopic = (place: string): boolean => place.replace(/-\d+$/, "") === topic.name;
  const partialTransactions = point.partialTransactions.filter((each) => each.partitions.length === 0 || each.partitions.some(isOfTopic));
  if (output === "json") {
    const facts = { topic: args.name, source: topic.name, point: point.number, time, readBytes };
    await print(
      renderJson({
        ...facts,
        partitions,
        groups,
        partialTransactions,
        schemas,
        warnings,
      }),
    );
    return;
  }
  if (!args.isOffsetsOnly && !args.isSchemasOnly) {
    const figures = `${counted(partitions.length, "partition")}, ${renderBytes(readBytes)} read from the backup`;
    await print(renderLines([`restored topic ${topic.name} as ${args.name} from point ${point.number} of ${time}: ${figures}`]));
    await print(renderTable(["partition", "start", "end"], partitions.map(Object.values)) + describePartial(partialTransactions));
  }
  await print(renderLines(schemas.map(({ subject, version, id }) => `restored version ${version} of subject ${subject} with id ${id}`)));
  if (args.isSchemasOnly && schemas.length === 0) await print(renderLines([`no schema of topic ${args.name} is missing`]));
  await print(renderLines(groups.map((group) => `restored the offsets of group ${group}`)));
  if (hasOffsets) await print(describeSkippedInput(point));
  else if (args.groups === undefined) await print(renderLines([`no group has offsets of topic ${topic.name} in point ${point.number}`]));
}

class CountingStore extends StoreDecorator {
  readBytes = 0;

  protected override async pass<Answer>(_call: StoreCall, send: SendCall<Answer>): Promise<Answer> {
    const answer = await send();
    const bytes = answer instanceof Uint8Array ? answer : (answer as { bytes?: unknown } | undefined)?.bytes;
    if (bytes instanceof Uint8Array) this.readBytes += bytes.length;
    return answer;
  }
}
