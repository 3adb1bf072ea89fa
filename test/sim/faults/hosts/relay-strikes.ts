/** Strikes at parcels, and at the ways between zones. */
import type { SimHost } from "../../world/sim-hosts.ts";
import { isOfParcel, type StoreFate, type StoreRequest } from "../../world/store-rules.ts";
import type { WatchedBucket } from "../../world/watched-bucket.ts";
import type { Stage, Strike } from "./stage.ts";

export const RELAY_STRIKES = {
  /** Parcels overtake each other, and some come after their records have gone over the peer connection. */
  "parcels-delayed": (stage) =>
    forParcels(stage, () => {
      const until = stage.sleep(stage.random.chance(70) ? stage.seconds(0.1, 1) : stage.seconds(1, 6));
      return { kind: stage.random.pick(["hold-request", "hold-reply"] as const), until };
    }),
  "parcels-refused": (stage) => forParcels(stage, () => stage.random.pick<StoreFate>([{ kind: "refuse" }, { kind: "hold-request" }])),
  /** As by a lifecycle rule, just before they are read. */
  "parcels-lost": (stage) =>
    forParcels(stage, (request) => {
      if (request.operation === "get") void getBucket(stage, request).delete([request.key]);
      return undefined;
    }),
  "parcels-damaged": (stage) =>
    forParcels(stage, (request) => {
      if (request.operation === "get") void damage(stage, request);
      return undefined;
    }),
  /** A bit flips in a compressed stream, or a chunk of it is lost or arrives twice. */
  "pieces-damaged": (stage) => forPieces(stage, (chunk) => damageChunk(stage, chunk)),
  "streams-cut": (stage) => forPieces(stage, () => "cut"),
  /** Often for long enough that a relay gives up its route. Everybody else reaches both. */
  "cut-relay": async (stage, host) => {
    const others = listElsewhere(stage, host);
    const forMs = stage.seconds(1, 20);
    if (others.length > 0) stage.cutBetween(host, [stage.random.pick(others)], forMs, stage.random.pick(["both", "both", "outgoing"]));
    await stage.sleep(forMs);
  },
  /** Its clients and the buckets still reach it. */
  "cut-zone": async (stage, host) => {
    const forMs = stage.seconds(1, 15);
    const inZone = stage.hosts.hosts.filter(({ zone }) => zone === host.zone);
    for (const inside of inZone) stage.cutBetween(inside, listElsewhere(stage, host), forMs);
    await stage.sleep(forMs);
  },
} satisfies Record<string, Strike>;

function listElsewhere({ hosts }: Stage, host: SimHost): readonly SimHost[] {
  return hosts.hosts.filter(({ zone }) => zone !== host.zone);
}

function getBucket({ hosts }: Stage, { bucketZone }: StoreRequest): WatchedBucket {
  return hosts.fastBuckets.find(({ zone }) => zone === bucketZone) ?? hosts.bucket;
}

/** For some seconds the rule meets some or all requests for parcels. */
function forParcels(stage: Stage, rule: (request: StoreRequest) => StoreFate | undefined): Promise<void> {
  const percent = stage.random.pick([30, 50, 100]);
  const isMeant = (request: StoreRequest): boolean => isOfParcel(request) && stage.random.chance(percent);
  return stage.withStoreRule((request) => (isMeant(request) ? rule(request) : undefined), stage.sleep(stage.seconds(2, 15)));
}

/** For some seconds the rule meets a few chunks of the streams of lanes and WAL replicas. */
async function forPieces(stage: Stage, spoil: (chunk: Uint8Array) => Uint8Array | "cut"): Promise<void> {
  const percent = stage.random.pick([2, 10]);
  const rule = (chunk: Uint8Array) => (chunk.length > 0 && stage.random.chance(percent) ? spoil(chunk) : chunk);
  stage.faults.pieceRules.add(rule);
  await stage.sleep(stage.seconds(1, 4));
  stage.faults.pieceRules.delete(rule);
}

function damageChunk({ random }: Stage, chunk: Uint8Array): Uint8Array {
  if (random.chance(20)) return random.pick([new Uint8Array(0), Buffer.concat([chunk, chunk])]);
  const damaged = Uint8Array.from(chunk);
  damaged[random.nextInt(damaged.length)]! ^= 1 << random.nextInt(8);
  return damaged;
}

/** A bit flips, or the end is missing. */
async function damage(stage: Stage, request: StoreRequest): Promise<void> {
  const [{ random }, { key }, bucket] = [stage, request, getBucket(stage, request)];
  const bytes = (await bucket.get(key))?.slice();
  if (bytes === undefined || bytes.length === 0) return;
  const at = random.nextInt(bytes.length);
  bytes[at]! ^= 1 << random.nextInt(8);
  await bucket.put(key, random.chance(25) ? bytes.subarray(0, at) : bytes);
}
