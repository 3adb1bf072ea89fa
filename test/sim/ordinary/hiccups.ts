/** The hiccups of ordinary days. Each says which clients need the part that it slows down. */
import type { SeededRandom } from "../../unit/support/seeded-random.ts";
import { KAFKA_PORT } from "../world/broker-launcher.ts";
import { hasDevice, type SimHost } from "../world/sim-hosts.ts";
import type { StoreFate, StoreRequest } from "../world/store-rules.ts";
import { isPut } from "../world/store-rules.ts";
import type { Client, Use } from "./client.ts";
import { Consumer } from "./consumers.ts";
import { type OrdinaryCluster, ZONES } from "./ordinary-cluster.ts";

export interface Hiccup {
  readonly description: string;
  /** Resolves when it has ended. */
  run(): Promise<void>;
  isNeededBy(client: Client): boolean;
  /** A broker is restarted, so partitions move. */
  readonly isRestart?: boolean;
  /** The node id of a restarted broker that had not finished its drain at the deadline. */
  findLateBroker?(): number | undefined;
}

interface Stage {
  readonly cluster: OrdinaryCluster;
  readonly random: SeededRandom;
  /** One broker, or all. */
  readonly hosts: readonly SimHost[];
  readonly forMs: number;
}

/** Undefined: this cluster has no such part. */
type Draw = (stage: Stage) => Hiccup | undefined;

/** What a bucket does to the requests that a hiccup concerns. */
type Trouble = (stage: Stage) => { readonly text: string; readonly findFate: (request: StoreRequest) => StoreFate | undefined };

const drawBetween = (random: SeededRandom, least: number, most: number): number => Math.round(least * (most / least) ** random.nextFloat());
const nameHosts = (hosts: readonly SimHost[]): string => (hosts.length > 1 ? "all brokers" : `broker ${hosts[0]!.nodeId}`);

function sleep({ cluster }: Stage, forMs: number): Promise<void> {
  return new Promise((resolve) => cluster.scheduler.post(undefined, forMs, "hiccup.timer", resolve));
}

/** The owner, and the relay if there is one. */
function listPath({ brokers, hosts }: OrdinaryCluster, { target, through }: Use): readonly SimHost[] {
  return hosts.filter((host) => host === brokers.tryFindOwner(target) || host.address === through);
}

/** The hosts whose process and volume a commit of the WAL waits for. */
function listWriters({ brokers }: OrdinaryCluster, { target, part }: Use): readonly (SimHost | undefined)[] {
  const owner = brokers.tryFindOwner(target);
  return part === "wal" && owner !== undefined ? [owner, brokers.tryFindHolder(owner)] : [];
}

const slow: Trouble = (stage) => {
  const [delayMs, onlyPuts] = [drawBetween(stage.random, 330, 2_700), stage.random.chance(50)];
  return {
    text: `answers ${onlyPuts ? "PUTs" : "all requests"} after ${delayMs} ms`,
    findFate: (request) =>
      onlyPuts && !isPut(request) ? undefined : { kind: "hold-reply", until: sleep(stage, delayMs * (0.9 + stage.random.nextFloat() / 5)) },
  };
};

const refusing: Trouble = ({ random }) => {
  const percent = random.pick([5, 15, 30]);
  return { text: `answers ${percent} % with 503`, findFate: () => (random.chance(percent) ? { kind: "refuse" } : undefined) };
};

const resetting: Trouble = ({ random }) => {
  const percent = random.pick([5, 15, 30]);
  return {
    text: `resets the connections of ${percent} %`,
    findFate: () => (random.chance(percent) ? { kind: "reset", isApplied: random.chance(50) } : undefined),
  };
};

/** A connection carries one request at a time, and is closed when that is given up. */
const hanging: Trouble = (stage) => {
  const [folder, kind] = [stage.random.pick(["/", "/data/", "/meta/"]), stage.random.pick(["hold-request", "hold-reply"] as const)];
  const until = sleep(stage, stage.forMs);
  let hasHung = false;
  return {
    text: `lets one request below ${folder} hang`,
    findFate: ({ key, bucketZone }) => {
      if (hasHung || !(key.includes(folder) || bucketZone !== undefined)) return undefined;
      hasHung = true;
      return { kind, until };
    },
  };
};

function disturbBucket(trouble: Trouble, isOfZone: boolean): Draw {
  return (stage) => {
    const { cluster, hosts, random, forMs } = stage;
    if (isOfZone && !cluster.day.hasZoneBuckets) return undefined;
    const zone = isOfZone ? random.pick(ZONES) : undefined;
    const { text, findFate } = trouble(stage);
    const isNeeded = (use: Use): boolean => {
      const path = listPath(cluster, use);
      const isRelayStruck = path.length > 1 && path.some((host) => hosts.includes(host));
      // Parcels lie in the zone buckets, and in the cluster's bucket if there are none.
      if (isRelayStruck && cluster.day.relay === "parcels" && isOfZone === cluster.day.hasZoneBuckets) return true;
      // A relay reads old records from the cluster's bucket.
      if (isRelayStruck && !isOfZone && (use.part === "device" || use.part === "bucket")) return true;
      const owner = cluster.brokers.tryFindOwner(use.target);
      if (owner === undefined || !hosts.includes(owner) || use.part === "memory") return false;
      if (use.part !== "wal") return !isOfZone;
      const place = cluster.image.getRemoteWal(cluster.brokers.tryGetRegistration(owner)?.walId ?? "")?.side.place;
      return place?.kind === "bucket" && cluster.brokers.tryFindFastBucket(owner)?.zone === zone;
    };
    return {
      description: `${isOfZone ? `the bucket of zone ${zone}` : "the bucket"} ${text} for ${nameHosts(hosts)}`,
      isNeededBy: (client) => client.listUses().some(isNeeded),
      run: async () => {
        const end = cluster.addStoreRule((request) =>
          request.bucketZone === zone && hosts.some(({ address }) => address === request.process.host) ? findFate(request) : undefined,
        );
        await sleep(stage, forMs);
        end();
      },
    };
  };
}

/** Each host stalls again and again, at its own times. */
function drawStalls(stage: Stage, stall: (host: SimHost, forMs: number) => Promise<void>) {
  const { cluster, hosts, random, forMs } = stage;
  const [stallMs, gapMs] = [drawBetween(random, 200, 1_000), drawBetween(random, 200, 4_000)];
  const repeat = async (host: SimHost): Promise<void> => {
    const endMs = cluster.scheduler.nowMs + forMs;
    const getLeftMs = (): number => endMs - cluster.scheduler.nowMs;
    while (getLeftMs() > 0) {
      await stall(host, Math.min(stallMs, getLeftMs()));
      await sleep(stage, Math.min(gapMs * (0.5 + random.nextFloat()), getLeftMs()));
    }
  };
  return { text: `for ${stallMs} ms with gaps of ${gapMs} ms`, run: async () => void (await Promise.all(hosts.map(repeat))) };
}

const stallVolume: Draw = (stage) => {
  const { cluster, hosts } = stage;
  if (!hasDevice(cluster.day.wal)) return undefined;
  const { text, run } = drawStalls(stage, ({ address }, forMs) => {
    cluster.faults.deviceHangsUntilMs.set(address, cluster.scheduler.nowMs + forMs);
    return sleep(stage, forMs);
  });
  const listUsed = (use: Use) => (use.part === "device" ? [cluster.brokers.tryFindOwner(use.target)] : listWriters(cluster, use));
  return {
    description: `the volume of ${nameHosts(hosts)} stalls ${text}`,
    isNeededBy: (client) => client.listUses().some((use) => hosts.some((host) => listUsed(use).includes(host))),
    run,
  };
};

const withholdCpu: Draw = (stage) => {
  const { cluster, hosts } = stage;
  const { text, run } = drawStalls(stage, async (host, forMs) => {
    cluster.brokers.freeze(host);
    await sleep(stage, forMs);
    cluster.brokers.thaw(host);
  });
  const listUsed = (use: Use) => [...listPath(cluster, use), ...listWriters(cluster, use)];
  return {
    description: `no CPU for ${nameHosts(hosts)} ${text}`,
    isNeededBy: (client) => client.listUses().some((use) => hosts.some((host) => listUsed(use).includes(host))),
    run,
  };
};

/** The default of `drain.timeout.ms`. */
const DRAIN_TIMEOUT_MS = 25_000;

/** No client needs the restarted broker, because the other two can lead everything. */
const restartWithLateName: Draw = (stage) => {
  const { cluster, random } = stage;
  const [host, lateMs, how] = [random.pick(cluster.hosts), drawBetween(random, 30_000, 120_000), random.pick(["refuse", "drop"] as const)];
  let drainMs = 0;
  return {
    description: `broker ${host.nodeId} restarts, and for ${lateMs} ms its address ${how === "drop" ? "is silent" : "refuses connections"}`,
    isRestart: true,
    findLateBroker: () => (drainMs >= DRAIN_TIMEOUT_MS ? host.nodeId : undefined),
    isNeededBy: () => false,
    run: async () => {
      // A host without CPU neither takes the signal nor starts a process, so both are repeated.
      for (; host.current !== undefined; await sleep(stage, 100), drainMs += 100) cluster.brokers.drain(host);
      cluster.hidden.add(host);
      const mend = cluster.network.breakAddress(host.address, KAFKA_PORT, how);
      await sleep(stage, 2_000);
      for (; host.current === undefined; await sleep(stage, 100)) cluster.brokers.startBroker(host);
      await sleep(stage, lateMs);
      mend();
      cluster.hidden.delete(host);
    },
  };
};

function disturbClients(verb: string, begin: (client: Client) => void, end: (client: Client) => void, staysServed = false): Draw {
  return (stage) => {
    const { cluster, hosts, random, forMs } = stage;
    const isAll = hosts.length > 1;
    const clients = isAll ? cluster.clients : [...new Set([1, 2, 3].map(() => random.pick(cluster.clients)))];
    // A consumer with `read_committed` waits while its producer leaves a transaction open.
    const isStruck = (client: Client): boolean =>
      clients.includes(client) || (client instanceof Consumer && clients.some((other) => other === client.reading.committedBy));
    return {
      description: `${isAll ? "all clients" : clients.map(({ name }) => name).join(", ")} ${verb}`,
      isNeededBy: (client) => !staysServed && isStruck(client),
      run: async () => {
        for (const client of clients) begin(client);
        // A transaction that is open for 60 s is aborted, in Kafka too.
        await sleep(stage, Math.min(forMs, 50_000));
        for (const client of clients) end(client);
      },
    };
  };
}

const setBurst = (burst: number) => (client: Client) => {
  client.burst = burst;
};

const DRAWS: Readonly<Record<string, Draw>> = {
  "bucket.slow": disturbBucket(slow, false),
  "bucket.503": disturbBucket(refusing, false),
  "bucket.reset": disturbBucket(resetting, false),
  "bucket.hang": disturbBucket(hanging, false),
  "zone-bucket.slow": disturbBucket(slow, true),
  "zone-bucket.503": disturbBucket(refusing, true),
  "zone-bucket.reset": disturbBucket(resetting, true),
  "zone-bucket.hang": disturbBucket(hanging, true),
  "volume.stall": stallVolume,
  "cpu.stall": withholdCpu,
  "name.late": restartWithLateName,
  "clients.pause": disturbClients(
    "pause",
    ({ process }) => process.pause(),
    ({ process }) => process.wake(),
  ),
  "clients.restart": disturbClients(
    "restart",
    (client) => client.stop(),
    (client) => client.start(),
  ),
  "clients.burst": disturbClients("offer twice their load", setBurst(2), setBurst(1), true),
};

export const HICCUP_KINDS = Object.keys(DRAWS);
/** A slow bucket is the most common hiccup. */
const LOTS = [...HICCUP_KINDS, "bucket.slow", "bucket.slow", "zone-bucket.slow"];
const TWO_AT_ONCE_PERCENT = 25;

/** One hiccup, or two of different parts. They begin together. */
export function drawHiccups(cluster: OrdinaryCluster, random: SeededRandom, kinds: readonly string[] = LOTS): readonly Hiccup[] {
  const hiccups = new Map<string, Hiccup>();
  const count = random.chance(TWO_AT_ONCE_PERCENT) ? 2 : 1;
  for (let tries = 0; hiccups.size < count && tries < 100; tries++) {
    const kind = random.pick(kinds);
    const part = kind.split(".")[0]!;
    if (hiccups.has(part)) continue;
    const busiest = cluster.brokers.tryFindOwner(cluster.ledgers[0]!)!;
    const hosts = random.pick([cluster.hosts, cluster.hosts, [busiest], [random.pick(cluster.hosts)]]);
    const forMs = random.chance(50) ? drawBetween(random, 1_000, 60_000) : 1_000 + random.nextInt(59_000);
    const hiccup = DRAWS[kind]!({ cluster, random, hosts, forMs });
    if (hiccup === undefined) continue;
    cluster.faults.strikes.hit(kind);
    hiccups.set(part, hiccup.isRestart ? hiccup : { ...hiccup, description: `${hiccup.description}, for ${forMs} ms` });
  }
  return [...hiccups.values()];
}
