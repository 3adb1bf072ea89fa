/** Shared by `weir backup` and `weir restore --from`: opens the backup's object store, and parses and prints the times of backups. */

import type { BackupWorld } from "../../backup/backup-world.ts";
import type { PartialTransactions, Point } from "../../backup/point-format.ts";
import type { Clock } from "../../base/clock.ts";
import { renderTime } from "../../base/text/render-time.ts";
import { invalidValue, mistake, Trouble } from "../../base/trouble.ts";
import { findReplacedKeyWarning, REPLACED_KEY_REMEDY } from "../../config/replaced-keys.ts";
import { parseObjectStore } from "../../config/storage-urls.ts";
import type { StorePlace } from "../../objectstore/kinds/store-kind.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { StoreTrouble } from "../../objectstore/troubles.ts";
import { type OutputForm, renderTable } from "../output.ts";
import { LOG_EVERY_MS, makeProgress } from "../progress.ts";
import { writeLine } from "../terminal.ts";
import { type OpenStore, withStores } from "./bucket-session.ts";
import { type PointChoice, parseAt } from "./point-choice.ts";

const COLLECT_ABOVE_BYTES = 200e6;
const COLLECT_EVERY_MS = 250;
const FULL_REMEDY = "add space or raise the quota, or delete old points with `weir backup prune URL --keep DURATION`";

export interface BackupPlace {
  /** The backup's URL, in the syntax of `object.store`. */
  readonly url: string;
  readonly profile: string | undefined;
  readonly bufferBytes: number | undefined;
  readonly output: OutputForm;
}

export interface BackupSession {
  readonly world: BackupWorld;
  readonly place: StorePlace;
  /** Opens the backup's store. */
  readonly openBackup: (isReadOnly: boolean) => Promise<ObjectStore>;
  readonly open: OpenStore;
  /**
   * Rewrites an error of the backup's object store so that it names the backup. By default, all object store errors name the setting
   * `object.store`.
   */
  readonly blame: (trouble: Trouble) => Trouble;
}

/** Runs `body` with a session on the backup's store, and closes the stores afterwards. Rejects with a Trouble. */
export function withBackup<T>({ url, profile, bufferBytes }: BackupPlace, body: (session: BackupSession) => Promise<T>): Promise<T> {
  const place = parseObjectStore(/^(?:\.{0,2}\/)/.test(url) ? `file:${url}` : url, "the command line", "URL");
  if (place.keptIn === "memory" || place.unfitForCluster !== undefined)
    throw mistake("backup-store-unfit", `${place.name} cannot hold a backup`, "name a general purpose bucket or a directory");
  if (profile !== undefined && !place.uri.startsWith("s3://"))
    throw invalidValue("--profile", profile, "only an s3:// backup has a profile");
  let description = place.name;
  const blame = (trouble: Trouble): Trouble => {
    const { code, message, remedy, retryable, exitCode } = trouble;
    // Only errors of the backup's own store are rewritten. The comparison is by prefix, because an error may name the store with its
    // endpoint: "s3://bucket/prefix (endpoint)".
    if (!(trouble instanceof StoreTrouble && `${trouble.store} `.startsWith(`${description} `))) return trouble;
    const advice = code === "store-full" ? FULL_REMEDY : remedy?.replaceAll("object.store", "the backup's URL");
    const corrected = advice === undefined ? {} : { remedy: advice };
    return new Trouble({ code, message: message.replace("object.store", "the backup"), ...corrected, retryable, exitCode });
  };
  return withStores(({ world, open: openAny }) => {
    const open: OpenStore = (each, parts) => openAny(each, { ...parts, isForCopies: true });
    const openBackup = async (isReadOnly: boolean): Promise<ObjectStore> => {
      const store = await open(place, { isReadOnly, s3Access: { profile } });
      description = store.description;
      return store;
    };
    const [showProgress, collect] = [makeProgress(world.clock, LOG_EVERY_MS), makeCollector(world.clock)];
    const onProgress = (text: () => string): void => {
      showProgress(text);
      collect();
    };
    return body({ world: { ...world, bufferBytes, onProgress }, place, openBackup, open, blame });
  }).catch((error: unknown) => {
    throw error instanceof Trouble ? blame(error) : error;
  });
}

/**
 * Throws if the backup's folder lies inside the cluster's object store, or the reverse. The inner one's objects would be unknown keys to
 * the outer one, and deleting the outer one would remove both.
 */
export function refuseOverlap(backup: StorePlace, cluster: StorePlace): void {
  const isBelow = (inner: StorePlace, outer: StorePlace): boolean => `${inner.uri}/`.startsWith(`${outer.uri}/`);
  if (backup.server !== cluster.server || !(isBelow(backup, cluster) || isBelow(cluster, backup))) return;
  throw mistake(
    "backup-overlaps",
    `the backup ${backup.name} and object.store ${cluster.name} overlap`,
    "keep the backup in another bucket",
  );
}

/** Parses `--at`. If the time has no date or no time zone, it prints a warning that says how it was understood. */
export function choosePoint(text: string | undefined, nowMs: number): PointChoice {
  const choice = parseAt(text, nowMs);
  if ("timeMs" in choice && choice.warning !== undefined) writeLine(2, `weir: warning: ${choice.warning}`);
  return choice;
}

export function toJson({ number, timeMs, topics, objects, bytes, source, partialTransactions, unconfirmedBrokers }: Point) {
  return {
    point: number,
    time: renderTime(timeMs, "ms"),
    timeMs,
    topics,
    objects,
    bytes,
    partialTransactions,
    unconfirmedBrokers: unconfirmedBrokers ?? null,
    sourceBucket: source.bucket?.names[0] ?? null,
  };
}

/** Formats the committed transactions of which a backup point may have only some records. Returns "" if there are none. */
export function describePartial(transactions: readonly PartialTransactions[]): string {
  if (transactions.length === 0) return "";
  const rows = transactions.map(({ transactionalId, producerId, fromMs, toMs, partitions }) => [
    transactionalId,
    producerId,
    renderTime(fromMs, "ms"),
    renderTime(toMs, "ms"),
    partitions.join(",") || "unknown",
  ]);
  const table = renderTable(["transactional id", "producer id", "first commit", "last commit", "may lack records in"], rows);
  return `these committed transactions may be partial, because a broker had not uploaded them in time\n${table}`;
}

/**
 * Returns a function that forces a garbage collection if the process uses more than `COLLECT_ABOVE_BYTES`. The collections take at most 5%
 * of the time. Without them, the runtime lets garbage grow in proportion to the cluster metadata in memory.
 */
function makeCollector(clock: Clock): () => void {
  let nextMs = 0;
  return () => {
    const startMs = clock.monotonicMs();
    if (startMs < nextMs) return;
    if (process.memoryUsage.rss() > COLLECT_ABOVE_BYTES) Bun.gc(true);
    nextMs = startMs + Math.max(COLLECT_EVERY_MS, 20 * (clock.monotonicMs() - startMs));
  };
}

/** Warns if a command is about to write to a URL that overrides its bucket's default KMS key. */
export function warnOfReplacedKey({ name, headerOptions }: StorePlace): void {
  const warning = findReplacedKeyWarning(headerOptions);
  if (warning !== undefined) writeLine(2, `weir: warning: ${name}: ${warning}; ${REPLACED_KEY_REMEDY}`);
}
