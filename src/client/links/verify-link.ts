/**
 * `weir link verify`. It reads both clusters as a client, and shares no logic with the code that copies. It first notes the end offset of
 * each partition at the source. The copy must reach those offsets. Later records are not compared, so ongoing writes do not affect the
 * result.
 */

import { forEachAtOnce } from "../../base/collections/lists.ts";
import { countRecords } from "../../base/collections/offset-gaps.ts";
import { unlessTrouble } from "../../base/trouble.ts";
import { findDescribedValue } from "../../config/topic-settings.ts";
import { SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import { type LinkedTopicStatus, type LinkStatus, SETTING_LOWERED } from "../../protocol/links/link-reports.ts";
import { matchesAny } from "../../protocol/links/topic-patterns.ts";
import type { DescribedConfig } from "../admin/configs.ts";
import { type Both, isCompacted, type LogBounds } from "./cluster-view.ts";
import { compareAcls } from "./compare-acls.ts";
import { compareGroups } from "./compare-groups.ts";
import { compareLogs, findGap, type LogComparison } from "./compare-logs.ts";
import { compareSettings } from "./compare-settings.ts";
import { type Finding, Findings, settle } from "./findings.ts";
import {
  choosesTopic,
  findOwnTopics,
  isLinked,
  isSwitched,
  type LinkClusters,
  noTopicMatches,
  readCheckedStatus,
} from "./link-clusters.ts";
import { matchReturned } from "./match-returned.ts";
import { readPromoted } from "./return-link.ts";

export interface VerifyRequest {
  /** The patterns that select the topics. */
  readonly topics: readonly string[];
  /** The time of `--since`, in ms since the epoch. Each partition is compared from its first record with this timestamp or a later one. */
  readonly sinceMs?: bigint | undefined;
  readonly onProgress?: (progress: VerifyProgress) => void;
}

export interface VerifyProgress {
  partitions: number;
  donePartitions: number;
  offsets: number;
  doneOffsets: number;
  bytes: number;
}

export interface VerifiedPartition {
  readonly topic: string;
  readonly partition: number;
  readonly start: number;
  readonly end: number;
  /**
   * The number of offsets between `start` and `end`, not counting offset gaps such as a link's failover leaves. It is absent if there are
   * no gaps.
   */
  readonly records?: number;
  readonly bytes: number;
  readonly sha256: string | null;
}

/** The result of `weir link verify`. `--output json` prints it, so fields may be added, but never removed or renamed. */
export interface Verification {
  readonly link: string;
  readonly passed: boolean;
  readonly partitions: readonly VerifiedPartition[];
  readonly groupCount: number;
  /** The number of ACLs at the source. Null if ACLs were not compared. */
  readonly aclCount: number | null;
  readonly differences: readonly Finding[];
  readonly unread: readonly Finding[];
  readonly notes: readonly Finding[];
}

type Range = Omit<LogComparison, "views" | "codecs" | "onProgress">;

const TOPICS_AT_ONCE = 16;
const PARTITIONS_AT_ONCE = 6;
/**
 * In a compacted partition, the comparison remembers the keys of records that only one cluster has. This is the most keys that it keeps in
 * memory for each partition. With more, the partition is read in several passes.
 */
const MAX_MISSING_KEYS = 500_000;

/**
 * Compares a cluster link's topics, groups and ACLs with those of its source. Parts that cannot be read are listed in the result. It
 * rejects with an operational error (`Trouble`) only if it cannot begin, for example because no topic matches.
 */
export function verifyLink(clusters: LinkClusters, request: VerifyRequest): Promise<Verification> {
  return new Verifier(clusters, request).run();
}

class Verifier {
  readonly #clusters: LinkClusters;
  readonly #request: VerifyRequest;
  readonly #findings = new Findings();
  /** The topics whose `max.message.bytes` is lower than at the source, because this cluster allows no higher one. */
  #lowered: ReadonlySet<string | undefined> = new Set();

  constructor(clusters: LinkClusters, request: VerifyRequest) {
    this.#clusters = clusters;
    this.#request = request;
  }

  async run(): Promise<Verification> {
    const { status, topics } = await this.#chooseTopics();
    const ranges = await this.#findRanges(topics);
    const [groupCount, aclCount] = await Promise.all([
      compareGroups(this.#clusters, status, topics, this.#findings),
      this.#compareAcls(status),
    ]);
    const partitions = await this.#compareRanges(ranges);
    await this.#excuseChanges(status);
    const { differences, unread, notes } = this.#findings;
    for (const list of [partitions, differences, unread, notes]) list.sort(compareSubjects);
    const passed = differences.length === 0 && unread.length === 0;
    return { link: status.name, passed, partitions, groupCount, aclCount, differences, unread, notes };
  }

  /** Selects the topics to compare. It lists them at the source, because a link that has fallen behind may not know all. */
  async #chooseTopics(): Promise<{ readonly status: LinkStatus; readonly topics: readonly LinkedTopicStatus[] }> {
    const { views, clock, readStatus } = this.#clusters;
    const checked = await readCheckedStatus(this.#clusters);
    const { name } = checked;
    const isWanted = (topic: string): boolean => matchesAny(this.#request.topics, topic);
    const wanted = (await views.source.listTopics()).filter((topic) => isWanted(topic) && choosesTopic(checked, topic));
    const listWaiting = ({ topics }: LinkStatus): readonly string[] => {
      const known = new Set(topics.filter(({ state }) => state !== "waiting").map(({ topic }) => topic));
      return wanted.filter((topic) => !known.has(topic));
    };
    const status = await settle(clock, clock.monotonicMs(), readStatus, (each) => listWaiting(each).length === 0);
    const topics = status.topics.filter(({ topic }) => isWanted(topic));
    const own = await findOwnTopics(this.#clusters, status, this.#request.topics);
    if (topics.length === 0 && wanted.length === 0 && own.length === 0) throw noTopicMatches(name, this.#request.topics);
    const { differences, notes } = this.#findings;
    // A link can forward writes to its source cluster. The source should then have every record, until all the link's topics are promoted
    // or failed over. So a topic that exists only in this cluster fails the verification. The schema registry's topic is exempt, because
    // its writes are not forwarded.
    const isPromised = status.forwards && !(status.topics.some(isSwitched) && status.topics.filter(isLinked).every(isSwitched));
    const isAskedFor = topics.length === 0 && wanted.length === 0;
    for (const finding of own) (isAskedFor || (isPromised && finding.topic !== SCHEMAS_TOPIC) ? differences : notes).push(finding);
    this.#lowered = new Set(status.warnings.filter(({ code }) => code === SETTING_LOWERED).map(({ topic }) => topic));
    for (const topic of listWaiting(status))
      differences.push({ code: "topic-not-linked", topic, message: "only the source has the topic" });
    for (const { topic, state, problem } of topics) {
      if (state === "conflict") differences.push({ code: "topic-not-linked", topic, message: "the topic of this cluster is no copy" });
      if (state === "stopped") differences.push({ code: "topic-stopped", topic, message: `the copy is stopped: ${problem?.message}` });
    }
    return { status, topics: topics.filter(isLinked) };
  }

  async #findRanges(topics: readonly LinkedTopicStatus[]): Promise<readonly Range[]> {
    const { views, clock } = this.#clusters;
    const targets = new Map<LinkedTopicStatus, readonly LogBounds[]>();
    await forEachAtOnce(topics, TOPICS_AT_ONCE, (each) =>
      this.#findings.reading({ topic: each.topic }, async () => targets.set(each, await views.source.readBounds(each.topic))),
    );
    const sinceMs = clock.monotonicMs();
    const ranges: (readonly Range[])[] = [];
    await forEachAtOnce(targets, TOPICS_AT_ONCE, ([each, target]) =>
      this.#findings.reading({ topic: each.topic }, async () => ranges.push(await this.#findTopicRanges(each, target, sinceMs))),
    );
    return ranges.flat();
  }

  async #findTopicRanges(status: LinkedTopicStatus, target: readonly LogBounds[], sinceMs: number): Promise<readonly Range[]> {
    const { views, clock } = this.#clusters;
    const { topic } = status;
    const state = status.state === "promoted" || status.state === "failed-over" ? status.state : "linked";
    const hasReached = (copy: readonly LogBounds[]): boolean =>
      state !== "linked" || target.every(({ stable, end }, index) => copy[index] && copy[index].end >= end && copy[index].stable >= stable);
    const copy = await settle(clock, sinceMs, () => views.copy.readBounds(topic), hasReached);
    // The source's start and end offsets are read after the copy's. In this order, neither offset of a correct copy can be above the
    // source's.
    const source = await views.source.readBounds(topic);
    if (copy.length < target.length || copy.length > source.length) {
      const message = `the source has ${source.length} partitions, and the copy ${copy.length}`;
      const hasGrownHere = state !== "linked" && copy.length > source.length && source.length >= (status.endOffsets?.length ?? 0);
      this.#findings[hasGrownHere ? "notes" : "differences"].push({ code: "partition-count-differs", topic, message });
    }
    const compaction = await this.#compareSettings(topic, state === "linked", sinceMs);
    const firsts = this.#request.sinceMs === undefined ? undefined : await views.source.findTime(topic, this.#request.sinceMs);
    const count = Math.min(target.length, source.length, copy.length, status.endOffsets?.length ?? Number.POSITIVE_INFINITY);
    const ranges: Range[] = [];
    for (let partition = 0; partition < count; partition++) {
      const bounds = { source: source[partition]!, copy: copy[partition]! };
      const end = await this.#findEnd(status, partition, bounds, target[partition]!);
      const first = firsts?.[partition] ?? 0;
      const start = Math.min(end, Math.max(first < 0 ? end : first, bounds.source.start, state === "linked" ? 0 : bounds.copy.start));
      if (firsts === undefined) this.#noteStarts(topic, partition, bounds, start);
      ranges.push({ topic, partition, bounds, start, end, state, compaction });
    }
    if (status.endOffsets !== undefined) await this.#compareReturned(status, { source, copy });
    return ranges;
  }

  /**
   * Checks the records that the source cluster has after the offset at which the topic was promoted. They must be this cluster's own
   * records, which `weir link return` has written back.
   */
  async #compareReturned(status: LinkedTopicStatus, { source, copy }: Both<readonly LogBounds[]>): Promise<void> {
    const { topic, endOffsets = [] } = status;
    const grown = [...source.keys()].filter(
      (partition) => partition < copy.length && source[partition]!.end > (endOffsets[partition] ?? 0),
    );
    if (grown.length === 0) return;
    const { partitions } = await readPromoted(this.#clusters, status);
    await forEachAtOnce(grown, PARTITIONS_AT_ONCE, async (partition) => {
      const promoted = partitions[partition]!;
      const subject = { topic, partition, offset: promoted.switchedAt };
      const found = await this.#findings.reading(subject, () =>
        unlessTrouble(matchReturned(this.#clusters, promoted), "source-written").then(Boolean),
      );
      const beyond = `the source's offsets ${promoted.switchedAt} to ${promoted.bounds.source.end - 1} lie beyond the switch`;
      const finding = { ...subject, code: "beyond-switch" };
      if (found === true) this.#findings.notes.push({ ...finding, message: `${beyond}, and were returned from here` });
      if (found === false) this.#findings.differences.push({ ...finding, message: `${beyond}, and somebody has written there` });
    });
  }

  /** Returns the offset up to which a partition is compared. It also reports the offsets that either cluster lacks at the end. */
  async #findEnd(status: LinkedTopicStatus, partition: number, bounds: Both<LogBounds>, target: LogBounds): Promise<number> {
    const { topic, state, endOffsets } = status;
    const { source, copy } = bounds;
    const { differences } = this.#findings;
    const report = (list: Finding[], code: string, offset: number, message: string) =>
      list.push({ code, topic, partition, offset, message });
    const switchedAt =
      state === "failed-over" ? await findGap(this.#clusters.views.copy, topic, partition, bounds) : endOffsets?.[partition];
    const wanted = switchedAt ?? target.end;
    if (copy.end < wanted) report(differences, "copy-behind", copy.end, `the copy lacks offsets ${copy.end} to ${wanted - 1}`);
    else if (switchedAt === undefined && copy.stable < target.stable)
      report(differences, "transaction-differs", copy.stable, "the transaction has ended at the source, and is open in the copy");
    const copied = switchedAt ?? copy.end;
    if (source.end < copied) report(differences, "source-behind", source.end, `the source lacks offsets ${source.end} to ${copied - 1}`);
    if (state === "failed-over" && switchedAt !== undefined && source.end > switchedAt)
      report(differences, "beyond-switch", switchedAt, `the source's offsets ${switchedAt} to ${source.end - 1} lie beyond the failover`);
    return Math.min(wanted, copy.end, source.end);
  }

  #noteStarts(topic: string, partition: number, bounds: Both<LogBounds>, start: number): void {
    for (const side of ["source", "copy"] as const) {
      const offset = bounds[side].start;
      const message = `only the ${side} still has offsets ${offset} to ${start - 1}`;
      if (offset < start) this.#findings.notes.push({ code: "start-differs", topic, partition, offset, message });
    }
  }

  /**
   * Compares a topic's settings in the two clusters. After a promotion or failover, a difference is reported but does not fail the
   * verification. Returns the log compaction settings, which are needed to compare the records.
   */
  async #compareSettings(topic: string, mustBeEqual: boolean, sinceMs: number): Promise<Range["compaction"]> {
    const { views, clock } = this.#clusters;
    const read = async () => ({ source: await views.source.readSettings(topic), copy: await views.copy.readSettings(topic) });
    const compare = (both: Both<readonly DescribedConfig[]>) => compareSettings(topic, both, this.#lowered.has(topic));
    const settings = await settle(clock, sinceMs, read, (both) => !mustBeEqual || compare(both).differences.length === 0);
    const { differences, notes } = compare(settings);
    this.#findings[mustBeEqual ? "differences" : "notes"].push(...differences);
    this.#findings.notes.push(...notes);
    if (!isCompacted(settings)) return undefined;
    const keptMs = Math.min(...[settings.source, settings.copy].map((each) => findDescribedValue(each, "delete.retention.ms") ?? 0));
    return {
      // This is a getter, because more tombstones expire while the verification runs.
      get expiredBeforeMs() {
        return clock.wallMs() - keptMs;
      },
      maxKeys: MAX_MISSING_KEYS,
    };
  }

  async #compareAcls(status: LinkStatus): Promise<number | null> {
    const { views, clock } = this.#clusters;
    if (status.acls === "none") {
      this.#findings.notes.push({ code: "acls-not-compared", message: "ACLs are not compared, because the link has --acls none" });
      return null;
    }
    const read = async () => {
      const source = await views.source.readAcls();
      return { count: source.length, ...compareAcls(status, { source, copy: await views.copy.readAcls() }) };
    };
    const found = await this.#findings.reading({}, () => settle(clock, clock.monotonicMs(), read, (each) => each.differences.length === 0));
    this.#findings.differences.push(...(found?.differences ?? []));
    this.#findings.notes.push(...(found?.notes ?? []));
    return found?.count ?? null;
  }

  async #compareRanges(ranges: readonly Range[]): Promise<VerifiedPartition[]> {
    const { views, codecs } = this.#clusters;
    const offsets = ranges.reduce((sum, { start, end, bounds }) => sum + countRecords(start, end, bounds.source.gaps), 0);
    const progress = { partitions: ranges.length, donePartitions: 0, offsets, doneOffsets: 0, bytes: 0 };
    const verified: VerifiedPartition[] = [];
    await forEachAtOnce(ranges, PARTITIONS_AT_ONCE, async (range) => {
      const { topic, partition, start, end } = range;
      const { gaps } = range.bounds.source;
      let [reached, bytes] = [start, 0];
      const onProgress = (offset: number, stepBytes: number): void => {
        progress.doneOffsets += countRecords(start, offset, gaps) - countRecords(start, reached, gaps);
        progress.bytes += stepBytes;
        [reached, bytes] = [offset, bytes + stepBytes];
        this.#request.onProgress?.(progress);
      };
      const compared = await this.#findings.reading({ topic, partition }, () => compareLogs({ ...range, views, codecs, onProgress }));
      progress.donePartitions++;
      onProgress(end, 0);
      if (compared === undefined) return;
      const { difference, overtakenOffsets, sha256 } = compared;
      if (difference !== undefined) this.#findings.differences.push({ ...difference, topic, partition });
      const message = `retention deleted ${overtakenOffsets} offsets before they were compared`;
      if (overtakenOffsets > 0) this.#findings.notes.push({ code: "deleted-meanwhile", topic, partition, message });
      const records = countRecords(start, end, gaps);
      verified.push({ topic, partition, start, end, ...(records < end - start && { records }), bytes, sha256 });
    });
    return verified;
  }

  /**
   * A topic may have been promoted or failed over during the verification, and was then compared as if the link still copied it. Its
   * differences are therefore unreliable, and are moved to `unread`, the list of what could not be compared.
   */
  async #excuseChanges(before: LinkStatus): Promise<void> {
    const { differences, unread } = this.#findings;
    const after = differences.length === 0 ? undefined : await this.#findings.reading({}, this.#clusters.readStatus);
    if (after === undefined) return;
    const listSwitched = ({ topics }: LinkStatus) => new Set<string | undefined>(topics.filter(isSwitched).map(({ topic }) => topic));
    const switched = listSwitched(after).difference(listSwitched(before));
    for (const difference of differences.splice(0)) {
      if (!switched.has(difference.topic)) differences.push(difference);
      else unread.push({ ...difference, code: "switched-meanwhile", message: "the topic was switched during the comparison" });
    }
  }
}

function compareSubjects(left: Pick<Finding, "topic" | "partition">, right: Pick<Finding, "topic" | "partition">): number {
  const [leftTopic = "", rightTopic = ""] = [left.topic, right.topic];
  return leftTopic === rightTopic ? (left.partition ?? -1) - (right.partition ?? -1) : leftTopic < rightTopic ? -1 : 1;
}
