/** What `weir backup` and `weir restore --from` have in common: the backup's store, their world, and parts of their output. */
import type { BackupWorld } from "../../backup/backup-world.ts";
import type { PartialTransactions } from "../../backup/point-format.ts";
import { escapeControls, invalidValue, mistake } from "../../base/trouble.ts";
import { parseObjectStore } from "../../config/places.ts";
import type { StorePlace } from "../../objectstore/kinds/store-kind.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { type OutputForm, renderTable } from "../output.ts";
import { LOG_EVERY_MS, makeProgress } from "../progress.ts";
import { parsePlace } from "../remote/records/places.ts";
import { type OpenStore, withStores } from "./bucket-session.ts";

export interface BackupPlace {
  /** In the syntax of `object.store`. */
  readonly url: string;
  readonly profile: string | undefined;
  readonly output: OutputForm;
}

export interface BackupSession {
  readonly world: BackupWorld;
  readonly place: StorePlace;
  /** Opens the backup's store. */
  readonly openBackup: (isReadOnly: boolean) => Promise<ObjectStore>;
  readonly open: OpenStore;
}

/** Gives what `body` gives. Rejects with a Trouble. */
export function withBackup<T>({ url, profile }: BackupPlace, body: (session: BackupSession) => Promise<T>): Promise<T> {
  const place = parseObjectStore(/^(?:\.{0,2}\/)/.test(url) ? `file:${url}` : url, "the command line", "the backup's URL");
  if (place.keptIn === "memory" || place.unfitForCluster !== undefined)
    throw mistake("backup-store-unfit", `${place.name} cannot hold a backup`, "name a general purpose bucket or a directory");
  if (profile !== undefined && !place.uri.startsWith("s3://"))
    throw invalidValue("--profile", profile, "only an s3:// backup has a profile");
  return withStores(({ world, open }) => {
    const openBackup = (isReadOnly: boolean) => open(place, { isReadOnly, s3Access: { profile } });
    return body({ world: { ...world, onProgress: makeProgress(world.clock, LOG_EVERY_MS) }, place, openBackup, open });
  });
}

/** Objects of one would be foreign keys in the other, and one deletion would take both. */
export function refuseOverlap(backup: StorePlace, cluster: StorePlace): void {
  const isBelow = (inner: StorePlace, outer: StorePlace): boolean => `${inner.uri}/`.startsWith(`${outer.uri}/`);
  if (backup.server !== cluster.server || !(isBelow(backup, cluster) || isBelow(cluster, backup))) return;
  throw mistake(
    "backup-overlaps",
    `the backup ${backup.name} and object.store ${cluster.name} overlap`,
    "keep the backup in another bucket",
  );
}

/** Undefined: the newest point. */
export function parseAt(text: string | undefined, nowMs: number): number | undefined {
  const place = text === undefined || /^\d+$/.test(text) ? undefined : parsePlace("--at", text, nowMs);
  if (text === undefined || text === "latest") return undefined;
  if (place?.kind === "place" && place.timestamp >= 0n) return Number(place.timestamp);
  throw invalidValue("--at", text, "use a time of `weir backup list`, or a time ago such as -2h");
}

export function showTime(timeMs: number): string {
  return new Date(timeMs).toISOString();
}

/** Empty if there are none. */
export function describePartial(transactions: readonly PartialTransactions[]): string {
  if (transactions.length === 0) return "";
  const rows = transactions.map(({ transactionalId, producerId, fromMs, toMs, partitions }) => [
    transactionalId && escapeControls(transactionalId),
    producerId,
    showTime(fromMs),
    showTime(toMs),
    partitions.join(",") || "unknown",
  ]);
  const table = renderTable(["transactional id", "producer id", "first commit", "last commit", "may lack records in"], rows);
  return `these committed transactions may be partial, because a broker had not uploaded them in time\n${table}`;
}
