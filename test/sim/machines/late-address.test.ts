// Slow: `npm test` leaves this file to CI.
/** Brokers whose advertised address works only some time after their start. All times are virtual. */

import { expect, test } from "bun:test";
import { listMarks } from "../../../src/metadata/balance/marks.ts";
import { toText } from "../../../src/protocol/causes/conditions.ts";
import type { SimHost } from "../world/sim-hosts.ts";
import { describeCluster, listEvents, onBuckets, TOPIC } from "./failure-scripts.ts";
import { ScriptedHosts } from "./scripted-hosts.ts";
import { SteadyProducer } from "./steady-clients.ts";

const TIMEOUT_MS = 300_000;
const PORT = 9092;

/** A cluster under a steady load. It notes each partition that is not served for 3 s. */
class Stage {
  readonly cluster: ScriptedHosts;
  readonly stalled = new Set<number>();
  readonly #producer: SteadyProducer;

  constructor(brokerCount: number) {
    const sizes = { uploadIntervalMs: 10_000, snapshotEverySlots: 100 };
    this.cluster = new ScriptedHosts({
      hosts: onBuckets(brokerCount),
      settings: ["auto.leader.rebalance.enable=true", "drain.linger.ms=2000"],
      sizes,
    });
    this.cluster.createTopic(1, TOPIC, 6);
    // A real client asks a broker to which it has a connection.
    const pickBootstrap = () => this.cluster.image.getBroker(this.cluster.listOwners(TOPIC)[0]!)!.listeners[0]!;
    this.#producer = new SteadyProducer(this.cluster, TOPIC, { everyMs: 1_000, pickBootstrap });
    this.cluster.run(12_000);
  }

  until(what: string, isDone: () => boolean, withinMs: number): void {
    const look = (): boolean => {
      for (const partition of this.#producer.listUnserved()) this.stalled.add(partition);
      return isDone();
    };
    this.cluster.runUntil(what, look, withinMs);
  }

  run(forMs: number): void {
    const endMs = this.cluster.scheduler.nowMs + forMs;
    this.until("the time has passed", () => this.cluster.scheduler.nowMs >= endMs, forMs + 5_000);
  }

  stop(host: SimHost): void {
    this.cluster.brokers.drain(host);
    this.until("it has ended", () => host.current === undefined, 30_000);
  }

  start(host: SimHost): void {
    this.cluster.brokers.startBroker(host);
    this.until("it serves", () => host.current?.broker !== undefined, 30_000);
  }

  after(delayMs: number, act: () => void): void {
    this.cluster.scheduler.post(undefined, delayMs, "test.later", act);
  }

  /** Of the broker that registered last. */
  get newest() {
    const { image } = this.cluster;
    const broker = image.brokers().toSorted((left, right) => right.brokerEpoch - left.brokerEpoch)[0]!;
    return { partitionCount: image.countPartitionsOf(broker.walId), marks: listMarks(image, broker) };
  }

  get isWhole(): boolean {
    return new Set(this.cluster.listOwners(TOPIC)).size === this.cluster.hosts.length && this.cluster.hosts.every(isReady);
  }

  /** The marks that brokers have taken, apart from `leaving`. */
  listMarkings(): readonly unknown[] {
    return listEvents(this.cluster, "broker.marked").flatMap(({ fields }) => (fields.mark === "leaving" ? [] : [fields.mark]));
  }
}

const isReady = (host: SimHost): boolean => host.current?.broker?.getReadinessProblems().length === 0;

test.each([
  [3, 30, "refuse"],
  [3, 120, "drop"],
  [2, 30, "drop"],
  [2, 120, "refuse"],
] as const)(
  "a rolling restart of %d brokers whose addresses work after %d s (%s) stalls no client",
  (brokerCount, lateSeconds, how) => {
    const stage = new Stage(brokerCount);
    let worksMs = 0;
    for (const host of stage.cluster.hosts) {
      stage.stop(host);
      stage.after(1_000 * lateSeconds, stage.cluster.network.breakAddress(host.address, PORT, how));
      worksMs = stage.cluster.scheduler.nowMs + 1_000 * lateSeconds;
      stage.start(host);
      stage.until("it is ready", () => isReady(host), 130_000);
    }
    stage.until("all are ready and have partitions", () => stage.isWhole, worksMs + 20_000 - stage.cluster.scheduler.nowMs);
    stage.run(10_000);
    expect({ stalled: [...stage.stalled], markings: stage.listMarkings(), marks: stage.newest.marks }).toEqual({
      stalled: [],
      markings: Array(brokerCount).fill("unproven"),
      marks: [],
    });
  },
  TIMEOUT_MS,
);

test(
  "load balancers that serve only ready brokers let a rolling restart end, and stall no client",
  () => {
    const stage = new Stage(3);
    for (const host of stage.cluster.hosts) {
      stage.stop(host);
      const mend = stage.cluster.network.breakAddress(host.address, PORT, "drop");
      stage.start(host);
      stage.until("it is ready", () => isReady(host), 35_000);
      stage.after(30_000, mend);
    }
    stage.until("all are ready and have partitions", () => stage.isWhole, 50_000);
    expect([...stage.stalled]).toEqual([]);
  },
  TIMEOUT_MS,
);

test(
  "a name that gets another address waits for the caches that only clients have",
  () => {
    const stage = new Stage(2);
    const { cluster } = stage;
    const addNamed = (): SimHost => {
      const host = cluster.add({ kind: "s3", settings: [`advertised.listeners=PLAINTEXT://weir-2:${PORT}`] });
      cluster.network.names.set("weir-2", host.address);
      stage.start(host);
      return host;
    };
    const first = addNamed();
    stage.until("it is filled", () => stage.newest.partitionCount > 0, 10_000);
    stage.stop(first);
    cluster.brokers.lose(first);
    const second = addNamed();
    cluster.network.shutOutClients(second.address, "drop");
    stage.after(29_000, () => cluster.network.admitClients(second.address));
    expect(second.current!.broker!.getReadinessProblems().map(toText).join()).toContain("advertised.dns.ttl.ms");
    stage.until("it is ready and filled", () => stage.isWhole, 45_000);
    stage.run(10_000);
    expect({ stalled: [...stage.stalled], markings: stage.listMarkings() }).toEqual({ stalled: [], markings: ["unproven"] });
  },
  TIMEOUT_MS,
);

test.each([
  ["can", false],
  ["cannot", true],
])(
  "where brokers %s reach client listeners, a new broker and a restarted one are filled within seconds, without a mark",
  (_, isClosed) => {
    const stage = new Stage(2);
    const { cluster } = stage;
    const host = cluster.add({ kind: "s3" });
    if (isClosed) for (const { address } of cluster.hosts) cluster.network.shutOutBrokers(address, PORT);
    stage.start(host);
    stage.until("the new one is filled", () => stage.isWhole, 10_000);
    stage.stop(host);
    stage.start(host);
    stage.until("the restarted one is filled", () => stage.isWhole, 10_000);
    expect({ stalled: [...stage.stalled], markings: stage.listMarkings() }).toEqual({ stalled: [], markings: [] });
  },
  TIMEOUT_MS,
);

test(
  "a broker whose address never works is hidden from clients, is tried after 5 minutes, and is used once its address works",
  () => {
    const stage = new Stage(2);
    const { cluster } = stage;
    const host = cluster.add({ kind: "s3" });
    const mend = cluster.network.breakAddress(host.address, PORT, "refuse");
    stage.start(host);
    stage.run(290_000);
    expect({ ...stage.newest, stalled: [...stage.stalled], isReady: isReady(host), named: describeCluster(cluster, 1).brokers }).toEqual({
      partitionCount: 0,
      marks: ["unproven"],
      stalled: [],
      isReady: true,
      named: [1, 2],
    });
    stage.until("it is unreachable", () => stage.newest.marks.includes("unreachable"), 50_000);
    stage.run(60_000);
    expect({ ...stage.newest, isReady: isReady(host) }).toEqual({ partitionCount: 0, marks: ["unreachable"], isReady: false });
    mend();
    stage.until("it is ready and filled", () => stage.isWhole, 12_000);
  },
  TIMEOUT_MS,
);

test(
  "a load balancer that fails for a while, and then serves only ready brokers, gets its broker back",
  () => {
    const stage = new Stage(2);
    const { network } = stage.cluster;
    const host = stage.cluster.hosts[1]!;
    const mend = network.breakAddress(host.address, PORT, "refuse");
    stage.until("it is unreachable", () => stage.newest.marks.includes("unreachable"), 45_000);
    stage.run(15_000);
    expect({ ...stage.newest, isReady: isReady(host) }).toEqual({ partitionCount: 0, marks: ["unreachable"], isReady: true });
    mend();
    stage.until("it is filled", () => stage.isWhole, 12_000);
  },
  TIMEOUT_MS,
);

test(
  "a broker that restarts with its partitions gives them away while its address does not work",
  () => {
    const stage = new Stage(2);
    const { cluster } = stage;
    const host = cluster.add({ kind: "device" });
    stage.start(host);
    stage.until("it is filled", () => stage.isWhole, 10_000);
    cluster.brokers.crash(host);
    cluster.brokers.boot(host);
    cluster.network.breakAddress(host.address, PORT, "refuse");
    stage.start(host);
    stage.until("it has given them away", () => stage.newest.partitionCount === 0, 5_000);
    expect(stage.listMarkings()).toEqual(["unproven"]);
  },
  TIMEOUT_MS,
);
