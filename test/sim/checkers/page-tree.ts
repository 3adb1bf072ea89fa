/** The objects that an image leads to, by the pages as the bucket has them. It uses no reference count and no rule of the product. */
import type { TopicState } from "../../../src/metadata/entities.ts";
import type { ClusterImage } from "../../../src/metadata/image.ts";
import { decodePage } from "../../../src/metadata/pages/page-format.ts";
import type { PageMember } from "../../../src/metadata/pages/page-members.ts";
import type { RangeEntry } from "../../../src/metadata/range-run.ts";
import { simCrc } from "../workloads/sim-batch.ts";

const MAGIC = Buffer.from("WEIRPAGE");

/** A partition of a topic or of a hidden fork. */
export interface NamedLog {
  readonly topic: TopicState;
  readonly partition: number;
}

export function describeLog({ topic, partition }: NamedLog): string {
  return `${topic.hidden === undefined ? "" : "hidden "}${topic.name}-${partition}`;
}

export function listLogs(image: ClusterImage): readonly NamedLog[] {
  return [...image.topicsAndHidden()].flatMap((topic) => topic.partitions.map((_, partition) => ({ topic, partition })));
}

export class PageTree {
  /** By key. Also of pages that were deleted. */
  readonly #lists = new Map<string, readonly PageMember[]>();

  /** For each object that is created. */
  add(key: string, bytes: Uint8Array): void {
    if (MAGIC.equals(bytes.subarray(0, MAGIC.length))) this.#lists.set(key, decodePage(bytes, simCrc));
  }

  /** Undefined: the object is no page. */
  getMembers(key: string): readonly PageMember[] | undefined {
    return this.#lists.get(key);
  }

  /** The ranges in segment objects that `ranges` stand for, in order. Members beyond a fork's cut are left out. `onPage` gets the pages on the way. */
  listLeaves(ranges: Iterable<RangeEntry>, onPage: (page: RangeEntry) => void = () => {}): readonly RangeEntry[] {
    const leaves: RangeEntry[] = [];
    const descend = (range: RangeEntry, cutOffset: number): void => {
      if (range.baseOffset >= cutOffset) return;
      const members = this.#lists.get(range.object.key);
      if (members === undefined) {
        leaves.push(range.endOffset > cutOffset ? { ...range, endOffset: cutOffset } : range);
        return;
      }
      onPage(range);
      for (const member of members) descend(member, Math.min(cutOffset, range.endOffset));
    };
    for (const range of ranges) descend(range, Number.POSITIVE_INFINITY);
    return leaves;
  }

  /** By key: one of the logs whose ranges, uncleaned steps or checkpoint lead to the object. */
  findNamed(image: ClusterImage): ReadonlyMap<string, NamedLog> {
    const named = new Map<string, NamedLog>();
    for (const log of listLogs(image)) {
      const { ranges, uncleaned = [], checkpoint } = log.topic.partitions[log.partition]!;
      const name = ({ object }: Pick<RangeEntry, "object">): void => void named.set(object.key, log);
      for (const run of [ranges, ...uncleaned.map((step) => step.ranges)]) for (const leaf of this.listLeaves(run, name)) name(leaf);
      if (checkpoint !== undefined) name(checkpoint);
    }
    return named;
  }

  /** Visits the members of the image's pages at all depths, whether a log names them or not. */
  forEachMember(image: ClusterImage, visit: (member: PageMember, pageKey: string) => void): void {
    const descend = (pageKey: string): void => {
      for (const member of this.#lists.get(pageKey) ?? []) {
        visit(member, pageKey);
        descend(member.object.key);
      }
    };
    if (this.#lists.size === 0) return;
    for (const { object } of image.objects()) if (object.page !== undefined) descend(object.key);
  }
}
