/**
 * `weir audit` compares the bucket with the metadata. It prints a line for each finding and then a summary, and exits with 1 if there are
 * findings.
 */
import { readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { type AuditSummary, auditBucket } from "../../audit/bucket-audit.ts";
import { describeFinding, type Finding, type ObjectCount } from "../../audit/findings.ts";
import { countLiveBytes, type LiveBytes } from "../../audit/live-bytes.ts";
import { auditParcels, type ParcelSummary } from "../../audit/parcel-audit.ts";
import { type ScrubState, scrubBucket } from "../../audit/scrub.ts";
import { auditWals, type WalSummary } from "../../audit/wal-audit.ts";
import { renderBytes } from "../../base/text/render-bytes.ts";
import { codeOf, invalidValue, messageOf, mistake, type Trouble } from "../../base/trouble.ts";
import { parseSize } from "../../config/values.ts";
import { type OutputForm, renderJson } from "../output.ts";
import { LOG_EVERY_MS, makeProgress } from "../progress.ts";
import type { StartOptions } from "../read-config.ts";
import { printAll } from "../remote/broker-session.ts";
import { writeLine } from "../terminal.ts";
import { withBucket } from "./bucket-session.ts";

export interface AuditCommandOptions extends StartOptions {
  readonly isScrubbed: boolean;
  readonly countsLiveBytes: boolean;
  /** The read rate of `--scrub` in bytes per second, as the user wrote it. */
  readonly rate: string;
  /**
   * The file in which `--scrub` saves its progress. `--scrub` reads every object to verify its checksums. The default is
   * `weir-scrub-CLUSTER.json` in the current folder.
   */
  readonly stateFile: string | undefined;
  readonly output: OutputForm;
}

/**
 * Runs `weir audit`, and returns its exit code: 1 if it has found a missing, orphaned or corrupt object, and otherwise 0. Rejects with a
 * Trouble.
 */
export function runAudit({ isScrubbed, countsLiveBytes, rate, stateFile, output, ...options }: AuditCommandOptions): Promise<number> {
  const bytesPerSecond = parseSize(rate.replace(/\/s$/, "")) ?? 0;
  if (bytesPerSecond < 1) throw invalidValue("--rate", rate, "use bytes a second, 50MiB for example");
  return withBucket(options, async ({ cluster, world, openSideStore }) => {
    const { clock } = world;
    const { clusterId } = cluster;
    const counts = { missing: 0, orphaned: 0, corrupt: 0 };
    const known = new Set<string>();
    let printed: Promise<unknown> = Promise.resolve();
    const print = (text: string): void => {
      printed = printed.then(() => printAll(text));
    };
    const report = (found: Finding): void => {
      const finding = { ...found, key: `${clusterId}/${found.key}` };
      counts[finding.finding]++;
      known.add(found.key);
      print(output === "json" ? renderJson(finding) : `${describeFinding(finding)}\n`);
    };
    const showText = makeProgress(clock, LOG_EVERY_MS);
    const summary = await auditBucket({ cluster, clock, report, onProgress: showText });
    const wal = await auditWals({ cluster, openSideStore, report });
    if (wal !== undefined && output !== "json") print(renderWals(wal));
    const parcels = await auditParcels(cluster, report, openSideStore);
    if (parcels !== undefined && output !== "json") print(renderParcels(parcels));
    const live = countsLiveBytes ? await countLiveBytes({ cluster, crc32c: world.crc32c, onProgress: showText }) : undefined;
    let verified: Readonly<ObjectCount> | undefined;
    if (isScrubbed) {
      const file = new StateFile(stateFile ?? `weir-scrub-${clusterId}.json`, clusterId);
      const state = file.read();
      if (state !== undefined) writeLine(2, `continuing after ${showCount(state.verified, " objects")}, as ${file.path} says`);
      const { referenced } = summary;
      const onProgress = (count: Readonly<ObjectCount>): void =>
        showText(`${showCount(count, " objects")} of ${showCount(referenced)} verified`);
      const save = (now: ScrubState | undefined): void => file.write(now);
      verified = await scrubBucket({ cluster, world, bytesPerSecond, state, save, report, known, onProgress });
    }
    print(
      output === "json"
        ? renderJson({
            summary: {
              ...summary,
              ...counts,
              ...(wal && { wal }),
              ...(parcels && { parcels }),
              verified: verified ?? null,
              liveBytes: null,
              deadBytes: null,
              ...live,
            },
          })
        : render(summary, counts, verified, live),
    );
    await printed;
    return known.size === 0 ? 0 : 1;
  });
}

function render(
  { all, referenced, keptAfterMerge, garbage }: AuditSummary,
  { missing, orphaned, corrupt }: Readonly<Record<Finding["finding"], number>>,
  verified: Readonly<ObjectCount> | undefined,
  live: LiveBytes | undefined,
): string {
  const objects = `${showCount(all, " objects")}: ${showCount(referenced)} referenced, ${showCount(keptAfterMerge)} kept after merges, ${showCount(garbage)} garbage`;
  const checksums =
    verified === undefined ? "checksums not verified (see --scrub)" : `checksums of ${showCount(verified, " objects")} verified`;
  const use = live === undefined ? "" : `; ${renderBytes(live.liveBytes)} live of ${renderBytes(all.bytes)} stored`;
  return `${objects}; ${missing} missing, ${orphaned} orphaned, ${corrupt} corrupt; ${checksums}${use}\n`;
}

function renderWals({ inUse, awaitingSweep, fences, unlisted, rescued }: WalSummary): string {
  const objects = `WALs: ${showCount(inUse, " objects")} in use, ${showCount(awaitingSweep)} awaiting the sweep, ${fences} fences`;
  const saved = rescued === undefined ? "" : `rescued/: ${showCount(rescued, " files")} with records that their partitions lack\n`;
  return [`${objects} (empty, and kept for ever)\n`, saved, ...unlisted.map((reason) => `not listed: ${reason}\n`)].join("");
}

function renderParcels(parcels: ParcelSummary): string {
  const objects = `parcels: ${showCount(parcels, " objects")} of running brokers, kept for a minute\n`;
  return [objects, ...parcels.unlisted.map((reason) => `not listed: ${reason}\n`)].join("");
}

function showCount({ objects, bytes }: Readonly<ObjectCount>, what = ""): string {
  return `${objects}${what} (${renderBytes(bytes)})`;
}

/**
 * The file in which `weir audit --scrub` saves how far it has verified the objects' checksums, so that an interrupted run can resume. The
 * file is deleted when all objects have been verified.
 */
class StateFile {
  readonly path: string;
  readonly #clusterId: string;

  constructor(path: string, clusterId: string) {
    this.path = path;
    this.#clusterId = clusterId;
  }

  read(): ScrubState | undefined {
    try {
      const { clusterId, ...state } = JSON.parse(readFileSync(this.path, "utf8")) as ScrubState & { clusterId: string };
      if (clusterId === this.#clusterId && Array.isArray(state.damagedKeys)) return state;
    } catch (error) {
      if (codeOf(error) === "ENOENT") return undefined;
      throw this.#trouble("cannot be read", error);
    }
    throw this.#trouble("cannot be used", "it belongs to another cluster");
  }

  write(state: ScrubState | undefined): void {
    try {
      if (state === undefined) {
        rmSync(this.path, { force: true });
        return;
      }
      // The file is replaced atomically, because the process may be killed at any time.
      writeFileSync(`${this.path}.new`, renderJson({ clusterId: this.#clusterId, ...state }));
      renameSync(`${this.path}.new`, this.path);
    } catch (error) {
      throw this.#trouble("cannot be written", error);
    }
  }

  #trouble(what: string, reason: unknown): Trouble {
    return mistake(
      "scrub-state",
      `the state of the scrub, ${this.path}, ${what}: ${typeof reason === "string" ? reason : messageOf(reason)}`,
      "name another file with --state, or delete this one to start over",
    );
  }
}
