/** The operator's commands, and when each is possible. Each one keeps the model of its topic true. */
import { changeConfigs, topicResource } from "../../../src/client/admin/configs.ts";
import { findDeleted, undeleteTopic } from "../../../src/client/admin/deleted-topics.ts";
import { createFork } from "../../../src/client/admin/fork.ts";
import { createTopic, deleteRecords, deleteTopic } from "../../../src/client/admin/topic-changes.ts";
import { LATEST } from "../../../src/client/consumer.ts";
import { askLinks } from "../../../src/client/links/ask-links.ts";
import type { LinkQuestion } from "../../../src/protocol/links/link-call.ts";
import type { Region } from "../links/two-regions.ts";
import { commit, drainQueue, getQueueName, transact, write } from "./applications.ts";
import { checkRecords, checkTopic } from "./checks.ts";
import { type Feature, notYet, PARTITIONS, type Stage } from "./stage.ts";
import { closeAndReopen, reachLimit } from "./tenants.ts";
import { getEnd, makePartitions, type TopicModel, toStoredName } from "./topic-model.ts";

export interface Command {
  readonly weight: number;
  readonly needs?: Feature;
  isPossible?(topic: TopicModel): boolean;
  run(stage: Stage, topic: TopicModel): void;
}

const GROUP_RESOURCE = 32;
const COMPACTION = { "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01", "segment.ms": "5000" };

const listTableSettings = ({ table }: TopicModel): [string, string][] =>
  table === undefined ? [] : Object.entries({ "weir.table": table, "weir.table.interval.ms": "3000", "weir.table.history.ms": "0" });

export function makeTopic(stage: Stage, name: string): TopicModel {
  const { features, random, regions } = stage;
  const isCompacted = features.has("compaction") && random.chance(50);
  const mode = isCompacted || random.chance(30) ? "upsert" : "append";
  const hasLinks = features.has("links");
  const [shortName, tenant] = name.split(".").reverse();
  const topic: TopicModel = {
    tenant,
    ...{ name, isCompacted, partitions: makePartitions(shortName!), table: features.has("tables") && random.chance(70) ? mode : undefined },
    ...{ home: hasLinks && random.chance(30) ? regions.west : regions.east, away: hasLinks ? "copy" : "nothing" },
  };
  const { home } = topic;
  const settings = [...Object.entries(isCompacted ? COMPACTION : {}), ...listTableSettings(topic)];
  stage.insist(home, `${name} exists`, async (client) => {
    if (home.image.getTopic(name) === undefined) await createTopic(client, { name, partitions: PARTITIONS, settings });
  });
  const queue = { title: "the queue", resourceType: GROUP_RESOURCE, resourceName: toStoredName(topic, getQueueName(topic)) };
  const ofQueue = Object.entries({ "share.auto.offset.reset": "earliest", "share.isolation.level": "read_committed" });
  for (const region of hasLinks ? [home, stage.getOther(home)] : [home]) {
    if (features.has("queues")) stage.insist(region, "the queue has its settings", (client) => changeConfigs(client, queue, ofQueue));
    if (region !== home && topic.table !== undefined)
      stage.insist(region, "the copy has a table", (client) => changeConfigs(client, topicResource(name), listTableSettings(topic)));
  }
  return topic;
}

function expectDone(stage: Stage, region: Region, question: Extract<LinkQuestion, { readonly topics: readonly string[] }>): void {
  stage.insist(region, `${question.verb} of ${question.topics} is done`, async (client) => {
    const { topics } = await askLinks(client, question);
    if (topics[0]?.outcome !== "done" && topics[0]?.outcome !== "unchanged") notYet(JSON.stringify(topics));
  });
}

/** The copy has caught up before, as `weir link verify` shows it, so a failover loses nothing either. */
function switchHome(stage: Stage, topic: TopicModel, verb: "promote" | "failover"): void {
  checkTopic(stage, topic);
  const [copy, link] = [stage.getOther(topic.home), { name: topic.home.name, topics: [topic.name] }];
  expectDone(stage, copy, verb === "failover" ? { verb, ...link, acceptsLoss: true } : { verb, ...link, isDryRun: false, isForced: true });
  topic.home = copy;
  topic.away = "former";
  // Of a share group only the start offsets move, and they may be old.
  for (const { accepted } of topic.partitions) accepted.clear();
}

function resync(stage: Stage, topic: TopicModel): void {
  const former = stage.getOther(topic.home);
  expectDone(stage, former, { verb: "resync", name: topic.home.name, topics: [topic.name] });
  topic.away = "copy";
  checkTopic(stage, topic);
}

function fork(stage: Stage, topic: TopicModel): void {
  const region = topic.away === "copy" && stage.random.chance(50) ? stage.getOther(topic.home) : topic.home;
  const name = toStoredName(topic, `fork-${stage.history.operationCount}`);
  checkRecords(stage, region, topic);
  stage.insist(region, `${name} exists`, async (client) => {
    if (region.image.getTopic(name) !== undefined) return;
    const [source = notYet("the topic is unknown")] = await client.owners([topic.name]);
    await createFork(client, source, { name, settings: [], at: { kind: "place", timestamp: LATEST }, isUncleaned: false });
  });
  checkRecords(stage, region, topic, name);
  stage.insist(region, `${name} is purged`, (client) => region.image.getTopic(name) && deleteTopic(client, name, true));
}

/** Only uploaded records come back. A share group gets the accepted records above its start offset again. */
function deleteAndUndelete(stage: Stage, topic: TopicModel): void {
  const { home, name } = topic;
  checkTopic(stage, topic);
  const { topicId } = home.image.getTopic(name)!;
  stage.insist(home, `${name} is uploaded`, () => {
    const tails = topic.partitions.filter(
      (model) => home.image.getPartitionState(topicId, model.partition)!.committedEndOffset <= getEnd(model) - 1,
    );
    return tails.length === 0 || notYet("it has a tail");
  });
  stage.insist(home, `${name} is deleted`, (client) => home.image.getTopic(name) && deleteTopic(client, name));
  home.run(stage.random.nextInt(5_000));
  stage.insist(home, `${name} is back`, async (client) => {
    if (home.image.getTopic(name) !== undefined) return;
    await undeleteTopic(client, (await findDeleted(client, { name, topicId }))[0]!, { name, settings: [] });
  });
  for (const { accepted } of topic.partitions) accepted.clear();
  checkTopic(stage, topic);
}

/** Copies and tables have the records before they are deleted. */
function trim(stage: Stage, topic: TopicModel): void {
  checkTopic(stage, topic);
  const model = stage.random.pick(topic.partitions);
  const { offset = 0 } = model.records[stage.random.nextInt(Math.max(1, model.records.length))] ?? {};
  if (offset <= model.startOffset) return;
  model.startOffset = offset;
  stage.insist(topic.home, "records are deleted", (client) => deleteRecords(client, topic.name, model.partition, BigInt(offset)));
}

const isCopied = ({ away }: TopicModel): boolean => away === "copy";

export const COMMANDS = {
  write: { weight: 30, run: write },
  transaction: { weight: 12, needs: "transactions", run: transact },
  commit: { weight: 15, run: commit },
  queue: { weight: 8, needs: "queues", run: drainQueue },
  check: { weight: 3, run: checkTopic },
  trim: { weight: 4, isPossible: ({ isCompacted, away }) => !isCompacted && away !== "former", run: trim },
  fork: { weight: 4, needs: "forks", run: fork },
  undelete: { weight: 5, needs: "undelete", isPossible: (topic) => !isCopied(topic), run: deleteAndUndelete },
  promotion: { weight: 5, isPossible: isCopied, run: (stage, topic) => switchHome(stage, topic, "promote") },
  failover: { weight: 3, isPossible: isCopied, run: (stage, topic) => switchHome(stage, topic, "failover") },
  resync: { weight: 10, isPossible: ({ away }) => away === "former", run: resync },
  close: { weight: 4, isPossible: ({ tenant }) => tenant !== undefined, run: closeAndReopen },
  limit: { weight: 4, isPossible: ({ tenant }) => tenant !== undefined, run: reachLimit },
} satisfies Record<string, Command>;

export const COMMAND_NAMES = Object.keys(COMMANDS);
