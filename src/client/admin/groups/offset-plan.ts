/**
 * Plans and applies a change of a group's offsets: a reset, a shift, a new group, a copy or a deletion. For a share group, it changes the
 * start offsets. Planning changes nothing. A plan has absolute offsets, so applying it twice does no harm.
 */
import { keepTrouble, type Trouble, unlessTrouble } from "../../../base/trouble.ts";
import { KafkaTrouble } from "../../client-troubles.ts";
import { EARLIEST, LATEST } from "../../consumer.ts";
import type { KafkaClient, TopicInfo } from "../../kafka-client.ts";
import { type Committed, commitOffsets, deleteOffsets, type Position, readCommitted } from "./committed-offsets.ts";
import { type AssignedPartition, comparePartitions, type GroupView, keyOf, readGroup, showPartitions } from "./group-view.ts";
import { earlierOf, laterOf, readPlaces } from "./partition-bounds.ts";
import { alterShareStarts, deleteShareStarts, readShareStarts } from "./share-offsets.ts";

export interface Choice {
  readonly name: string;
  /** The chosen partitions of the topic `name`. Undefined selects all its partitions. */
  readonly partitions?: readonly number[] | undefined;
}

/**
 * The position at which a group is to start in each partition: an offset, or a timestamp as in ListOffsets. The timestamp is a time in ms,
 * `EARLIEST` or `LATEST`.
 */
export type StartTarget = { readonly kind: "place"; readonly timestamp: bigint } | { readonly kind: "offset"; readonly offset: bigint };
export type ResetTarget = StartTarget | { readonly kind: "shift"; readonly by: bigint };

/**
 * The type of a group that is created by setting its offsets. "consumer" creates a classic group. The first member that joins with another
 * protocol converts the group to that protocol.
 */
export type NewGroupType = "consumer" | "share";

export type OffsetChange =
  | { readonly action: "reset"; readonly to: ResetTarget }
  | { readonly action: "create"; readonly to: StartTarget; readonly type: NewGroupType | undefined }
  | { readonly action: "copy"; readonly source: string; readonly type: NewGroupType | undefined; readonly overwrite: boolean }
  | { readonly action: "delete" };

export type ChangedGroup = Pick<GroupView, "group" | "type" | "members" | "inputTopics">;

export interface OffsetMove extends AssignedPartition {
  readonly from: bigint | null;
  /** The group's new offset in this partition. Null if the committed offset is to be deleted. */
  readonly to: bigint | null;
  readonly metadata?: string;
}

export interface OffsetPlan {
  readonly change: OffsetChange;
  readonly group: ChangedGroup;
  readonly partitions: readonly OffsetMove[];
  /** The number of partitions in which the requested offset is out of range. They get their log start offset or log end offset instead. */
  readonly outOfRange: number;
  readonly warnings: readonly string[];
  /** The end offsets of the chosen partitions. */
  readonly ends: readonly bigint[];
}

/**
 * Creates the errors for an invalid choice of topics or partitions. The caller of `planOffsets` supplies them, because their texts name its
 * own options, such as `--topic`.
 */
export interface PlanErrors {
  noTopics(groupId: string): Error;
  noPartition(topic: string, partition: number, count: number): Error;
}

type Stored = Committed & { readonly metadata?: string };

const FAILURES = {
  reset: (groupId: string) => `group ${groupId} was not reset`,
  create: (groupId: string) => `group ${groupId} was not created`,
  copy: (groupId: string) => `the offsets were not copied to group ${groupId}`,
  delete: (groupId: string) => `the offsets of group ${groupId} were not deleted`,
};
const STOP_MEMBERS = "stop the members of the group first";

export const describeFailure = ({ action }: OffsetChange, groupId: string): string => FAILURES[action](groupId);

const reject = (code: string, message: string, remedy: string, commandRemedy = remedy): Trouble =>
  new KafkaTrouble({ code, message, retryable: false }, remedy, commandRemedy);

/** Plans the change for the `chosen` topics. If that list is empty, it takes all topics of the group, or of the source group of a copy. */
export async function planOffsets(
  client: KafkaClient,
  groupId: string,
  chosen: readonly Choice[],
  change: OffsetChange,
  errors: PlanErrors,
): Promise<OffsetPlan> {
  const failure = describeFailure(change, groupId);
  const source = change.action === "copy" ? await readGroup(client, change.source) : undefined;
  const { group, isNew } = await findChangedGroup(client, groupId, change, source, failure);
  if (change.action !== "delete" || group.type === "share") expectNoMembers(group, failure);
  const before = isNew ? new Map<string, Stored>() : await readStored(client, group);
  const [origin, offsets] = source === undefined ? [group, before] : [source, await readStored(client, source)];
  const choices = chosen.length > 0 || change.action === "delete" ? chosen : listOwnTopics(origin, offsets);
  if (choices.length === 0) throw errors.noTopics(origin.group);
  const topics = await client.topics([...new Set(choices.map(({ name }) => name))]);
  const wanted = listChosen(choices, topics, errors);
  if (change.action === "copy" || change.action === "delete") {
    const known = new Set(wanted.filter((each) => offsets.has(keyOf(each))).map(({ topic }) => topic));
    const lacking = chosen.find(({ name }) => !known.has(name));
    if (lacking !== undefined)
      throw noOffsets(
        failure,
        origin,
        wanted.filter(({ topic }) => topic === lacking.name),
      );
  }
  if (change.action === "delete") {
    expectDeletable(group, chosen, failure);
    const partitions = wanted.flatMap((each) => (before.has(keyOf(each)) ? [{ ...each, from: getOffset(before, each), to: null }] : []));
    return { change, group, partitions, outOfRange: 0, warnings: [], ends: [] };
  }
  const moves = await planMoves(client, topics, wanted, change.action === "copy" ? { kind: "shift", by: 0n } : change.to, offsets);
  if (moves.partitions.length === 0) throw noOffsets(failure, origin, wanted);
  const partitions = moves.partitions.map((each) => {
    const { offset, metadata } = offsets.get(keyOf(each)) ?? {};
    // When offsets are copied from another group, the commit metadata is copied only if the offset stays the same, because the metadata
    // describes that offset. A share group cannot store commit metadata.
    const isKept = source !== undefined && metadata && offset === each.to && group.type !== "share";
    return { topic: each.topic, partition: each.partition, from: getOffset(before, each), to: each.to, ...(isKept ? { metadata } : {}) };
  });
  const warnings = source === undefined ? [] : listCopyWarnings(source, group, partitions);
  if (change.action !== "copy" && change.to.kind === "place" && change.to.timestamp > client.options.clock.wallMs())
    warnings.push("the time is in the future, so the group skips the records that are there now");
  if (moves.skipped.length > 0)
    warnings.push(`group ${origin.group} has no offsets in ${showPartitions(moves.skipped)}, so these partitions are left out`);
  return { change, group, partitions, outOfRange: moves.outOfRange, warnings, ends: moves.ends };
}

/**
 * Writes the offsets that `planOffsets` has computed. After a failure, retry this call with the same plan. Planning again could apply a
 * shift (`--shift-by`) twice.
 */
export async function applyPlan(client: KafkaClient, { change, group, partitions }: OffsetPlan): Promise<void> {
  const failure = describeFailure(change, group.group);
  if (change.action === "copy" && !change.overwrite && partitions.some(isReplaced)) {
    const message = `${failure}, because it has other offsets in ${showPartitions(partitions.filter(isReplaced))}`;
    throw reject("offsets-exist", message, "to replace them, set overwrite", "to replace them, add --overwrite");
  }
  if (change.action === "delete") {
    const deleting = (group.type === "share" ? deleteShareStarts : deleteOffsets)(client, group.group, partitions, failure);
    return deleting.catch((error: unknown) => explainMembers(error, failure));
  }
  const positions = partitions.flatMap(({ from: _, to, ...each }) => (to === null ? [] : [{ ...each, offset: to }]));
  return writeOffsets(client, group, positions, failure);
}

/**
 * Commits offsets for a consumer group, or sets the start offsets of a share group. If that fails, the error's message begins with
 * `failure`.
 */
export function writeOffsets(client: KafkaClient, { group, type }: ChangedGroup, positions: readonly Position[], failure: string) {
  const writing = (type === "share" ? alterShareStarts : commitOffsets)(client, group, positions, failure);
  return writing.catch((error: unknown) => explainMembers(error, failure));
}

/**
 * Rethrows a coordinator's rejection of an offset change, with a clearer message for UNKNOWN_MEMBER_ID and NON_EMPTY_GROUP. These codes
 * have two possible causes, which the message names. A member may have joined since the group was found empty, or a cluster link may be
 * copying the group's offsets.
 */
function explainMembers(error: unknown, failure: string): never {
  if (!["unknown-member-id", "non-empty-group"].includes(keepTrouble(error).code)) throw error;
  const remedy = `${STOP_MEMBERS}; if a link copies it, see the status of that link`;
  throw reject("non-empty-group", `${failure}, because it has members or a link holds it`, remedy);
}

export function expectNoMembers({ members }: ChangedGroup, failure: string): void {
  if (members.length === 0) return;
  const count = members.length === 1 ? "a member" : `${members.length} members`;
  throw reject("non-empty-group", `${failure}, because it has ${count}`, STOP_MEMBERS);
}

/**
 * Rejects if the group's offsets have changed since the dry run that produced `moves`. Each partition's offset must equal either `from` or
 * `to` of its move. Kafka has no conditional offset commit, so a commit between this check and the write goes unnoticed.
 */
export async function expectUnchanged(client: KafkaClient, group: ChangedGroup, moves: readonly OffsetMove[], failure: string) {
  if (moves.length === 0) return;
  const stored = await readStored(client, group);
  const changed = moves.filter((each) => ![each.from, each.to].includes(getOffset(stored, each)));
  if (changed.length === 0) return;
  const message = `${failure}, because its offsets in ${showPartitions(changed)} have changed since the dry run`;
  throw reject("offsets-changed", message, "repeat the dry run");
}

/**
 * Reads the group `groupId`, and throws if it is not of the type `type`. A missing group is not created. Instead, the result has `isNew`
 * set and describes an empty group of the type `type ?? usual`.
 */
export async function findOrNameGroup(
  client: KafkaClient,
  groupId: string,
  { type, usual = "consumer" }: { readonly type: NewGroupType | undefined; readonly usual?: NewGroupType },
  failure: string,
): Promise<{ readonly group: ChangedGroup; readonly isNew: boolean }> {
  const group = await unlessTrouble(readGroup(client, groupId), "group-id-not-found");
  if (group === undefined)
    return { group: { group: groupId, type: (type ?? usual) === "share" ? "share" : "classic", members: [] }, isNew: true };
  if (type === undefined || (type === "share") === (group.type === "share")) return { group, isNew: false };
  throw reject("wrong-group-type", `${failure}, because it is a ${group.type} group`, "name another group");
}

async function findChangedGroup(
  client: KafkaClient,
  groupId: string,
  change: OffsetChange,
  source: GroupView | undefined,
  failure: string,
) {
  if (change.action === "reset" || change.action === "delete") return { group: await readGroup(client, groupId), isNew: false };
  if (groupId === "" || groupId === source?.group)
    throw reject(
      "invalid-group-id",
      `${failure}, because ${groupId === "" ? "its id is empty" : "it is the source"}`,
      "name another group",
    );
  const found = await findOrNameGroup(
    client,
    groupId,
    { type: change.type, usual: source?.type === "share" ? "share" : "consumer" },
    failure,
  );
  if (found.isNew || change.action === "copy") return found;
  throw reject("group-already-exists", `${failure}, because it exists`, "reset its offsets instead", "use `weir group reset`");
}

function listChosen(choices: readonly Choice[], topics: readonly TopicInfo[], errors: PlanErrors): readonly AssignedPartition[] {
  const counts = new Map(topics.map(({ name, partitions }) => [name, partitions.length]));
  const wanted = new Map<string, AssignedPartition>();
  for (const { name: topic, partitions } of choices) {
    const count = counts.get(topic) ?? 0;
    for (const partition of partitions ?? Array(count).keys()) {
      if (partition >= count) throw errors.noPartition(topic, partition, count);
      wanted.set(keyOf({ topic, partition }), { topic, partition });
    }
  }
  return [...wanted.values()].sort(comparePartitions);
}

/**
 * Computes a group's new offset in each partition. An offset outside the log becomes the log's start or end offset. A time after all
 * records becomes the end offset. A shift is relative to the group's current `offsets`, and skips the partitions that have none.
 */
async function planMoves(
  client: KafkaClient,
  topics: readonly TopicInfo[],
  wanted: readonly AssignedPartition[],
  to: ResetTarget,
  offsets: ReadonlyMap<string, Stored>,
) {
  const read = (timestamp: bigint) => readPlaces(client, topics, timestamp, undefined);
  const places = to.kind === "place" ? await read(to.timestamp) : undefined;
  const [starts, ends] = await Promise.all([read(EARLIEST), read(LATEST)]);
  const partitions: (AssignedPartition & { readonly to: bigint })[] = [];
  const skipped: AssignedPartition[] = [];
  let outOfRange = 0;
  for (const each of wanted) {
    const [start = 0n, end = 0n, place = -1n] = [starts, ends, places].map((found) => found?.get(keyOf(each)));
    const base = getOffset(offsets, each);
    if (to.kind === "shift" && base === null) {
      skipped.push(each);
      continue;
    }
    const requested = to.kind === "shift" ? base! + to.by : to.kind === "offset" ? to.offset : place < 0n ? end : place;
    if (to.kind !== "place" && (requested < start || requested > end)) outOfRange++;
    partitions.push({ ...each, to: earlierOf(laterOf(requested, start), end) });
  }
  return { partitions, skipped, outOfRange, ends: wanted.map((each) => ends.get(keyOf(each)) ?? 0n) };
}

/**
 * Throws if the group's offsets of the `chosen` topics cannot be deleted. That is so if a member is assigned one of these topics, or if
 * single partitions of a share group are chosen. The coordinator makes the final check, by the members' subscriptions.
 */
function expectDeletable({ type, members }: ChangedGroup, chosen: readonly Choice[], failure: string): void {
  if (type === "share" && chosen.some(({ partitions }) => partitions !== undefined))
    throw reject("wrong-group-type", `${failure}, because a share group deletes only those of whole topics`, "name no partitions");
  const assigned = new Set(members.flatMap((member) => member.assigned.map(({ topic }) => topic)));
  const read = chosen.find(({ name }) => assigned.has(name));
  if (read !== undefined)
    throw reject("group-subscribed-to-topic", `${failure}, because its members read topic ${read.name}`, STOP_MEMBERS);
}

function listCopyWarnings(source: GroupView, target: ChangedGroup, moves: readonly OffsetMove[]): string[] {
  const replaced = moves.filter(isReplaced);
  return [
    replaced.length > 0 && `the copy replaces other offsets of group ${target.group} in ${showPartitions(replaced)}`,
    source.members.length > 0 && `group ${source.group} has members, so it may already be beyond these offsets`,
    source.type === "share" && "only start offsets are copied, so acknowledged records above them are delivered again",
  ].filter((warning) => warning !== false);
}

const isReplaced = ({ from, to }: OffsetMove): boolean => from !== null && from !== to;

const getOffset = (offsets: ReadonlyMap<string, Stored>, at: AssignedPartition): bigint | null => offsets.get(keyOf(at))?.offset ?? null;

function noOffsets(failure: string, { group }: ChangedGroup, partitions: readonly AssignedPartition[]): Trouble {
  const message = `${failure}, because group ${group} has no offsets in ${showPartitions(partitions)}`;
  return reject("no-offsets", message, "the group's page shows its offsets", "`weir group describe` shows its offsets");
}

/** Returns the group's offsets by "TOPIC-PARTITION" (`keyOf`). An offset is null where a share group has not started yet. */
export async function readStored(client: KafkaClient, { group, type }: ChangedGroup): Promise<ReadonlyMap<string, Stored>> {
  const stored: readonly Stored[] =
    type === "share"
      ? (await readShareStarts(client, group)).map(({ topic, partition, start }) => ({ topic, partition, offset: start }))
      : (await readCommitted(client, group)).flatMap(({ name: topic, partitions }) =>
          partitions.map(({ partitionIndex: partition, committedOffset: offset, metadata }) => ({
            topic,
            partition,
            offset: offset < 0n ? null : offset,
            metadata: metadata ?? "",
          })),
        );
  return new Map(stored.map((each) => [keyOf(each), each]));
}

/**
 * Lists the topics whose offsets are changed if the user names none: those for which the group has offsets. For a Kafka Streams group, only
 * the input topics are listed. Its repartition topics are filled again when the input is reprocessed.
 */
function listOwnTopics({ inputTopics }: ChangedGroup, offsets: ReadonlyMap<string, Stored>): readonly Choice[] {
  return [...new Set(inputTopics ?? [...offsets.values()].map(({ topic }) => topic))].map((name) => ({ name }));
}
