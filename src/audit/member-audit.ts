/**
 * Audits the metadata pages, which are objects that list old segment objects. It also audits the listed objects (the pages' members). All
 * pages are read before the bucket is listed, and again afterwards if something seems wrong. As in `bucket-audit.ts`, a problem is reported
 * only if both reads show it.
 */
import type { ObjectInfo } from "../objectstore/object-store.ts";
import type { AuditedCluster } from "./audited-cluster.ts";
import type { ReportFinding } from "./findings.ts";
import { findPlaces, hasPages, type LostPage, type PlacedRange, selectInUse, walkPages } from "./page-walk.ts";
import { toReferences } from "./references.ts";
import { useOf, WalkedObjects, type WalkedUse } from "./walked-objects.ts";

export interface MemberAuditOptions {
  readonly cluster: AuditedCluster;
  readonly report: ReportFinding;
  readonly onProgress: (text: string) => void;
}

export interface MemberVerdict {
  /** The objects that seemed to be orphans but were found in pages, by key, with what each is used for. */
  readonly uses: ReadonlyMap<string, WalkedUse>;
  /**
   * True if a metadata page (an object that lists old segment objects) cannot be read. An object that seems to be an orphan may then be one
   * that this page lists.
   */
  readonly hasLostPages: boolean;
}

const REPAIR = "restore it, or run `weir object repair`";

export class MemberAudit {
  readonly #options: MemberAuditOptions;
  readonly #walked = new WalkedObjects();
  #hasWalked = false;
  #hasLostPages = false;

  constructor(options: MemberAuditOptions) {
    this.#options = options;
  }

  async begin(): Promise<void> {
    const { cluster, onProgress } = this.#options;
    this.#hasWalked = hasPages(cluster.log.image);
    if (!this.#hasWalked) return;
    const lost = await walkPages(cluster, { visit: (placed) => this.#walked.add(placed), onProgress });
    this.#hasLostPages = lost.length > 0;
  }

  /**
   * Records that the bucket's listing contains this object. Returns what the object is used for, according to the cluster metadata and its
   * pages. Returns undefined if the walk in `begin` found no use.
   */
  markListed(object: ObjectInfo): WalkedUse | undefined {
    return this.#hasWalked ? this.#walked.markListed(object) : undefined;
  }

  /**
   * Reports the pages that cannot be read. Also reports each object that a page lists but that is missing or has the wrong
   * size. `orphans` are objects that seem unreferenced, and the result says which of them a page lists after all. Objects whose keys are in
   * `reported` are not reported again.
   */
  async finish(orphans: readonly ObjectInfo[], reported: ReadonlySet<string>): Promise<MemberVerdict> {
    const { cluster, onProgress } = this.#options;
    const hasDoubts = orphans.length > 0 || this.#walked.hasUnlisted || this.#hasLostPages;
    if (!hasDoubts || !(this.#hasWalked || hasPages(cluster.log.image))) return { uses: new Map(), hasLostPages: false };
    const orphanKeys = new Set(orphans.map(({ key }) => key));
    const { places, lost } = await findPlaces(cluster, (object) => orphanKeys.has(object.key) || this.#walked.isUnlisted(object), {
      onProgress,
    });
    const lostByKey = Map.groupBy(lost, ({ range }) => range.object.key);
    for (const ofPage of lostByKey.values()) this.#reportLost(ofPage);
    const uses = new Map<string, WalkedUse>();
    for (const [key, placed] of places) {
      uses.set(key, useOf(placed.find(({ log }) => log !== undefined) ?? placed[0]!));
      if (!lostByKey.has(key) && !reported.has(key)) await this.#check(placed);
    }
    return { uses, hasLostPages: lost.length > 0 };
  }

  #reportLost(ofPage: readonly LostPage[]): void {
    const [{ range, damage }] = ofPage as [LostPage];
    const { key, sizeBytes, page } = range.object;
    const listed = `it ${damage === undefined ? "was" : "is"} a page that lists ${page?.objectCount} objects`;
    const detail = [damage, listed, REPAIR].filter((part) => part !== undefined).join("; ");
    this.#options.report({
      finding: damage === undefined ? "missing" : "corrupt",
      key,
      sizeBytes,
      detail,
      unreadable: toReferences(ofPage),
    });
  }

  async #check(placed: readonly PlacedRange[]): Promise<void> {
    const { cluster, report } = this.#options;
    const { key, sizeBytes } = placed[0]!.range.object;
    const found = await cluster.store.head(key);
    if (found?.sizeBytes === sizeBytes) return;
    const used = await selectInUse(cluster, placed);
    if (used.length === 0) return;
    const unreadable = toReferences(used);
    if (found === undefined) report({ finding: "missing", key, sizeBytes, detail: `it had ${sizeBytes} bytes`, unreadable });
    else
      report({
        finding: "corrupt",
        key,
        sizeBytes: found.sizeBytes,
        detail: `it has ${found.sizeBytes} bytes instead of ${sizeBytes}`,
        unreadable,
      });
  }
}
