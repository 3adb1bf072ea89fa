/** A broker's services for cluster links. `broker/links/wire-links.ts` constructs them, and handlers use `ApiServices.links`. */
import type { Link } from "../metadata/links/link-maps.ts";
import type { LinkAnswer, LinkQuestion, TopicResult } from "../protocol/links/link-call.ts";
import type { LinkPlan, LinkProblem } from "../protocol/links/link-reports.ts";
import type { Forwarder } from "./forward/forwarder.ts";
import type { ClusterCopies, LinkTask, Sources, SwitchedGroups } from "./link-ports.ts";

/** A link that does not exist yet has no cluster id. */
export type PlannedLink = Pick<Link, "name" | "from" | "topics" | "excludes" | "forwards" | "acls" | "tenant" | "tenants"> & {
  readonly sourceClusterId?: string;
};

export interface LinkCommands {
  /** A Trouble becomes a rejection. */
  answer(question: LinkQuestion): Promise<LinkAnswer>;
  /** Returns the link for each of these new topics that a link is about to copy, or undefined if no link matches any of them. */
  findReserved(names: readonly string[]): Promise<ReadonlyMap<string, string>> | undefined;
  /** Returns why a link keeps this tenant from being created. */
  findTenantObstacle(tenant: string): Promise<LinkProblem | undefined>;
}

export interface LinkServices {
  readonly commands: LinkCommands;
  readonly forwarder: Forwarder;
}

/** What the link controller and the commands use of the other parts. */
export interface LinkPorts {
  readonly sources: Sources;
  /** The link controller runs each of them on its own, beside its task for the topics. One of them sets the link's `hasCopiedRights`. */
  readonly tasks: readonly LinkTask[];
  readonly clusterCopies: ClusterCopies;
  readonly switchedGroups: SwitchedGroups;
  /** Returns what `create` and `update` would do. Rejects with a Trouble. */
  plan(link: PlannedLink, isDryRun: boolean): Promise<LinkPlan>;
  /** `patterns` choose among the link's topics. Rejects with a Trouble, which rejects the whole command. */
  resync(link: Link, patterns: readonly string[], acceptsLoss: boolean): Promise<readonly TopicResult[]>;
  /** Uploads the topics' newest records. The result says why they could not be undeleted after a deletion. */
  prepareUndelete(topicIds: readonly string[]): Promise<string | undefined>;
}
