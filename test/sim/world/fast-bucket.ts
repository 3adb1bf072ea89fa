/**
 * The fast bucket of one zone. Like a directory bucket of S3 Express One Zone, it answers within milliseconds and lists only whole folders,
 * in no order. It has the random faults of every bucket. A rule of `store-rules.ts` makes it fail, with its zone or alone.
 */
import type { Clock } from "../../../src/base/clock.ts";
import type { Random } from "../../../src/base/random.ts";
import { assertFolder, MAX_LIST_PAGE } from "../../../src/objectstore/keys.ts";
import type { FolderPage, ObjectInfo } from "../../../src/objectstore/object-store.ts";
import { WatchedBucket } from "./watched-bucket.ts";

/** The median and the 99th percentile, in milliseconds. */
const PUT_MS = { p50: 4, p99: 9 };
const GET_MS = { p50: 3, p99: 8 };
/** Of the normal distribution, in standard deviations. */
const P99_SCORE = 2.326;

export class FastBucket extends WatchedBucket {
  readonly zone: string;
  /** As in `zone.buckets` and `SidePlace`. */
  readonly store: string;
  /** Requests take this many times as long as usual. */
  slowness = 1;

  constructor(zone: string, clock: Clock) {
    super(clock);
    this.zone = zone;
    this.store = `s3://fast-${zone}/weir`;
  }

  /** Of a request and its answer together. It has a log-normal distribution. */
  pickLatencyMs(isPut: boolean, random: Random): number {
    const { p50, p99 } = isPut ? PUT_MS : GET_MS;
    const score = Math.sqrt(-2 * Math.log(1 - random.nextFloat())) * Math.cos(2 * Math.PI * random.nextFloat());
    return this.slowness * p50 * (p99 / p50) ** (score / P99_SCORE);
  }

  /** Keys are in the order of their hashes. So a key that is created between two pages may be missed, whatever its name. */
  async listUnordered(folder: string, token = "", pageLength = MAX_LIST_PAGE): Promise<FolderPage> {
    assertFolder(folder);
    const left: { readonly rank: string; readonly object: ObjectInfo }[] = [];
    for (let after: string | undefined, isFirst = true; isFirst || after !== undefined; isFirst = false) {
      const page = await this.list(folder, after);
      left.push(...page.objects.map((object) => ({ rank: getRank(object.key), object })).filter(({ rank }) => rank > token));
      after = page.next;
    }
    const page = left.sort((one, other) => (one.rank < other.rank ? -1 : 1)).slice(0, pageLength);
    return { objects: page.map(({ object }) => object), token: left.length > page.length ? page.at(-1)!.rank : undefined };
  }
}

/** The value of `zone.buckets`. */
export function renderZoneBuckets(buckets: readonly FastBucket[]): string {
  return buckets.map(({ zone, store }) => `${zone}=${store}`).join(",");
}

function getRank(key: string): string {
  return `${Bun.hash.crc32(key).toString(36)}:${key}`;
}
