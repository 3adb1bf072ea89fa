/**
 * Pauses the links of a cluster that runs on a copy of its bucket (docs/decisions/0063-a-backup-belongs-to-one-bucket.md). Such a copy
 * would forward a rehearsal's records into the real source. Each link stores the bucket in which it runs, and no broker connects to its
 * source from another one.
 */
import { escapeControls, nonRetryable } from "../../base/trouble.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import type { LinkEditor } from "../../metadata/links/link-edits.ts";
import { LINKS, type Link } from "../../metadata/links/link-maps.ts";
import { type BucketIdentity, findBucketDifference } from "../../metadata/log/bucket-identity.ts";
import { LINK_PAUSED } from "../../protocol/links/link-reports.ts";
import { EDIT_DEADLINE_MS, type LinkTask, type TaskReport } from "../link-ports.ts";

export interface HomeBucketOptions {
  readonly metadata: Pick<ClusterMetadata, "image">;
  readonly editor: LinkEditor;
  /** Identifies the bucket of this broker. Rejects with a Trouble. */
  readBucket(): Promise<BucketIdentity>;
}

function findDifference({ bucket: home, createdAtMs }: Link, bucket: BucketIdentity): string | undefined {
  // A link of a release before 0.8.0 has no bucket stored. But the bucket in which it was created is older than the link.
  if (home === undefined)
    return bucket.foundedSeconds * 1_000 > createdAtMs ? "the link is older than the bucket of object.store" : undefined;
  const difference = findBucketDifference(home, bucket);
  return difference && `the link belongs to the cluster in ${escapeControls(home.names[0])}, and object.store ${difference}`;
}

export class HomeBucket implements LinkTask {
  readonly #options: HomeBucketOptions;
  /** This broker's bucket, by link name. It is read again when the link has stored another one. */
  readonly #read = new Map<string, { readonly stored: string; readonly bucket: BucketIdentity }>();

  constructor(options: HomeBucketOptions) {
    this.#options = options;
  }

  /** Rejects with a Trouble if the link is paused, or if the bucket cannot be read. A link that does not exist yet passes. */
  async confirm(name: string): Promise<void> {
    const link = LINKS.get(this.#options.metadata.image, name);
    if (link === undefined) return;
    const stored = JSON.stringify([link.createdAtMs, link.bucket]);
    if (this.#read.get(name)?.stored !== stored) this.#read.set(name, { stored, bucket: await this.#options.readBucket() });
    const difference = findDifference(link, this.#read.get(name)!.bucket);
    if (difference === undefined) return;
    throw nonRetryable(
      LINK_PAUSED,
      `the link is paused, because this cluster runs on a copy of its bucket: ${difference}`,
      `in a rehearsal, \`weir link failover ${name} --all\` makes the topics writable. Only if the cluster has moved for good, run \`weir link resume ${name}\``,
    );
  }

  /** Reports the pause, and stores the bucket of a link that has none. */
  async poll({ name, bucket: home }: Link): Promise<TaskReport> {
    const { editor, readBucket } = this.#options;
    await this.confirm(name);
    if (home === undefined) await editor.editLinks({ op: "update", name, set: { bucket: await readBucket() } }, EDIT_DEADLINE_MS);
    return {};
  }
}
