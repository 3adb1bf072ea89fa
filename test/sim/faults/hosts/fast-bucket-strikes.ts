/** Strikes at fast buckets, alone or with their zones. A bucket always returns with its objects, because it may hold the last copy of a WAL. */
import { sideHeaderKey } from "../../../../src/storage/wal/sides/bucket-keys.ts";
import type { FastBucket } from "../../world/fast-bucket.ts";
import type { SimHost } from "../../world/sim-hosts.ts";
import type { StoreFate, StoreRequest } from "../../world/store-rules.ts";
import { startWriter } from "./half-working.ts";
import type { Stage, Strike } from "./stage.ts";

/** A calm cluster needs 2 s for a change of sides, and 8 s for a zone. Lost requests and half-open connections can make it begin again. */
const SERVED_WITHIN_MS = 90_000;

export const FAST_BUCKET_STRIKES = {
  /** Its hosts are lost with their volumes. */
  "zone-and-bucket-lost": async (stage, host) => {
    await untilWhole(stage);
    const end = untilServed(stage);
    for (const lost of listInZone(stage, host)) stage.pool.replace(lost, stage.seconds(2, 40));
    await stage.withStoreRule(({ bucketZone }) => (isOf(host, bucketZone) ? { kind: "hold-request" } : undefined), end);
  },
  /** Nothing passes between the zone and the rest. Its brokers reach their clients, each other and its own bucket. */
  "zone-isolated": async (stage, host) => {
    const forMs = stage.seconds(2, 25);
    const inside = listInZone(stage, host);
    const addresses = new Set(inside.map(({ address }) => address));
    const outside = stage.hosts.hosts.filter((other) => !inside.includes(other));
    for (const each of inside) stage.cutBetween(each, outside, forMs);
    const end = stage.sleep(forMs);
    const fate: StoreFate = stage.random.chance(50) ? { kind: "hold-request" } : { kind: "hold-request", until: end };
    await stage.withStoreRule(
      ({ process, bucketZone }) => (addresses.has(process.host) === isOf(host, bucketZone) ? undefined : fate),
      end,
    );
  },
  "fast-bucket-fails": async (stage, host) => {
    await untilWhole(stage);
    await fail(stage, [pickBucket(stage, host)], untilServed(stage));
  },
  "all-fast-buckets-fail": async (stage) => {
    await untilWhole(stage);
    await fail(stage, stage.hosts.fastBuckets, untilServed(stage));
  },
  /** For a moment, or only some requests. So an owner may stay or leave. */
  "fast-bucket-stutters": (stage, host) => {
    const end = stage.sleep(stage.random.chance(50) ? stage.seconds(0.5, 1.5) : stage.seconds(2, 10));
    return fail(stage, [pickBucket(stage, host)], end, stage.random.pick([10, 50, 100]));
  },
  "fast-bucket-slow": async (stage, host) => {
    const bucket = pickBucket(stage, host);
    bucket.slowness = stage.random.pick([10, 100, 250]);
    await stage.sleep(stage.seconds(2, 15));
    bucket.slowness = 1;
  },
  /** Its partitions wait for the bucket. */
  "lost-while-bucket-fails": async (stage, host) => {
    const failing = fail(stage, [pickBucket(stage, host)], stage.sleep(stage.seconds(3, 25)));
    await stage.sleep(stage.seconds(0, 1.5));
    stage.pool.replace(host, stage.seconds(0, 8));
    await failing;
  },
  /** The owner leaves its bucket. Around the slot that lists the new side, it ends or stands still, or the new bucket fails too. */
  "change-interrupted": async (stage, host) => {
    const { random, hosts } = stage;
    const remoteWal = stage.image.getRemoteWal(hosts.tryGetRegistration(host)?.walId ?? "");
    if (remoteWal === undefined) return;
    const begun = Promise.withResolvers<string | undefined>();
    const watch = ({ operation, key, bucketZone }: StoreRequest): undefined => {
      if (operation === "createOnce" && key.endsWith(sideHeaderKey(remoteWal.walId, remoteWal.side.number + 1))) begun.resolve(bucketZone);
    };
    const end = stage.sleep(stage.seconds(4, 12));
    const interrupt = async (zone: string | undefined): Promise<void> => {
      await stage.sleep(stage.seconds(0, 0.06));
      stage.faults.strikes.hit("express.change-interrupted");
      const way = random.pick(["kill", "lose", "freeze", "bucket"]);
      if (way === "kill") host.current?.process.kill("at rest");
      if (way === "lose") stage.pool.replace(host, stage.seconds(0, 8));
      if (way === "freeze") hosts.freeze(host, random.chance(50));
      if (way === "bucket")
        await fail(
          stage,
          hosts.fastBuckets.filter((bucket) => bucket.zone === zone),
          end,
        );
      await end;
      if (way === "freeze") hosts.thaw(host);
    };
    void begun.promise.then(interrupt);
    await Promise.all([stage.withStoreRule(watch, end), fail(stage, [pickBucket(stage, host)], end)]);
  },
} satisfies Record<string, Strike>;

function isOf({ zone }: SimHost, bucketZone: string | undefined): boolean {
  return bucketZone !== undefined && bucketZone === zone;
}

function listInZone({ hosts }: Stage, host: SimHost): readonly SimHost[] {
  return hosts.hosts.filter(({ zone }) => zone === host.zone);
}

/** The one with the host's side, or any. */
function pickBucket({ hosts, random }: Stage, host: SimHost): FastBucket {
  return hosts.tryFindFastBucket(host) ?? random.pick(hosts.fastBuckets);
}

/** With errors, with silence, with lost answers, or with requests or answers that come when the outage ends. */
function fail(stage: Stage, buckets: readonly FastBucket[], until: Promise<unknown>, percent = 100): Promise<void> {
  const fate = stage.random.pick<StoreFate>([
    { kind: "refuse" },
    { kind: "hold-request" },
    { kind: "hold-request", until },
    { kind: "hold-reply" },
    { kind: "hold-reply", until },
  ]);
  const isHit = ({ bucketZone }: StoreRequest): boolean => buckets.some(({ zone }) => zone === bucketZone) && stage.random.chance(percent);
  return stage.withStoreRule((request) => (isHit(request) ? fate : undefined), until);
}

function isAlone({ clients }: Stage): boolean {
  return clients.scenario.hosts?.takesTurns === true;
}

/** The partitions of a broker that has died before may wait for the bucket. */
async function untilWhole(stage: Stage): Promise<void> {
  const { hosts, pool } = stage;
  const isLiving = (walId: string): boolean => hosts.hosts.some((host) => hosts.tryGetRegistration(host)?.walId === walId);
  const isWhole = (): boolean =>
    hosts.isWhole &&
    pool.isFull &&
    [...stage.image.remoteWals()].every(({ walId }) => isLiving(walId) || !stage.image.hasPartitionsOf(walId));
  while (isAlone(stage) && !isWhole()) await stage.sleep(200);
}

/**
 * If strikes take turns, the fault lasts until every log has acknowledged a record in spite of it. It is the finding "unserved" if that
 * takes too long. Otherwise the fault lasts some seconds.
 */
async function untilServed(stage: Stage): Promise<void> {
  const verdict = stage.openVerdict("fast-bucket-fails");
  if (!isAlone(stage)) return await stage.sleep(stage.seconds(2, 30));
  const [beganMs, writer, { history }] = [stage.nowMs, startWriter(stage), stage.clients];
  await stage.until(() => writer.listUnserved(beganMs).length === 0, SERVED_WITHIN_MS);
  writer.stop();
  verdict.end();
  const unserved = writer.listUnserved(beganMs).map(({ topic, partition }) => `${topic}-${partition}`);
  if (unserved.length === 0) history.tally("served-without-fast-bucket");
  else history.find("unserved", `no acknowledgement in the ${SERVED_WITHIN_MS} ms since a fast bucket has failed: ${unserved.join(", ")}`);
}
