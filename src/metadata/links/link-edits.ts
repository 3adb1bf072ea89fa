/** The changes of cluster links that a broker can request from the controller. Each is applied atomically, in one metadata log entry. */
import type { NewTopic } from "../cluster-metadata.ts";
import type { Link, LinkedState, LinkedTopic } from "./link-maps.ts";

export type LinkSettings = Pick<Link, "from" | "topics" | "excludes" | "forwards" | "acls" | "tenants" | "hasCopiedRights" | "hasSwitched">;

export interface LinkedTopicEdit {
  readonly topicId: string;
  /** As it was seen. */
  readonly revision: number;
  /** With `state`, the revision rises and `stop` is replaced. */
  readonly set: Partial<Pick<LinkedTopic, "followingAtMs" | "sourceEnds" | "stop" | "endOffsets" | "startOffsets">> & {
    readonly state?: LinkedState;
  };
}

/** The one slot of a resync. It forks the topic whole, deletes it, and makes the copy. */
export interface ResyncFinish extends Pick<LinkedTopic, "sourceTopicId"> {
  readonly op: "finish-resync";
  readonly topicId: string;
  readonly attemptId: string;
  readonly nowMs: number;
  /** Where the owners have stopped. All of it must be committed. */
  readonly endOffsets: readonly number[];
  readonly keptId: string;
  readonly copyId: string;
  /** If the topic cannot be forked there, the copy begins empty, with the source's partition count. */
  readonly commonEnds: readonly number[] | null;
  readonly sourcePartitionCount: number;
  /** The copy gets the topic's table, which goes on at these offsets at the latest. Absent: the table goes with the deleted topic. */
  readonly tableEnds?: readonly number[];
  /** The source's highest leader epoch. */
  readonly sourceEpoch: number;
  /** These groups follow the source in this topic from now on. So do those that had a state in it. */
  readonly groupIds: readonly string[];
}

export type ResyncEdit =
  /** Stops the topic. It replaces an earlier attempt. */
  | { readonly op: "begin-resync"; readonly link: string; readonly topicId: string; readonly attemptId: string; readonly nowMs: number }
  /** The topic becomes what it was before. */
  | { readonly op: "cancel-resync"; readonly topicId: string; readonly attemptId: string }
  | ResyncFinish;

export type LinkEdit =
  | ResyncEdit
  /** The cluster's first link moves the counter of producer ids to `producerIdFloor`, unless it is above that. */
  | { readonly op: "create"; readonly link: Link; readonly producerIdFloor: number }
  /** `copiedAgain`: these topics are linked again although they were deleted after their switch. */
  | { readonly op: "update"; readonly name: string; readonly set: Partial<LinkSettings>; readonly copiedAgain?: readonly string[] }
  /** It also removes the entries of the link's promoted topics and groups. It is refused while a topic is a copy. */
  | { readonly op: "delete"; readonly name: string }
  /** Creates the topic with its entry, in the state "copying", and its partitions with the term `firstTerm`. */
  | ({ readonly op: "add-topic"; readonly topicId: string; readonly topic: NewTopic; readonly nowMs: number } & Pick<
      LinkedTopic,
      "link" | "sourceTopicId" | "firstTerm"
    >)
  /** All or none. A change to "promoted" or "failed-over" sets the link's `hasSwitched`. */
  | { readonly op: "change-topics"; readonly edits: readonly LinkedTopicEdit[]; readonly nowMs: number };

/** Nothing was changed. The codes are "link-exists", "link-unknown", "link-has-topics", "link-topic-exists", "link-topic-invalid", "link-conflict" and "cluster-format-old". */
export interface LinkRefusal {
  readonly code: string;
  readonly message: string;
}

export interface LinkEditor {
  /** Undefined: done, and the image shows it. Rejects with a Trouble, and then the outcome is unknown. */
  editLinks(edit: LinkEdit, deadlineMs: number): Promise<LinkRefusal | undefined>;
}
