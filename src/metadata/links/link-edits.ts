/** The changes of cluster links that a broker can request from the controller. Each is applied atomically, in one metadata log entry. */
import type { NewTopic } from "../cluster-metadata.ts";
import type { Link, LinkedState, LinkedTopic } from "./link-maps.ts";

export type LinkSettings = Pick<Link, "from" | "topics" | "excludes" | "forwards" | "acls" | "tenants" | "hasCopiedRights" | "hasSwitched">;

export interface LinkedTopicEdit {
  readonly topicId: string;
  /** The revision of the topic's entry that the sender has read. The edit is rejected if the entry has another revision by now. */
  readonly revision: number;
  /** The fields to change. If they include `state`, the entry's revision increases and its `stop` field is replaced too. */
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
  /** The end offset at which each partition's leader has stopped. All records below these offsets must be uploaded and committed. */
  readonly endOffsets: readonly number[];
  readonly keptId: string;
  readonly copyId: string;
  /**
   * The offsets up to which the topic and its source agree. The new copy begins as a clone of the topic up to there. If that is not
   * possible, the copy begins empty, with the source's partition count.
   */
  readonly commonEnds: readonly number[] | null;
  readonly sourcePartitionCount: number;
  /**
   * If this field is set, the new copy takes over the topic's Iceberg table, which resumes at these offsets at the latest. Otherwise the
   * table stays with the deleted topic.
   */
  readonly tableEnds?: readonly number[];
  /** The highest leader epoch of the source topic. */
  readonly sourceEpoch: number;
  /** From now on, the link copies these groups' offsets for the topic. It also does so for groups that already had a state in the topic. */
  readonly groupIds: readonly string[];
}

export type ResyncEdit =
  /** Begins a resync with the source cluster, and stops writes to the topic. An unfinished earlier attempt is replaced. */
  | { readonly op: "begin-resync"; readonly link: string; readonly topicId: string; readonly attemptId: string; readonly nowMs: number }
  /** Cancels a resync. The topic returns to the state that it had before. */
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
  /** Deletes a link, with the entries of its promoted topics and its groups. The request is rejected while a topic is still a copy. */
  | { readonly op: "delete"; readonly name: string }
  /** Creates a topic that the link copies, in the state "copying". Its partitions begin with the leader epoch `firstTerm`. */
  | ({ readonly op: "add-topic"; readonly topicId: string; readonly topic: NewTopic; readonly nowMs: number } & Pick<
      LinkedTopic,
      "link" | "sourceTopicId" | "firstTerm"
    >)
  /** Changes linked topics atomically. A change to "promoted" or "failed-over" also sets the link's `hasSwitched`. */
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
