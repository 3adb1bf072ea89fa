/** The rows of `../features.ts` that manage topics, groups, subjects, backups and links, and the console's pages. */
import { forEachAtOnce } from "../../../src/base/collections/lists.ts";
import { fillOnce, SCHEMA } from "./record-rows.ts";
import { expectCount, type Row, type Stage } from "./stage.ts";

const GROUPS = 50;
const TOPICS = 50;
const SUBJECTS = 50;

const listNames = (prefix: string, count: number): string[] => Array.from({ length: count }, (_, index) => `${prefix}-${index}`);

/** Returns the command that gives each of `count` groups an offset in the same three partitions. */
async function prepareReset(stage: Stage, prefix: string, count: number): Promise<string> {
  await fillOnce(stage, "followed", 3, 100);
  const file = stage.writeLines(`${prefix}.csv`, 3 * count, (at) => `${prefix}-${Math.floor(at / 3)},followed,${at % 3},1`);
  return `weir group reset --from-file ${file} --create --output json`;
}

const makeGroups = (stage: Stage, prefix: string, count: number) =>
  stage.once(prefix, async () => stage.run(await prepareReset(stage, prefix, count)));

const makeTopics = (stage: Stage, count: number) =>
  stage.once("topics", () =>
    forEachAtOnce(listNames("shop.topic", count), 32, (name) => stage.ask("/api/v1/topics", { name, partitions: 3 })),
  );

const startSource = (stage: Stage) => stage.once("source", () => stage.startBroker("source"));

const register = (stage: Stage, subjects: readonly string[], broker = stage.brokers[0]!) =>
  forEachAtOnce(subjects, 8, (subject) => {
    const schema = JSON.stringify({ ...SCHEMA, doc: subject });
    return stage.ask(`/registry/subjects/${subject}/versions`, { schema }, undefined, broker);
  });

const backUp = (stage: Stage, prefix: string) => stage.run(`offline backup create '${stage.urlOf(prefix)}' --config cluster.properties`);

/** Compaction leaves one object for each partition. */
async function compact(stage: Stage, partitions: number): Promise<void> {
  await stage.run("weir config set topic compacted cleanup.policy=compact segment.ms=1");
  await stage.until(
    () => stage.readMetric("weir_compaction_runs_total"),
    (runs) => runs >= partitions,
  );
}

async function makeObjects(stage: Stage, count: number): Promise<void> {
  await fillOnce(stage, "compacted", count);
  await stage.awaitUploads();
  await compact(stage, count);
}

type SetUp = (stage: Stage, size: number) => Promise<unknown>;

/** A row whose work is one command, or the GET of a path below /api/v1. */
const row = (name: string, size: number, setUp: SetUp, what: string): Row => ({
  name,
  size,
  async prepare(stage, count) {
    await setUp(stage, count);
    return () => (what.startsWith("/") ? stage.ask(`/api/v1${what}`) : stage.run(what));
  },
});

const withGroups: SetUp = (stage, count) => makeGroups(stage, "listed", count);
const withPartitions: SetUp = (stage, count) => fillOnce(stage, "wide", count);

export const ADMIN_ROWS: readonly Row[] = [
  {
    name: "weir schema import: subjects",
    size: SUBJECTS,
    async prepare(stage, count) {
      const source = await startSource(stage);
      await register(stage, listNames("imported", count), source);
      // The ids of this cluster's own schemas would collide with the source's.
      const target = await stage.startBroker("target");
      return async () => {
        await stage.run(`weir schema import --from http://127.0.0.1:${source.httpPort}/registry`, target);
        expectCount("subjects", (await stage.ask("/registry/subjects", undefined, undefined, target)).length, count);
      };
    },
  },
  row("the console's subjects: subjects", SUBJECTS, (stage, count) => register(stage, listNames("subject", count)), "/subjects"),
  {
    name: "weir group reset --from-file: groups",
    size: GROUPS,
    async prepare(stage, count) {
      const line = await prepareReset(stage, "reset", count);
      return async () => expectCount("groups", JSON.parse(await stage.run(line)).groups.length, count);
    },
  },
  row("weir group list: groups", GROUPS, withGroups, "weir group list"),
  row("the console's groups: groups", GROUPS, withGroups, "/groups"),
  {
    name: "weir group delete: groups",
    size: GROUPS,
    async prepare(stage, count) {
      await makeGroups(stage, "deleted", count);
      return () => stage.run(`weir group delete ${listNames("deleted", count).join(" ")}`);
    },
  },
  row("weir topic list: topics", TOPICS, makeTopics, "weir topic list"),
  row("the console's topics: topics", TOPICS, makeTopics, "/topics"),
  row("the console's overview: topics", TOPICS, makeTopics, "/cluster"),
  row("weir topic describe: partitions", 100, withPartitions, "weir topic describe wide"),
  row("weir consume --last 20: partitions", 100, withPartitions, "weir consume wide --last 20"),
  row("the console's topic: partitions", 100, withPartitions, "/topics/wide"),
  row("the console's newest records: partitions", 100, withPartitions, "/topics/wide/records?last=20"),
  row("weir topic fork: partitions", 100, withPartitions, "weir topic fork wide forked"),
  {
    name: "log compaction: partitions",
    size: 100,
    async prepare(stage, partitions) {
      await fillOnce(stage, "compacted", partitions);
      return () => compact(stage, partitions);
    },
  },
  row("weir audit: objects", 100, makeObjects, "offline audit --config cluster.properties"),
  row("weir audit --scrub: objects", 100, makeObjects, "offline audit --scrub --config cluster.properties"),
  {
    name: "weir backup create: objects",
    size: 100,
    prepare: (stage, count) => makeObjects(stage, count).then(() => () => backUp(stage, "backup")),
  },
  {
    name: "weir restore --topic: partitions",
    size: 100,
    async prepare(stage, partitions) {
      await withPartitions(stage, partitions);
      await stage.awaitUploads();
      await backUp(stage, "backup");
      return () => stage.run(`weir restore --from '${stage.urlOf("backup")}' --topic wide --as restored`);
    },
  },
  {
    name: "weir link create, until it follows: topics",
    size: TOPICS,
    async prepare(stage, count) {
      const source = await startSource(stage);
      await forEachAtOnce(listNames("linked", count), 32, async (name) => {
        await stage.ask("/api/v1/topics", { name, partitions: 3 }, undefined, source);
        await stage.ask(`/api/v1/topics/${name}/records`, { name }, undefined, source);
      });
      return () => stage.run(`weir link create old --from ${source.bootstrap} --topic 'linked-*'; weir link status old --wait`);
    },
  },
  {
    name: "weir link verify: topics",
    size: TOPICS,
    prepare: async (stage) => () => stage.run("weir link verify old"),
  },
  row("weir link promote: topics", TOPICS, async () => {}, "weir link promote old --all"),
  row("weir tenant create --adopt: topics", TOPICS, makeTopics, "weir tenant create shop --adopt"),
];
