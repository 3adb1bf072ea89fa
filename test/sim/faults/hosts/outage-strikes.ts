/** Strikes at the cluster's bucket that outlast a lease, while the buckets of the zones work. */
import type { SimProcess } from "../../world/process.ts";
import { isPut, type StoreFate, type StoreRequest } from "../../world/store-rules.ts";
import { keepWriting, NO_VICTIM, tryPickVictim } from "./aiming.ts";
import type { Stage, Strike } from "./stage.ts";

export const OUTAGE_STRIKES = {
  /** If strikes take turns, a broker whose replica is in a fast bucket must keep its lease. Otherwise that is the finding "lease-lost". */
  "long-outage": async (stage) => {
    const { hosts, clients } = stage;
    const verdict = stage.openVerdict("long-outage");
    const isChecked = clients.scenario.hosts?.takesTurns === true && (await tryPickVictim(stage, () => true)) !== undefined;
    const owners = hosts.hosts.filter((host) => isChecked && hosts.tryFindFastBucket(host) !== undefined);
    if (owners.length === 0) verdict.end(isChecked ? "no replica is in a fast bucket" : NO_VICTIM);
    const processes = owners.map(({ current }) => current?.process);
    const watch = (process: SimProcess, event: string): void => {
      if (event === "broker.lease-lost" && processes.includes(process))
        clients.history.find("lease-lost", `${process.host} has its replica in a fast bucket, and only the cluster's bucket is down`);
    };
    const fate = pickFate(stage);
    hosts.launcher.eventListeners.add(watch);
    await stage.withStoreRule(({ isClusterBucket }) => (isClusterBucket ? fate : undefined), stage.sleep(stage.seconds(15, 60)));
    hosts.launcher.eventListeners.delete(watch);
    verdict.end();
  },

  /** The others take it over. It may miss them too, and a client may keep it writing. */
  "cut-from-cluster-bucket": async (stage) => {
    const victim = await tryPickVictim(stage, () => true);
    if (victim === undefined) return;
    const { random } = stage;
    const forMs = stage.seconds(25, 45);
    const end = stage.sleep(forMs);
    if (random.chance(50)) keepWriting(stage, victim, end);
    await Promise.all([
      stage.cutFromStore(victim.host, pickFate(stage), end, ({ isClusterBucket }) => isClusterBucket),
      random.chance(50) ? stage.cutFromPeers(victim.host, forMs) : undefined,
    ]);
  },

  /** A broker is taken over, and its only way to learn that is to read its fast bucket. No PUT shows it the seal. */
  "zombie-only-reads": async (stage) => {
    const victim = await tryPickVictim(stage, (host) => stage.hosts.tryFindFastBucket(host) !== undefined);
    if (victim === undefined) return;
    const isLost = (request: StoreRequest): boolean => request.isClusterBucket || isPut(request);
    const cuts = [
      stage.cutFromPeers(victim.host, 30_000),
      stage.cutFromStore(victim.host, { kind: "hold-request" }, stage.sleep(30_000), isLost),
    ];
    await Promise.all(cuts);
  },

  /** For all brokers alike. If strikes take turns, a broker that blames itself is the finding "false-mark". */
  "most-puts-rejected": async (stage) => {
    const { hosts, clients } = stage;
    const verdict = stage.openVerdict("most-puts-rejected");
    const isChecked = clients.scenario.hosts?.takesTurns === true && (await tryPickVictim(stage, () => true)) !== undefined;
    if (!isChecked) verdict.end(NO_VICTIM);
    const watch = (process: SimProcess, event: string): void => {
      if (isChecked && event === "broker.cannot-write") clients.history.find("false-mark", `${process.host} fails no more than the others`);
    };
    const isHit = (request: StoreRequest): boolean => request.isClusterBucket && isPut(request) && stage.random.chance(80);
    hosts.launcher.eventListeners.add(watch);
    await stage.withStoreRule((request) => (isHit(request) ? { kind: "refuse" } : undefined), stage.sleep(stage.seconds(15, 60)));
    hosts.launcher.eventListeners.delete(watch);
    verdict.end();
  },
} satisfies Record<string, Strike>;

function pickFate({ random }: Stage): StoreFate {
  return random.pick<StoreFate>([{ kind: "refuse" }, { kind: "hold-request" }]);
}
