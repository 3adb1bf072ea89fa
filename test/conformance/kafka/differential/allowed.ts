/**
 * Every way in which an answer of Weir may differ from Apache Kafka's, with the reason. What is not here is a divergence. A full run counts how often each
 * entry was needed and fails for one that never was, so that the list holds nothing but what is true.
 */
import type { Difference, Identities, Node } from "./compare.ts";
import { viewRecords } from "./record-view.ts";
import { show } from "./show.ts";
import type { Step } from "./step.ts";
import { isAsFair } from "./uniform-view.ts";

/**
 * "noticeable": a client or its user can notice the difference, so ../README.md lists it. "chosen": a value that each server chooses
 * or takes from its clock, or an order that nobody may rely on. An entry without `shown` is a rare difference.
 */
interface Shown {
  readonly id: string;
  readonly reason: string;
  readonly shown?: "noticeable" | "chosen";
}

export interface Allowance extends Shown {
  /** API names; every API when absent. */
  readonly apis?: readonly string[];
  readonly path: RegExp;
  readonly permits: (difference: Difference, identities: Identities) => boolean;
  /** The two servers hold different things from here on: the rest of the sequence is not compared. */
  readonly endsSequence?: boolean;
}

/** Lists that show the whole server: only names of the sequence are compared. */
export const ownNameLists: ReadonlySet<string> = new Set([
  "Metadata.topics",
  "ListGroups.groups",
  "ListTransactions.transactionStates",
  "ListConfigResources.configResources",
]);
export const ownNamesId = "lists-of-everything";
export const splitTopicId = "topic-in-parts";

/** Allowances that are no single difference, but how the comparison reads an answer. */
export const readings: readonly Shown[] = [
  {
    id: ownNamesId,
    shown: "chosen",
    reason: "entries of other sequences in lists of the whole server, because sequences run at the same time",
  },
  {
    id: splitTopicId,
    reason: "A topic can be listed in several parts, if its partitions are not answered together or it has no name. Clients add them up.",
  },
];

/** Around the run's clock: times that a server takes itself. */
const clockToleranceMs = 20 * 60_000;

function isNow(value: unknown): boolean {
  return Math.abs(Number(value) - Date.now()) < clockToleranceMs;
}

/** Which batch has the greatest time depends on which of them came within one millisecond. */
function isLatestOfNow({ request, weirOwners, kafkaOwners }: Difference): boolean {
  return askedTimestamp(request, weirOwners) === -3n && [weirOwners, kafkaOwners].every((owners) => isNow(innermost(owners).timestamp));
}

/** The same but for times, and those hardly apart. */
function haveSameText(weir: unknown, kafka: unknown): boolean {
  const times = /-?\b\d{13,19}\b/g;
  const [ours, theirs] = [String(weir), String(kafka)];
  if (ours.replaceAll(times, "<time>") !== theirs.replaceAll(times, "<time>")) return false;
  const theirTimes = theirs.match(times) ?? [];
  return (ours.match(times) ?? []).every((time, index) => Math.abs(Number(time) - Number(theirTimes[index])) < clockToleranceMs);
}

const identity = (kind: string) => (difference: Difference, identities: Identities) =>
  isChosen(difference.weir) && isChosen(difference.kafka)
    ? identities.pair(kind, difference.weir, difference.kafka)
    : difference.weir === difference.kafka;

/** Ids that stand for "none" are not chosen by a server. */
function isChosen(value: unknown): boolean {
  return value !== null && value !== "" && value !== 0 && value !== -1 && value !== -1n && value !== "AAAAAAAAAAAAAAAAAAAAAA";
}

const uuid = /[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}|[A-Za-z0-9_-]{22}$/;

function innermost(owners: readonly Node[]): Node {
  return owners[0] ?? {};
}

function asNode(value: unknown): Node {
  return typeof value === "object" && value !== null ? (value as Node) : {};
}

/** Lists of these answers, with what is listed. */
const hashedLists = new RegExp(
  `^(?:${[
    "responses\\[\\]",
    "responses\\[\\]\\.partitionResponses\\[\\]",
    "responses\\[\\]\\.partitions\\[\\]",
    "topics\\[\\]",
    "topics\\[\\]\\.partitions\\[\\]",
    "groups\\[\\]",
    "markers\\[\\]\\.topics\\[\\]",
    "markers\\[\\]\\.topics\\[\\]\\.partitions\\[\\]",
    "members\\[\\]",
    "resultsByTopicV3AndBelow\\[\\]",
    "resultsByTransaction\\[\\]\\.topicResults\\[\\]",
    "resultsByTransaction\\[\\]\\.topicResults\\[\\]\\.resultsByPartition\\[\\]",
    "resultsByTopicV3AndBelow\\[\\]\\.resultsByPartition\\[\\]",
    "topics\\[\\]\\.partitions\\[\\]\\.activeProducers\\[\\]",
    "transactionStates\\[\\]",
    "transactionStates\\[\\]\\.topics\\[\\]",
    "transactionStates\\[\\]\\.topics\\[\\]\\.partitions\\[\\]",
    "results\\[\\]",
    "groups\\[\\]\\.members\\[\\]",
    "configResources\\[\\]",
    "groups\\[\\]\\.topics\\[\\]",
    "groups\\[\\]\\.topics\\[\\]\\.partitions\\[\\]",
    "results\\[\\]\\.configs\\[\\]",
    "assignment\\.topicPartitions\\[\\](?:\\.partitions\\[\\])?",
    "groups\\[\\]\\.members\\[\\]\\.(?:assignment|targetAssignment)\\.topicPartitions\\[\\](?:\\.partitions\\[\\])?",
    "groups\\[\\]\\.members\\[\\]\\.subscribedTopicNames\\[\\]",
  ].join("|")})order$`,
);

function codesOf(answer: unknown): number[] {
  return ((asNode(answer).responses ?? []) as { readonly partitionResponses: { readonly errorCode: number }[] }[]).flatMap((topic) =>
    topic.partitionResponses.map((partition) => partition.errorCode),
  );
}

/** What a Fetch gives of a partition's log: the part of an answer that follows from its size limits. */
const fetchedContent = /^responses\[\](?:items|\.partitions\[\](?:items|\.(?:records|abortedTransactions)))/;

function holds(answer: unknown, text: string): boolean {
  return show(answer).includes(text);
}

function isSubset(some: readonly string[], all: readonly string[]): boolean {
  return some.every((one) => all.includes(one));
}

function isWithoutRecords(partition: Node | undefined): boolean {
  return partition?.records === null || (partition?.records instanceof Uint8Array && partition.records.length === 0);
}

function isWrittenAnew(weir: Node | undefined, kafka: Node | undefined): boolean {
  const isCompressed = (batch: Node | undefined) => (Number(batch?.attributes) & 7) !== 0;
  return (isCompressed(weir) && isCompressed(kafka)) || weir?.baseTimestamp !== kafka?.baseTimestamp;
}

function hasCutBatch(answer: Node | undefined): boolean {
  const topics = (answer?.responses ?? []) as readonly { readonly partitions: readonly { readonly records: unknown }[] }[];
  return topics.some((topic) => topic.partitions.some(({ records }) => records instanceof Uint8Array && viewRecords(records).cutBytes > 0));
}

/** A batch of both answers is longer in one of them. */
function haveOtherSizes(weir: Node | undefined, kafka: Node | undefined): boolean {
  const theirs = sizesOf(kafka);
  return [...sizesOf(weir)].some(([place, size]) => theirs.has(place) && theirs.get(place) !== size);
}

/** Sizes of batches by where they are; topics by their place, since their ids differ. */
function sizesOf(answer: Node | undefined): Map<string, number> {
  const sizes = new Map<string, number>();
  for (const topic of (answer?.responses ?? []) as {
    readonly partitions: { readonly partitionIndex: number; readonly records: unknown }[];
  }[]) {
    for (const { partitionIndex, records } of topic.partitions) {
      const batches = records instanceof Uint8Array ? viewRecords(records).batches : [];
      for (const one of batches) sizes.set(`${partitionIndex}/${one.baseOffset}/${one.count}/${one.maxTimestamp}`, one.batchLength);
    }
  }
  return sizes;
}

/** Keys are first offset and producer. */
function isShorterOnlyBeyondRecords(weir: readonly string[], kafka: readonly string[], partition: Node | undefined): boolean {
  const last = partition?.records instanceof Uint8Array ? viewRecords(partition.records).batches.at(-1) : undefined;
  const end = last === undefined ? 0n : last.baseOffset + BigInt(last.lastOffsetDelta);
  const missing = kafka.filter((key) => !weir.includes(key));
  return weir.every((key) => kafka.includes(key)) && missing.every((key) => BigInt(key.split("/")[0] ?? 0) > end);
}

function batchesOf(request: unknown): Uint8Array[] {
  const topics = (asNode(request).topicData ?? []) as readonly { readonly partitionData: readonly { readonly records: unknown }[] }[];
  const records = topics.flatMap((topic) => topic.partitionData.map((partition) => partition.records));
  return records.filter((one): one is Uint8Array => one instanceof Uint8Array && one.length > 22);
}

function hasMalformedRecord(request: unknown): boolean {
  return batchesOf(request).some((batch) => typeof viewRecords(batch).batches[0]?.records === "string");
}

/** Nobody's offsets for a group that is not there, all of them refused. */
function leavesHalfMadeGroup({ api, request, weir }: Exchange): boolean {
  const { memberId, generationIdOrMemberEpoch } = asNode(request);
  return api === "OffsetCommit" && memberId === "" && Number(generationIdOrMemberEpoch) < 0 && show(weir).includes('"errorCode":12');
}

/** Kafka has found nothing wrong with how the records are coded: it took them, or looked at their times or at the producer. */
function hasPassedStructure(kafka: Node): boolean {
  return [0, 32, 45, 47].includes(Number(kafka.errorCode));
}

/** INVALID_TXN_STATE for TRANSACTION_ABORTABLE or the other way round, or the same code without its message. */
function isToldOtherwise(weirCode: unknown, kafkaCode: unknown, kafka: unknown): boolean {
  const codes = [48, 120];
  if (!codes.includes(Number(weirCode)) || !codes.includes(Number(kafkaCode))) return false;
  return weirCode !== kafkaCode || kafka === null;
}

/** Kafka's partition is refused because another's codec is none: so in one of several partitions, and below version 7. */
function failsAtUnknownCodec(difference: Difference): boolean {
  const codes = codesOf(difference.kafkaOwners.at(-1));
  const hasUnknownCodec = batchesOf(difference.request).some((batch) => ((batch[22] ?? 0) & 7) > 4);
  return difference.version < 7 && hasUnknownCodec && codes.includes(-1) && codes.every((code) => [-1, 3].includes(code));
}

/** Kafka's record is of another place, with a greater time: one that Weir's log no longer has. */
function isTimeOfDeleted({ weirOwners, kafkaOwners, request }: Difference): boolean {
  if (askedTimestamp(request, weirOwners) !== -3n) return false;
  const [weir, kafka] = [innermost(weirOwners), innermost(kafkaOwners)];
  const isEarlier = weir.offset === -1n || Number(kafka.offset) < Number(weir.offset);
  return isEarlier && Number(kafka.timestamp) > Number(weir.timestamp);
}

function hasOddOffsetDeltas(request: unknown): boolean {
  return batchesOf(request).some(isOdd);
}

function isOdd(batch: Uint8Array): boolean {
  const view = viewRecords(batch).batches[0];
  const records = Array.isArray(view?.records) ? (view.records as readonly { readonly offset: bigint }[]) : [];
  return records.some((record, index) => record.offset - (view?.baseOffset ?? 0n) !== BigInt(index));
}

/** What a ListOffsets request asked for the partition that the answer is about. */
function askedTimestamp(request: unknown, owners: readonly Node[]): bigint {
  const [partition, topic] = owners;
  const topics = asNode(request).topics as readonly {
    readonly name: string;
    readonly partitions: readonly { readonly partitionIndex: number; readonly timestamp: bigint }[];
  }[];
  const asked = topics.find((one) => one.name === topic?.name)?.partitions.find((one) => one.partitionIndex === partition?.partitionIndex);
  return asked?.timestamp ?? 0n;
}

export const allowed: readonly Allowance[] = [
  {
    id: "producer-id",
    shown: "chosen",
    reason: "producer ids",
    path: /(?:^|\.)(?:producerId|ongoingTxnProducerId)$/,
    permits: identity("producer"),
  },
  {
    id: "topic-id",
    shown: "chosen",
    reason: "topic ids (random, KIP-516)",
    path: /(?:^|\.)topicId$/,
    permits: identity("topic"),
  },
  {
    id: "member-id",
    shown: "chosen",
    reason: "member ids (a random UUID at the end)",
    path: /(?:^|\.)(?:memberId|leader)$/,
    permits: ({ weir, kafka }, identities) => {
      const before = (value: unknown) => String(value).replace(uuid, "");
      return before(weir) === before(kafka) && (weir === "" ? kafka === "" : identities.pair("member", weir, kafka));
    },
  },
  {
    id: "fetch-session-id",
    shown: "chosen",
    reason: "fetch session ids (random, KIP-227)",
    apis: ["Fetch"],
    path: /^sessionId$/,
    permits: identity("session"),
  },
  {
    id: "cluster-id",
    shown: "chosen",
    reason: "cluster ids",
    path: /^clusterId$/,
    permits: identity("cluster"),
  },
  {
    id: "endpoint",
    shown: "chosen",
    reason: "ports",
    path: /(?:^|\.)port$/,
    permits: ({ weir, kafka }, identities) => identities.pair("port", weir, kafka),
  },
  {
    id: "append-time",
    shown: "chosen",
    reason: "timestamps from the server's clock",
    apis: ["Produce", "Fetch", "ListOffsets", "DescribeProducers", "DescribeTransactions"],
    path: /(?:logAppendTimeMs|baseTimestamp|maxTimestamp|timestamp|lastTimestamp|transactionStartTimeMs|partitions\[\]\.offset)$/,
    permits: (difference) =>
      difference.path.endsWith(".offset") ? isLatestOfNow(difference) : isNow(difference.weir) && isNow(difference.kafka),
  },
  {
    id: "min-insync-replicas-source",
    shown: "noticeable",
    reason:
      "DescribeConfigs: Kafka stores a static `min.insync.replicas` as a dynamic cluster setting when it is formatted (KIP-966), and reports that as its source. Weir has no replicas to count and reports the static source.",
    apis: ["CreateTopics", "DescribeConfigs"],
    path: /configs\[\]\.(?:configSource|synonyms(?:\[\].*)?)$/,
    permits: ({ weirOwners, kafkaOwners }) =>
      [weirOwners, kafkaOwners].every((owners) => owners.some((one) => one.name === "min.insync.replicas")),
  },
  {
    id: "order-of-a-hash",
    shown: "chosen",
    reason: "the order of lists that Kafka builds from hash maps",
    path: hashedLists,
    permits: () => true,
  },
  {
    id: "no-such-isolation-level",
    reason: "Kafka answers an invalid isolation level with UNKNOWN_SERVER_ERROR. Weir treats it as read_uncommitted.",
    apis: ["Fetch", "ListOffsets"],
    path: /./,
    permits: ({ request, kafkaOwners }) =>
      !["0", "1"].includes(String(asNode(request).isolationLevel)) && holds(kafkaOwners.at(-1), '"errorCode":-1,'),
  },
  {
    id: "never-unknown-server-error",
    shown: "noticeable",
    reason: "Produce: Kafka answers some invalid batches with UNKNOWN_SERVER_ERROR. Weir returns the specific error code.",
    apis: ["Produce"],
    path: /partitionResponses\[\]\./,
    permits: ({ weirOwners, kafkaOwners }) => innermost(kafkaOwners).errorCode === -1 && innermost(weirOwners).errorCode !== 0,
  },
  {
    id: "unknown-codec-fails-all",
    shown: "noticeable",
    reason:
      "Produce below version 7: if one batch has an unknown codec, Kafka fails all partitions with UNKNOWN_SERVER_ERROR. Weir rejects only that batch.",
    apis: ["Produce"],
    path: /^responses\[\]\.partitionResponses\[\]\./,
    permits: failsAtUnknownCodec,
    endsSequence: true,
  },
  {
    id: "offset-deltas",
    shown: "noticeable",
    reason:
      "Produce: Weir rejects batches whose offset deltas are not 0, 1, 2, and so on. Kafka accepts them if they are uncompressed, and clients then misread the log.",
    apis: ["Produce"],
    path: /partitionResponses\[\]\./,
    permits: ({ weirOwners, kafkaOwners, request }) =>
      innermost(weirOwners).errorCode === 87 && hasPassedStructure(innermost(kafkaOwners)) && hasOddOffsetDeltas(request),
    endsSequence: true,
  },
  {
    id: "validated-topic-id",
    reason: "CreateTopics with `validateOnly`: Kafka returns the random id that the topic would have had. Weir returns none.",
    apis: ["CreateTopics"],
    path: /^topics\[\]\.topicId$/,
    permits: ({ request, weir }) => asNode(request).validateOnly === true && !isChosen(weir),
  },
  {
    id: "remote-tier",
    shown: "noticeable",
    reason:
      "ListOffsets with the special timestamps of tiered storage (-4, -5, -6): Weir treats its segment objects as the remote tier. The Kafka that is compared has no remote tier.",
    apis: ["ListOffsets"],
    path: /^topics\[\]\.partitions\[\]\.(?:offset|leaderEpoch)$/,
    permits: ({ request, weirOwners }) => [-4n, -5n, -6n].includes(askedTimestamp(request, weirOwners)),
  },
  {
    id: "aborted-without-records",
    reason: "Fetch responses without records: the list of aborted transactions can differ. Clients ignore it without records.",
    apis: ["Fetch"],
    path: /^responses\[\]\.partitions\[\]\.abortedTransactions/,
    permits: ({ weirOwners, kafkaOwners }) => isWithoutRecords(weirOwners[0]) && isWithoutRecords(kafkaOwners[0]),
  },
  {
    id: "cut-batch",
    reason:
      "Kafka cuts the last batch of a partition at the size limit, and clients discard the incomplete batch. Weir ends with a complete batch, which leaves space for other partitions.",
    apis: ["Fetch"],
    path: fetchedContent,
    permits: ({ weirOwners, kafkaOwners }) => !hasCutBatch(weirOwners.at(-1)) && hasCutBatch(kafkaOwners.at(-1)),
  },
  {
    id: "time-of-deleted-records",
    shown: "noticeable",
    reason:
      "ListOffsets for the greatest timestamp: Kafka can return a record that DeleteRecords has deleted. Weir returns one that can be read.",
    apis: ["ListOffsets"],
    path: /^topics\[\]\.partitions\[\]\.(?:offset|leaderEpoch|timestamp)$/,
    permits: isTimeOfDeleted,
  },
  {
    id: "negative-partition-limit",
    reason: "Kafka answers a negative size limit for a partition with UNKNOWN_SERVER_ERROR. Weir treats it as 0.",
    apis: ["Fetch"],
    path: /^responses/,
    permits: ({ request, kafkaOwners }) => holds(request, '"partitionMaxBytes":-1') && holds(kafkaOwners.at(-1), '"errorCode":-1,'),
  },
  {
    id: "features-without-effect",
    shown: "noticeable",
    reason: "ApiVersions: Weir does not list the features `kraft.version` and `eligible.leader.replicas.version`.",
    apis: ["ApiVersions"],
    path: /^(?:supportedFeatures|finalizedFeatures)\[\]items$/,
    permits: ({ weir, kafka }) => (weir as string[]).every((key) => (kafka as string[]).includes(key)),
  },
  {
    id: "auto-creation-at-once",
    shown: "noticeable",
    reason:
      "Metadata with automatic topic creation: Weir returns the new topic at once. Kafka first returns UNKNOWN_TOPIC_OR_PARTITION, and the client has to ask again.",
    apis: ["Metadata"],
    path: /^topics\[\]\./,
    permits: ({ weirOwners, kafkaOwners, request }) =>
      asNode(request).allowAutoTopicCreation === true &&
      weirOwners.some((one) => one.errorCode === 0) &&
      kafkaOwners.some((one) => one.errorCode === 3),
    endsSequence: true,
  },
  {
    id: "features-epoch",
    shown: "chosen",
    reason: "the epoch of finalized features, which is an offset in each server's metadata log",
    apis: ["ApiVersions"],
    path: /^finalizedFeaturesEpoch$/,
    permits: () => true,
  },
  {
    id: "written-anew",
    reason:
      "If the topic's `compression.type` makes the server recompress a batch, the compressed bytes differ, because the libraries differ. Kafka also changes the batch's base timestamp to that of its first record.",
    apis: ["Fetch"],
    path: /\.records\.batches\[\]\.(?:batchLength|payload|baseTimestamp)$/,
    permits: ({ weirOwners, kafkaOwners }) => isWrittenAnew(weirOwners[0], kafkaOwners[0]),
  },
  {
    id: "written-anew-limits",
    reason: "Recompressed batches have other sizes, so a size limit can end the response at another batch.",
    apis: ["Fetch"],
    path: fetchedContent,
    permits: ({ weirOwners, kafkaOwners }) => haveOtherSizes(weirOwners.at(-1), kafkaOwners.at(-1)),
  },
  {
    id: "aborted-beyond-records",
    reason: "Kafka's list of aborted transactions can include transactions behind the returned records. Weir's list ends with the records.",
    apis: ["Fetch"],
    path: /\.abortedTransactions\[\]items$/,
    permits: ({ weir, kafka, weirOwners }) => isShorterOnlyBeyondRecords(weir as string[], kafka as string[], weirOwners[0]),
  },
  {
    id: "malformed-compressed-record",
    shown: "noticeable",
    reason: "Produce: Weir rejects a compressed batch with a wrong record length. Kafka accepts it, and its consumers fail on it.",
    apis: ["Produce"],
    path: /partitionResponses\[\]\./,
    permits: ({ weirOwners, kafkaOwners, request }) =>
      innermost(weirOwners).errorCode === 87 && hasPassedStructure(innermost(kafkaOwners)) && hasMalformedRecord(request),
    endsSequence: true,
  },
  {
    id: "time-in-message",
    shown: "chosen",
    reason: "times within error messages",
    apis: ["Produce"],
    path: /(?:errorMessage|batchIndexErrorMessage)$/,
    permits: ({ weir, kafka }) => haveSameText(weir, kafka),
  },
  {
    id: "told-as-abortable",
    reason:
      "Kafka checks several transactions in one internal request and applies one result to all of them. Some clients then receive TRANSACTION_ABORTABLE or INVALID_TXN_STATE where Weir returns the specific error.",
    apis: ["TxnOffsetCommit", "Produce"],
    path: /error(?:Code|Message)$/,
    permits: ({ kafka, weirOwners, kafkaOwners }) =>
      isToldOtherwise(innermost(weirOwners).errorCode, innermost(kafkaOwners).errorCode, kafka),
  },
  {
    id: "commit-after-abort",
    shown: "noticeable",
    reason:
      "EndTxn from version 5: a commit after the coordinator has aborted the transaction, as after its timeout, gets PRODUCER_FENCED. Kafka 4.4 returns INVALID_TXN_STATE, which ends a Kafka Streams application (KAFKA-20785).",
    apis: ["EndTxn"],
    path: /^errorCode$/,
    permits: ({ version, request, weir, kafka }) => version >= 5 && (request as Node).committed === true && weir === 90 && kafka === 48,
  },
  {
    id: "markers-under-way",
    reason:
      "DescribeTransactions while a transaction ends: Kafka lists the partitions whose markers are not written yet. Weir lists all partitions.",
    apis: ["DescribeTransactions"],
    path: /^transactionStates\[\]\.topics\[\](?:items|\.partitions\[\]items)$/,
    permits: ({ weir, kafka, weirOwners }) =>
      weirOwners.some((one) => String(one.transactionState).startsWith("Prepare")) && isSubset(kafka as string[], weir as string[]),
  },
  {
    id: "partition-twice",
    reason: "If a Produce request contains a partition of an unknown topic id twice, Kafka returns one error and Weir returns two.",
    apis: ["Produce"],
    path: /^responses\[\]\.partitionResponses\[\](?:items|length)$/,
    permits: ({ weir, kafka, weirOwners }) =>
      codesOf(weirOwners.at(-1)).includes(100) && (weir as unknown[]).length > (kafka as unknown[]).length,
  },
  {
    id: "uniform",
    shown: "noticeable",
    reason:
      "Assignor `uniform`: members can get other partitions than in Kafka, where it depends on the order of hash maps. Weir distributes them at least as evenly and with no more moves.",
    apis: ["ConsumerGroupDescribe"],
    path: /^groups\[\]\.members\[\]\.(?:assignment|targetAssignment)\./,
    permits: ({ weirOwners, kafkaOwners }) => isAsFair(weirOwners, kafkaOwners),
  },
  {
    id: "under-way",
    reason:
      "During a rebalance, members can reach their new assignment in other steps: Kafka evaluates a subscription pattern in the background, Weir in the heartbeat that contains it. The result is compared when the rebalance is complete.",
    apis: ["ConsumerGroupHeartbeat"],
    path: /^(?:memberEpoch$|assignment)/,
    permits: ({ isUnderWay, weirOwners, kafkaOwners }) =>
      isUnderWay && [weirOwners, kafkaOwners].every((owners) => owners.at(-1)?.errorCode === 0),
  },
];

/** One request and what Weir answered. */
export interface Exchange {
  readonly api: string;
  readonly request: unknown;
  readonly weir: unknown;
  readonly step: Step;
}

/** After these the servers hold different things, whether or not the answers show it: nothing from there on is compared. */
export const partings: readonly (Shown & { readonly hasParted: (exchange: Exchange) => boolean })[] = [
  {
    id: "half-made-group",
    reason:
      "After a rejected offset commit to a new group, Kafka keeps the empty group in memory: OffsetDelete finds it, DescribeGroups does not. Weir creates no group.",
    hasParted: leavesHalfMadeGroup,
  },
  {
    id: "moved-in-time",
    reason:
      "A batch that claims LogAppendTime (no client sends one) and is recompressed: Kafka sets all its records to the greatest time. Weir keeps their times.",
    hasParted: ({ step, weir }) => step.parts === true && codesOf(weir).includes(0),
  },
];
