/**
 * The balancer with 100 brokers and 50,000 partitions, on brokers without records and with a virtual clock. It prints how long the
 * cluster takes to become even, and for how long a plan holds the event loop.
 *
 *   bun test/bench/planner.ts
 */
import { Situation } from "../../src/cluster/balance/situation.ts";
import { MB, ModelCluster } from "../unit/cluster/balance/model-cluster.ts";
import { SeededRandom } from "../unit/support/seeded-random.ts";

const [BROKERS, TOPICS, PARTITIONS_PER_TOPIC] = [100, 500, 100];

const planTimes: number[] = [];
const { plan } = Situation.prototype;
/** The calls to the givers are left out, because other brokers answer them. */
Situation.prototype.plan = async function timed(request) {
  const answers = new Map<number, Awaited<ReturnType<typeof request.askWork>>>();
  for (const { nodeId } of this.usages) answers.set(nodeId, await request.askWork(nodeId));
  await Bun.sleep(0);
  const began = process.threadCpuUsage();
  const planned = await plan.call(this, { ...request, askWork: async (nodeId) => answers.get(nodeId) });
  const { user, system } = process.threadCpuUsage(began);
  planTimes.push((user + system) / 1000);
  return planned;
};

async function grow(from: number): Promise<string> {
  const random = new SeededRandom(from);
  const names = Array.from({ length: TOPICS }, (_, topic) => `topic-${topic}`);
  const ownersOf = (topic: number) =>
    Array.from({ length: PARTITIONS_PER_TOPIC }, (_, at) => 1 + ((topic * PARTITIONS_PER_TOPIC + at) % from));
  // Topics differ by a factor of 500, and the partitions of one by a factor of 3.
  const works = new Map(names.map((name, rank) => [name, ownersOf(0).map(() => ((15 * MB) / (rank + 1)) * (0.5 + random.nextFloat()))]));
  const getWork = (topic: string, partition: number): number => works.get(topic)![partition]!;
  const topics = Object.fromEntries(names.map((name, topic) => [name, ownersOf(topic)]));
  const cluster = new ModelCluster({
    brokers: from,
    topics,
    getWork: (topic, at) => getWork(topic, at) * (0.7 + 0.6 * random.nextFloat()),
  });
  const pass = async (seconds: number): Promise<void> => {
    for (let step = 0; step < seconds * 5; step++) await cluster.pass(0.2).then(() => Bun.sleep(0));
  };
  await pass(20);
  const movedBefore = cluster.moved.length;
  planTimes.length = 0;
  cluster.join(BROKERS - from);
  let seconds = 0;
  for (; seconds < 300 && cluster.getDeviation(getWork) >= 0.1; seconds++) await pass(1);
  const times = planTimes.toSorted((left, right) => left - right);
  const cells = [
    `${from} to ${BROKERS}`,
    seconds,
    cluster.moved.length - movedBefore,
    times.length,
    times[times.length >> 1],
    times.at(-1),
  ];
  return `| ${cells.map((cell) => (typeof cell === "number" ? Math.round(cell) : cell)).join(" | ")} |`;
}

console.log(
  "| Brokers | Seconds until all are within 10 % | Moves | Plans | CPU ms of a plan, median | Maximum |\n|---|---|---|---|---|---|",
);
for (const from of [99, 90, 50]) console.log(await grow(from));
