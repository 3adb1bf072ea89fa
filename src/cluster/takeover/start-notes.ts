/**
 * Lets a starting broker tell the running brokers why the recovery of its former WAL is delayed. It has not registered yet, so it has no
 * connection to them. It writes a note to the bucket instead, and rewrites it while the delay lasts.
 *
 * The note is the object `probe/recovery-<WAL id>`. It is JSON with `atMs`, by the writer's wall clock, and `wait`, a `WalWait`.
 *
 * A note is used only to report the cluster's status, and is valid for 30 s. So if it is lost, damaged or has a wrong time, only that
 * explanation is missing. The garbage collection of every release deletes the objects that are left below `probe/`.
 */
import type { Clock } from "../../base/clock.ts";
import { tryParseJson } from "../../base/text/json.ts";
import { ignoreTrouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import type { EvacuationStatus } from "../../machine/evacuator-process.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { PROBE_PREFIX } from "../../objectstore/probe-store.ts";
import type { WalWait } from "../../protocol/waits/wal-wait.ts";

interface StartNote {
  readonly atMs: number;
  readonly wait: WalWait;
}

interface NoteTools {
  /** The object store, scoped to the cluster's prefix. */
  readonly store: Pick<ObjectStore, "put" | "get">;
  readonly clock: Clock;
}

const WRITE_EVERY_MS = 5_000;
const VALID_MS = 30_000;
const READ_WITHIN_MS = 700;

const keyOf = (walId: string): string => `${PROBE_PREFIX}recovery-${walId}`;

/**
 * Returns a listener for the status of the WAL recovery during a broker's start. The listener writes that status to the bucket, for the
 * running brokers. The start never waits for that write.
 */
export function makeStartNoter(
  { nodeId: by, walId }: { readonly nodeId: number; readonly walId: string },
  { store, clock, onBug }: NoteTools & { readonly onBug: (error: unknown) => void },
): (status: EvacuationStatus) => void {
  let nextMs = Number.NEGATIVE_INFINITY;
  return (status) => {
    if (status.kind === "side-wait-over" || clock.monotonicMs() < nextMs) return;
    nextMs = clock.monotonicMs() + WRITE_EVERY_MS;
    const wait: WalWait =
      status.kind === "side-wait"
        ? { cause: "second-side", by, ...status.wait }
        : { cause: "failed", by, trouble: status.trouble, leftMs: null };
    const bytes = Buffer.from(JSON.stringify({ atMs: clock.wallMs(), wait } satisfies StartNote));
    store.put(keyOf(walId), bytes, { deadlineMs: WRITE_EVERY_MS }).catch(ignoreTrouble).catch(onBug);
  };
}

/**
 * Reads the note in which a starting broker says why its recovery of the WAL `walId` is delayed. Returns undefined if there is no recent
 * note, or if it cannot be read within `READ_WITHIN_MS`.
 */
export async function readStartNote(walId: string, { store, clock }: NoteTools): Promise<WalWait | undefined> {
  const reading = store.get(keyOf(walId), undefined, { deadlineMs: READ_WITHIN_MS }).catch(ignoreTrouble);
  const bytes = await withDeadline(clock, READ_WITHIN_MS, reading);
  const note = bytes && (tryParseJson(Buffer.from(bytes).toString()) as Partial<StartNote> | null | undefined);
  const [ageMs, wait] = [clock.wallMs() - (note?.atMs ?? Number.NaN), note?.wait];
  if (!(Math.abs(ageMs) < VALID_MS) || !isWhole(wait)) return undefined;
  if (wait.cause !== "second-side") return wait;
  const leftMs = Math.round(wait.leftMs - Math.max(0, ageMs));
  return leftMs > 0 ? { ...wait, leftMs } : { cause: "recovering", by: wait.by };
}

function isWhole(wait: WalWait | undefined): wait is WalWait {
  if (wait?.cause === "second-side") return Number.isInteger(wait.by) && Number.isFinite(wait.leftMs);
  if (wait?.cause !== "failed") return false;
  return typeof wait.trouble?.message === "string" && (wait.trouble.remedy === null || typeof wait.trouble.remedy === "string");
}
