/** The faults of a run with a share group. Each resolves when the cluster is whole again, and answers what can cause a repeated delivery. */
import { alterPartitionReassignmentsApi } from "../../../src/protocol/messages/alter-partition-reassignments.ts";
import { connectTo } from "../../support/queues.ts";
import { readMetadata } from "../../support/raw-client.ts";
import type { Cluster, ClusterBroker } from "../cluster/brokers.ts";
import { waitUntil } from "../cluster/stage.ts";
import type { Fault } from "./history.ts";

export interface FaultStage {
  readonly cluster: Cluster;
  readonly topic: string;
  readonly deadLetterTopic: string;
  /** The broker whose turn it is. */
  readonly victim: ClusterBroker;
  /** Resolves when members have received new records of every partition. */
  waitFlowing(): Promise<void>;
}

const addressOf = ({ cluster, victim }: FaultStage): string => cluster.bootstrap.split(",")[cluster.brokers.indexOf(victim)] ?? "";

async function kill(stage: FaultStage, isTakenOver: boolean): Promise<Fault[]> {
  const fromMs = Date.now();
  await stage.victim.kill();
  const untilMs = Date.now() + 1;
  if (isTakenOver) await stage.waitFlowing();
  await stage.victim.start();
  return [{ kind: "kill", broker: addressOf(stage), fromMs, untilMs }];
}

async function drain(stage: FaultStage): Promise<Fault[]> {
  const fromMs = Date.now();
  stage.victim.signal("SIGTERM");
  const code = await stage.victim.waitExit();
  if (code !== 0) throw new Error(`broker ${stage.victim.nodeId} ended with ${code} after SIGTERM`);
  const untilMs = Date.now() + 1;
  await stage.victim.start();
  return [{ kind: "move", broker: addressOf(stage), fromMs, untilMs }];
}

/** Gives each partition of `names` to the next broker. */
async function move({ cluster }: FaultStage, names: readonly string[]): Promise<void> {
  using connection = await connectTo(cluster.bootstrap);
  const readLeaders = async () => {
    const { topics, brokers } = await readMetadata(connection, names);
    if (brokers.length < cluster.brokers.length) throw new Error("a broker is missing");
    return names.map((name) => topics.find((topic) => topic.name === name)?.partitions ?? []);
  };
  let before: Awaited<ReturnType<typeof readLeaders>> = [];
  await waitUntil("every partition has an owner", async () => {
    before = await readLeaders();
    return before.every((partitions) => partitions.length > 0 && partitions.every(({ leaderId }) => leaderId > 0));
  });
  const topics = names.map((name, index) => ({
    name,
    partitions: (before[index] ?? []).map(({ partitionIndex, leaderId }) => ({
      partitionIndex,
      replicas: [(leaderId % cluster.brokers.length) + 1],
    })),
  }));
  const request = { timeoutMs: 60_000, allowReplicationFactorChange: true, topics };
  const answer = await connection.request(alterPartitionReassignmentsApi, 0, request);
  const refused = [answer, ...answer.responses.flatMap(({ partitions }) => partitions)].find(({ errorCode }) => errorCode !== 0);
  if (refused !== undefined) throw new Error(`a move was refused: ${refused.errorMessage}`);
  await waitUntil(`${names.join(" and ")} have moved`, async () =>
    (await readLeaders()).every((partitions, topic) =>
      partitions.every(({ leaderId, leaderEpoch }, index) => leaderId > 0 && leaderEpoch > (before[topic]?.[index]?.leaderEpoch ?? 0)),
    ),
  );
}

export const queueFaults: readonly { readonly about: string; run(stage: FaultStage): Promise<Fault[]> }[] = [
  { about: "kill -9 of a broker, which is taken over", run: (stage) => kill(stage, true) },
  {
    about: "move of the queue's partitions",
    async run(stage) {
      const fromMs = Date.now();
      await move(stage, [stage.topic]);
      return [{ kind: "move", fromMs, untilMs: Date.now() + 1 }];
    },
  },
  {
    // Locks survive it, so it excuses no delivery.
    about: "move of the stored state, the group and the dead-letter topic",
    async run(stage) {
      const fromMs = Date.now();
      await move(stage, ["__share_group_state", "__consumer_offsets", stage.deadLetterTopic]);
      return [{ kind: "move", broker: "none", fromMs, untilMs: Date.now() + 1 }];
    },
  },
  { about: "kill -9 of a broker, which restarts at once", run: (stage) => kill(stage, false) },
  { about: "SIGTERM of a broker", run: drain },
];
