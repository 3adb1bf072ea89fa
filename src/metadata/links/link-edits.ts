/** The changes of cluster links that a broker can request from the controller. Each is applied atomically, in one metadata log entry. */
import type { NewTopic } from "../cluster-metadata.ts";
import type { Link, LinkedState, LinkedTopic } from "./link-maps.ts";

export type LinkSettings = Pick<Link, "from" | "topics" | "excludes" | "forwards" | "acls" | "tenants" | "hasCopiedRights" | "hasSwitched">;

export interface LinkedTopicEdit {
  readonly topicId: string;
  /** The revision of the topic's link state that the sender has read. The edit is rejected if the topic has another revision by now. */
  readonly revision: number;
  /**
   * The fields of the linked topic to change. A change of `state` also increases the topic's revision, and replaces or clears the reason
   * why copying has stopped (`stop`).
   */
  readonly set: Partial<Pick<LinkedTopic, "followingAtMs" | "sourceEnds" | "stop" | "endOffsets" | "startOffsets">> & {
    readonly state?: LinkedState;
  };
}

/**
 * Finishes a resync, which makes a diverged topic a copy of its source again. One metadata log entry does three things. It clones the whole
 * topic as `keptId`, deletes the topic, and creates the new copy as `copyId`.
 */
export interface ResyncFinish extends Pick<LinkedTopic, "sourceTopicId"> {
  readonly op: "finish-resync";
  readonly topicId: string;
  readonly attemptId: string;
  readonly nowMs: number;
  /** The offset at which each partition's leader has stopped accepting writes. All records below it must be uploaded and committed. */
  readonly endOffsets: readonly number[];
  readonly keptId: string;
  readonly copyId: string;
  /**
   * For each partition, the offset up to which the diverged topic still equals the topic in the source cluster. The topic that replaces it
   * begins as a clone up to there. If this is null, the replacement begins empty, with the source's partition count.
   */
  readonly commonEnds: readonly number[] | null;
  readonly sourcePartitionCount: number;
  /**
   * If this field is set, the topic that replaces the diverged one takes over its Iceberg table. The table then resumes at these offsets at
   * the latest. Otherwise the table stays with the diverged topic, which is deleted.
   */
  readonly tableEnds?: readonly number[];
  /** The highest leader epoch of the source topic. */
  readonly sourceEpoch: number;
  /**
   * The consumer groups whose offsets the cluster link copies for the topic from now on. The link also copies the offsets of the groups
   * that it already tracked for the topic.
   */
  readonly groupIds: readonly string[];
}

export type ResyncEdit =
  /** Begins a resync with the source cluster, and stops writes to the topic. An unfinished earlier attempt is replaced. */
  | { readonly op: "begin-resync"; readonly link: string; readonly topicId: string; readonly attemptId: string; readonly nowMs: number }
  /**
   * Cancels an unfinished attempt to make a diverged topic a copy of its source again (a resync). The topic returns to its earlier state.
   */
  | { readonly op: "cancel-resync"; readonly topicId: string; readonly attemptId: string }
  | ResyncFinish;

export type LinkEdit =
  | ResyncEdit
  /** Creates a link. The cluster's first link also raises the counter of producer ids to at least `producerIdFloor`. */
  | { readonly op: "create"; readonly link: Link; readonly producerIdFloor: number }
  /**
   * Changes a link's settings. `copiedAgain` names topics to copy again, although a user deleted them after their promotion or failover.
   */
  | { readonly op: "update"; readonly name: string; readonly set: Partial<LinkSettings>; readonly copiedAgain?: readonly string[] }
  /**
   * Deletes a cluster link, and what it has stored about its promoted topics and its consumer groups. The request is rejected while any
   * topic of the link is still a read-only copy of its source.
   */
  | { readonly op: "delete"; readonly name: string }
  /** Creates a topic that the link copies, in the state "copying". Its partitions begin with the leader epoch `firstTerm`. */
  | ({ readonly op: "add-topic"; readonly topicId: string; readonly topic: NewTopic; readonly nowMs: number } & Pick<
      LinkedTopic,
      "link" | "sourceTopicId" | "firstTerm"
    >)
  /**
   * Atomically changes the state of several topics that cluster links copy. After a change to "promoted" or "failed-over", the topic's link
   * stops copying changes of ACLs.
   */
  | { readonly op: "change-topics"; readonly edits: readonly LinkedTopicEdit[]; readonly nowMs: number };

/**
 * The controller's rejection of a change to a cluster link. Nothing was changed. The codes are "link-exists", "link-unknown",
 * "link-has-topics", "link-topic-exists", "link-topic-invalid", "link-conflict" and "cluster-format-old".
 */
export interface LinkRefusal {
  readonly code: string;
  readonly message: string;
}

export interface LinkEditor {
  /**
   * Sends a change of cluster links to the controller. Resolves with undefined once the image shows the change, or else with the rejection.
   * If the promise rejects with a Trouble, the change may or may not have been applied.
   */
  editLinks(edit: LinkEdit, deadlineMs: number): Promise<LinkRefusal | undefined>;
}
