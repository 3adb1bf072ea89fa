/** What the Fetch handler asks about consumers in other zones. `relay/read-replicas.ts` implements it. */
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import type { RequestContext } from "../handler.ts";
import type { FetchRead, FetchReadOptions, FetchTarget } from "./fetch-read.ts";
import type { FetchWaitOptions, SessionRead } from "./fetch-wait.ts";

export interface FetchRoutes {
  /** Whether a client may have been sent to a relay. */
  readonly wasInUse: boolean;
  /**
   * Returns a function that gives the preferred read replica for a topic. Returns undefined if the client should read all of this broker's
   * partitions here. `rackId` is that of the request.
   */
  chooseReplicas(context: RequestContext, rackId: string): FetchReadOptions["findReplica"];
  /** Reads the partitions from their leaders. Returns undefined if this broker is the relay for none of them. */
  tryRead(wanted: readonly FetchTarget[] | SessionRead, options: FetchWaitOptions): Promise<FetchRead> | undefined;
  /** Takes a finished read, and may replace a partition's NOT_LEADER_OR_FOLLOWER by a preferred read replica. */
  followReplicas(read: FetchRead, context: RequestContext, rackId: string): void;
  /** Returns the broker that this client is told as the leader of a partition that `owner` leads, or undefined if that broker is lost. */
  findLeader(context: RequestContext, topic: TopicView, owner: number): number | undefined;
}
