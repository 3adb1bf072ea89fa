/** A broker's services for cluster links. `broker/links/wire-links.ts` constructs them, and handlers use `ApiServices.links`. */
import type { TopicView } from "../metadata/cluster-metadata.ts";
import type { Link } from "../metadata/links/link-maps.ts";
import type { BucketIdentity } from "../metadata/log/bucket-identity.ts";
import type { LinkAnswer, LinkQuestion, TopicResult } from "../protocol/links/link-call.ts";
import type { LinkPlan, LinkProblem } from "../protocol/links/link-reports.ts";
import type { Forwarder } from "./forward/forwarder.ts";
import type { ClusterCopies, LinkTask, Sources, SwitchedGroups } from "./link-ports.ts";

/** The settings of a link that is to be created or updated. `sourceClusterId` is absent for a link that is not created yet. */
export type PlannedLink = Pick<Link, "name" | "from" | "topics" | "excludes" | "forwards" | "acls" | "tenant" | "tenants"> & {
  readonly sourceClusterId?: string;
};

export interface LinkCommands {
  /** Runs a subcommand of `weir link`. A Trouble is returned as an answer of the kind "refused". */
  answer(question: LinkQuestion): Promise<LinkAnswer>;
  /**
   * Finds out which of these new topic names a link is about to copy from its source. The result maps each such name to that link. Returns
   * undefined at once if no link's patterns match any of them.
   */
  findReserved(names: readonly string[]): Promise<ReadonlyMap<string, string>> | undefined;
  /** Returns the words with which an error message about the topic refers to this link. A tenant is not told the link's name. */
  nameLink(topic: string, link: string): string;
  /** Returns an error message if a link copies the topic and one of these configs, so that clients must not change that config. */
  findSettingRefusal(topic: Pick<TopicView, "name" | "topicId">, changed: readonly { readonly name: string }[]): string | undefined;
  /**
   * Returns the reason why a tenant of this name must not be created, or undefined if it may. A link prevents it if it has copied ACLs,
   * quotas or a schema registry that would also apply to the tenant.
   */
  findTenantObstacle(tenant: string): Promise<LinkProblem | undefined>;
}

export interface LinkServices {
  readonly commands: LinkCommands;
  readonly forwarder: Forwarder;
}

/** What the link controller and the `weir link` commands need from the other parts of cluster linking. */
export interface LinkPorts {
  readonly sources: Sources;
  /** The periodic task that copies ACLs and quotas. No topic is copied until it has set the link's `hasCopiedRights`. */
  readonly permissions: LinkTask;
  /** The link controller's other periodic tasks, apart from copying topics. They run independently of each other. */
  readonly tasks: readonly LinkTask[];
  readonly clusterCopies: ClusterCopies;
  readonly switchedGroups: SwitchedGroups;
  /** Identifies this cluster's bucket. Rejects with a Trouble. */
  readBucket(): Promise<BucketIdentity>;
  /** Returns the plan of `weir link create` or `update`: the topics and groups to copy, warnings, and obstacles. Rejects with a Trouble. */
  plan(link: PlannedLink, isDryRun: boolean): Promise<LinkPlan>;
  /** Runs `weir link resync` for those of the link's topics that match `patterns`. Rejects with a Trouble if the whole command fails. */
  resync(link: Link, patterns: readonly string[], acceptsLoss: boolean): Promise<readonly TopicResult[]>;
  /**
   * Uploads the topics' newest records, so that a deletion of the topics can be undone. Returns the reason if an undo would not be
   * possible.
   */
  prepareUndelete(topicIds: readonly string[]): Promise<string | undefined>;
}
