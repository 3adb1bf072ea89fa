/**
 * A replica of another broker's WAL, uploaded to the cluster's bucket by the broker that stored it. Any broker can then recover from it.
 *
 *   wal/<WAL id>/<side number>/copy.<id>.<LSN>       the blocks of the region from that LSN on, as they are, also if they are damaged
 *   wal/<WAL id>/<side number>/copy.<id>.end.<LSN>   the replica's header block, whose `side.first` is where the upload begins
 *
 * Each object (a part) ends after 2,048 blocks, at the end of the data area, or at the LSN in the header's key. The header is written last,
 * so an upload without a header is incomplete. Each upload has a random id, because a broker may first upload from an old snapshot of its
 * volume and later from the real volume. The controller's cleanup of `wal/` deletes all these objects.
 */

import { allocateUnfilled, freeNow } from "../../../base/buffer-pool.ts";
import { forEachAtOnce } from "../../../base/collections/lists.ts";
import { copyBytes } from "../../../base/copy-bytes.ts";
import { type Random, randomUuid } from "../../../base/random.ts";
import { nonRetryable, Trouble } from "../../../base/trouble.ts";
import { listWholeFolder, type ObjectStore } from "../../../objectstore/object-store.ts";
import type { WalPosition } from "../../types.ts";
import { walBehind } from "../open-wal.ts";
import type { ReplicaHeader } from "../regions/regions.ts";
import { WAL_BLOCK_BYTES, type WalDevice } from "../wal-device.ts";
import { decodeHeader, deviceOffsetOf, encodeHeader } from "../wal-format.ts";
import { sidePrefix } from "./bucket-keys.ts";
import { SealedSide } from "./sealed-side.ts";
import { cutStretch, joinPieces, type Stretch } from "./side-pieces.ts";
import { getToldEndLsn, type SurveyTools, surveySide } from "./side-survey.ts";

export interface UploadedReplica {
  /** The common prefix of the object keys of this uploaded replica. */
  readonly name: string;
  readonly endLsn: number;
}

export interface UploadTools extends SurveyTools {
  /** The cluster's folder in its bucket. */
  readonly store: ObjectStore;
  readonly random: Random;
  /** Is awaited before each part is written or read back. It can hold the upload up, or end it by rejecting. */
  readonly whenDue?: () => Promise<void>;
}

const PART_BLOCKS = 2_048;
const PARALLEL_PARTS = 4;

/** Lists the complete uploads of one WAL replica. Rejects with a Trouble if the bucket cannot be listed. */
export async function listUploadedReplicas(store: ObjectStore, walId: string, sideNumber: number): Promise<readonly UploadedReplica[]> {
  const copies: UploadedReplica[] = [];
  for await (const objects of listWholeFolder(store, sidePrefix(walId, sideNumber))) {
    for (const { key } of objects) {
      const [, name, endLsn] = /^(.*\/copy\.[\w-]+)\.end\.(\d+)$/.exec(key) ?? [];
      if (name !== undefined) copies.push({ name, endLsn: Number(endLsn) });
    }
  }
  return copies;
}

/**
 * Uploads the WAL replica from the position `committed` on, and returns the number of bytes. Returns undefined if the bucket already has an
 * upload that reaches as far. Rejects with a Trouble if the device or the bucket fails. Rejects with "wal-behind" if the replica was never
 * closed and ends before `committed`.
 */
export async function uploadReplica(
  region: WalDevice,
  header: ReplicaHeader,
  committed: WalPosition,
  tools: UploadTools,
): Promise<number | undefined> {
  const { store, random, crc32c } = tools;
  const { walId, side } = header;
  // The bucket is asked first. Otherwise each attempt during its outage would read the whole replica.
  const earlier = await listUploadedReplicas(store, walId, side.number);
  const survey = await surveySide({ device: region, header }, committed, tools);
  if (survey.isBehind && side.endLsn === undefined) throw walBehind(region, header, committed);
  const endLsn = Math.max(getToldEndLsn(survey), survey.scan.remainsEndLsn);
  if (earlier.some((copy) => copy.endLsn >= endLsn)) return undefined;
  const copy = { name: `${sidePrefix(walId, side.number)}copy.${randomUuid(random)}`, endLsn };
  const shown = { ...header, side: { ...side, first: committed } };
  await forEachAtOnce(listParts(copy, shown), PARALLEL_PARTS, async ({ fromLsn, toLsn }) => {
    await tools.whenDue?.();
    const bytes = await region.read(deviceOffsetOf(fromLsn, header), (toLsn - fromLsn) * WAL_BLOCK_BYTES);
    await writePart(store, partKey(copy, fromLsn), bytes);
    // The garbage collector would let a whole replica pile up.
    freeNow(bytes);
  });
  // The uploaded WAL replica is read back and compared with the original, because the volume with the original may be discarded next. The
  // replica's header object is written only if the two match.
  const uploaded = await surveySide({ device: showReplica(copy, shown, tools), header: shown }, committed, tools);
  if (JSON.stringify(uploaded.whole) !== JSON.stringify(survey.whole))
    throw new Trouble({ code: "wal-damaged", message: `${copy.name} differs from ${region.description}`, retryable: true });
  await store.put(headerKey(copy), encodeHeader(shown, crc32c));
  return (endLsn - committed.lsn) * WAL_BLOCK_BYTES;
}

async function writePart(store: ObjectStore, key: string, bytes: Uint8Array): Promise<void> {
  try {
    // Unlike `put`, this sends the bytes without a copy. The key is new, so an object that exists is from an attempt of this call.
    await store.createOnce(key, bytes);
  } catch (error) {
    // The store does not retry this error. One HTTP 500 among hundreds of parts would then make the whole upload begin again.
    if (!(error instanceof Trouble) || error.code !== "store-outcome-unknown") throw error;
    await store.put(key, bytes);
  }
}

/**
 * Opens an uploaded WAL replica as a read-only device. Rejects with a Trouble if the bucket fails, and with "wal-not-reachable" if the
 * header is missing or damaged.
 */
export async function openUploadedReplica(copy: UploadedReplica, tools: Pick<UploadTools, "store" | "crc32c">): Promise<SealedSide> {
  const bytes = await tools.store.get(headerKey(copy));
  const read = bytes?.length === WAL_BLOCK_BYTES ? decodeHeader(bytes, tools.crc32c) : undefined;
  if (read?.kind !== "valid" || read.header.side === undefined) throw unreachable(headerKey(copy), tools.store);
  return showReplica(copy, { ...read.header, side: read.header.side }, tools);
}

function showReplica(copy: UploadedReplica, header: ReplicaHeader, tools: Pick<UploadTools, "store" | "crc32c" | "whenDue">): SealedSide {
  const { store, crc32c } = tools;
  const pieces = listParts(copy, header).map((part) => ({
    ...part,
    async read(start: number, lengthBytes: number): Promise<Uint8Array> {
      await tools.whenDue?.();
      const into = allocateUnfilled(lengthBytes);
      const bytes = await store.get(partKey(copy, part.fromLsn), { start, end: start + lengthBytes }, { into });
      if (bytes === undefined) throw unreachable(partKey(copy, part.fromLsn), store);
      return bytes.buffer === into.buffer ? into : copyBytes(bytes);
    },
  }));
  return new SealedSide(joinPieces(`${copy.name} in ${store.description}`, header, pieces), header, crc32c);
}

function listParts({ endLsn }: UploadedReplica, header: ReplicaHeader): readonly Stretch[] {
  return cutStretch({ fromLsn: header.side.first.lsn, toLsn: endLsn }, header, PART_BLOCKS);
}

function partKey({ name }: UploadedReplica, lsn: number): string {
  return `${name}.${lsn}`;
}

function headerKey({ name, endLsn }: UploadedReplica): string {
  return `${name}.end.${endLsn}`;
}

function unreachable(key: string, store: ObjectStore): Trouble {
  return nonRetryable("wal-not-reachable", `${key} in ${store.description} is missing or damaged`);
}
