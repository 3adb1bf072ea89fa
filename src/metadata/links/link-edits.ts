/** The changes of cluster links that a broker can request from the controller. Each is applied atomically, in one metadata log entry. */
import type { NewTopic } from "../cluster-metadata.ts";
import type { LinkedState, LinkedTopic } from "../topics/copied-topics.ts";
import type { Link } from "./link-maps.ts";

export type LinkSettings = Pick<
  Link,
  "from" | "topics" | "excludes" | "forwards" | "acls" | "tenants" | "bucket" | "hasCopiedRights" | "hasSwitched"
>;

export interface LinkedTopicEdit {
  readonly topicId: string;
  /**
   * Each topic that a cluster link copies has a revision number, which rises when its state changes, as from "copying" to "promoted". This
   * is the revision that the requester last read. The controller rejects the edit if the revision has changed since.
   */
  readonly revision: number;
  /**
   * The fields to change in a linked topic's metadata. Setting `state` has two more effects. It raises the topic's revision number, so
   * concurrent edits fail. It also replaces `stop`, the reason why copying has stopped, or clears it if the edit has none.
   */
  readonly set: Partial<Pick<LinkedTopic, "followingAtMs" | "sourceEnds" | "stop" | "endOffsets" | "startOffsets">> & {
    readonly state?: LinkedState;
  };
}

/**
 * Finishes a resync, which turns a diverged topic back into a copy of its source in another cluster. One metadata log entry does three
 * things. It saves the diverged records in a clone with the topic id `keptId`. It deletes the diverged topic. It creates the new copy with
 * the topic id `copyId`.
 */
export interface ResyncFinish extends Pick<LinkedTopic, "sourceTopicId"> {
  readonly op: "finish-resync";
  readonly topicId: string;
  readonly attemptId: string;
  readonly nowMs: number;
  /**
   * Before a diverged topic is replaced by a new copy of its source, its partition leaders stop accepting writes. These are the end offsets
   * at which they stopped. All records below them must already be uploaded to the bucket and listed in the metadata.
   */
  readonly endOffsets: readonly number[];
  readonly keptId: string;
  readonly copyId: string;
  /**
   * A diverged topic is being replaced by a new copy of its source in another cluster. This has, for each partition, the offset up to which
   * the old topic still equals the source. The new copy begins as a clone of the old topic up to these offsets. If the field is null, the
   * new copy begins empty, with the source's partition count.
   */
  readonly commonEnds: readonly number[] | null;
  readonly sourcePartitionCount: number;
  /**
   * A resync replaces a diverged topic with a new copy of its source. If this field is set, the new copy takes over the old topic's Iceberg
   * table. Each partition's export to the table then resumes at or before the offset given here. Otherwise the table stays with the old
   * topic, which is deleted.
   */
  readonly tableEnds?: readonly number[];
  /**
   * The highest leader epoch among the topic's partitions in the source cluster. The new local copy of the topic starts with a higher one.
   */
  readonly sourceEpoch: number;
  /**
   * Consumer groups whose committed offsets for this topic the cluster link will copy from the source cluster. They are in addition to the
   * groups that the link already tracked for the topic.
   */
  readonly groupIds: readonly string[];
}

export type ResyncEdit =
  /**
   * Begins a resync, which turns a diverged topic back into a copy of its source in another cluster. It stops writes to the topic, and
   * replaces any earlier attempt that has not finished.
   */
  | { readonly op: "begin-resync"; readonly link: string; readonly topicId: string; readonly attemptId: string; readonly nowMs: number }
  /**
   * Cancels an unfinished attempt to make a diverged topic a copy of its source again (a resync). The topic returns to its earlier state.
   */
  | { readonly op: "cancel-resync"; readonly topicId: string; readonly attemptId: string }
  | ResyncFinish;

export type LinkEdit =
  | ResyncEdit
  /**
   * Creates a cluster link, which copies topics from another Kafka cluster. The first link also raises this cluster's next producer id to
   * at least `producerIdFloor`. That keeps new producer ids far from those in the copied records.
   */
  | { readonly op: "create"; readonly link: Link; readonly producerIdFloor: number }
  /**
   * Changes the settings of a cluster link, which copies topics from another cluster. If a user has promoted or failed over a topic and
   * then deleted it, the link normally does not create it again. `copiedAgain` lists such topics that the link should copy again anyway.
   */
  | { readonly op: "update"; readonly name: string; readonly set: Partial<LinkSettings>; readonly copiedAgain?: readonly string[] }
  /**
   * Deletes a cluster link, and what it has stored about its promoted topics and its consumer groups. The request is rejected while any
   * topic of the link is still a read-only copy of its source.
   */
  | { readonly op: "delete"; readonly name: string }
  /**
   * Creates the local copy of a topic that a cluster link copies from another cluster. The copy begins in the state "copying". `firstTerm`
   * is the leader epoch with which its partitions begin.
   */
  | ({ readonly op: "add-topic"; readonly topicId: string; readonly topic: NewTopic; readonly nowMs: number } & Pick<
      LinkedTopic,
      "link" | "sourceTopicId" | "firstTerm"
    >)
  /**
   * Atomically changes the state of several topics that cluster links copy. The states "promoted" and "failed-over" make a topic writable
   * in this cluster. The link then no longer follows the ACLs of those topics.
   */
  | { readonly op: "change-topics"; readonly edits: readonly LinkedTopicEdit[]; readonly nowMs: number };

/**
 * The controller's rejection of a change to a cluster link. Nothing was changed. The codes are "link-exists", "link-unknown",
 * "link-has-topics", "link-topic-exists", "link-topic-invalid" and "link-conflict".
 */
export interface LinkRefusal {
  readonly code: string;
  readonly message: string;
}

export interface LinkEditor {
  /**
   * Sends a change of cluster links to the controller. Resolves with undefined once this broker's metadata shows the change. If the
   * controller refuses the change, it resolves with the reason. If the promise rejects with a Trouble (an expected error), the change may
   * or may not have been applied.
   */
  editLinks(edit: LinkEdit, deadlineMs: number): Promise<LinkRefusal | undefined>;
}
