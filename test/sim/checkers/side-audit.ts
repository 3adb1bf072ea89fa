/**
 * The objects below `wal/` in each bucket, read at one moment, again and again during a run.
 *
 *   fence-deleted    a fence object that was seen before is gone
 *   missing-object   the listed side of a WAL that is open and not retired has no header
 *   stray-object     a key that no side has
 *   unswept-object   after the last sweeps: an object, other than a fence, of a retired WAL or of a side below the listed one
 */
import { isOrphan } from "../../../src/controller/gc/orphan-sweep.ts";
import type { ClusterImage } from "../../../src/metadata/image.ts";
import { isProbeKey } from "../../../src/metadata/log/keys.ts";
import { isInUse } from "../../../src/metadata/takeovers/remote-wals.ts";
import type { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { listWholeFolder } from "../../../src/objectstore/object-store.ts";
import { ScopedStore } from "../../../src/objectstore/scoped-store.ts";
import { isFence, parseSideKey, sideHeaderKey, WAL_PREFIX } from "../../../src/storage/wal/sides/bucket-keys.ts";

type Find = (anomaly: string, detail: string) => void;

/**
 * Whether an object that is created now is garbage already. Sweeps are an hour apart in production, and seconds apart here. So a zombie
 * or a late PUT can outlast both, and what it leaves is no finding.
 */
export function isBornDead(key: string, image: ClusterImage): boolean {
  const parsed = parseSideKey(key);
  if (parsed === undefined) return isOrphan(key, image);
  const remoteWal = image.getRemoteWal(parsed.walId);
  return !isInUse(remoteWal) || parsed.sideNumber < remoteWal.side.number;
}

export class SideAudit {
  readonly #bucket: MemoryStore;
  readonly #isHere: (store: string) => boolean;
  readonly #find: Find;
  readonly #fences = new Set<string>();

  /** `isHere`: whether the store of a side is this bucket. */
  constructor(bucket: MemoryStore, isHere: (store: string) => boolean, find: Find) {
    this.#bucket = bucket;
    this.#isHere = isHere;
    this.#find = find;
  }

  /** Takes no time. `damagedWals`: the nemesis has deleted objects of these. Answers the keys that a sweep must still delete. */
  async run(image: ClusterImage, damagedWals: ReadonlySet<string>): Promise<readonly string[]> {
    const keys = new Set<string>();
    const unswept: string[] = [];
    for await (const page of listWholeFolder(new ScopedStore(this.#bucket, image.clusterId), WAL_PREFIX)) {
      for (const object of page) {
        if (isProbeKey(object.key)) continue;
        keys.add(object.key);
        const parsed = parseSideKey(object.key);
        const remoteWal = image.getRemoteWal(parsed?.walId ?? "");
        if (parsed === undefined) this.#find("stray-object", `${object.key} belongs to no side`);
        else if (isFence(object)) this.#fences.add(object.key);
        else if (remoteWal !== undefined && (!isInUse(remoteWal) || parsed.sideNumber < remoteWal.side.number)) unswept.push(object.key);
      }
    }
    for (const fence of this.#fences) if (!keys.has(fence)) this.#find("fence-deleted", `${fence} is gone`);
    for (const remoteWal of image.remoteWals()) {
      const { walId, side } = remoteWal;
      const isHere = side.place.kind === "bucket" && this.#isHere(side.place.store);
      const isNeeded = isHere && isInUse(remoteWal) && image.getWal(walId)?.walEpoch !== 0 && !damagedWals.has(walId);
      if (isNeeded && !keys.has(sideHeaderKey(walId, side.number)))
        this.#find("missing-object", `side ${side.number} of ${walId} has no header`);
    }
    return unswept;
  }
}
