/** The types that consumer, share and streams groups have in common. All are immutable values. */
import type { ClientIdentity, GroupError } from "../group-types.ts";

export interface GroupEpoch {
  readonly epoch: number;
  readonly metadataHash: bigint;
}

export interface TargetEpoch {
  readonly epoch: number;
  /** The wall-clock time at which the target assignment was computed. */
  readonly timestampMs: number;
}

/** The types that differ between consumer, share and streams groups. */
export interface GroupWords {
  /** A member's subscription and client details. */
  readonly subscription: ClientIdentity & {
    readonly instanceId?: string | undefined;
    readonly rackId: string | undefined;
    readonly rebalanceTimeoutMs?: number;
    readonly topics?: readonly string[];
    readonly pattern?: string;
  };
  /** A member's target assignment. */
  readonly target: object;
  /** A member's current assignment, on the way to its target. */
  readonly progress: { readonly epoch: number; readonly previousEpoch: number };
  /** The value of the record that holds the group epoch and the hash of the subscribed topics. */
  readonly epoch: GroupEpoch;
  /** The records that only this group type has, such as a streams group's topology. An undefined value is a tombstone. */
  readonly own: { readonly kind: string; readonly value: unknown };
}

export interface Member<W extends GroupWords> {
  readonly memberId: string;
  readonly subscription: W["subscription"];
  readonly progress: W["progress"];
}

/** The records of __consumer_offsets that consumer, share and streams groups all have. An undefined value is a tombstone. */
export type CommonChange<W extends GroupWords> =
  | { readonly kind: "member"; readonly memberId: string; readonly value: W["subscription"] | undefined }
  | { readonly kind: "group-epoch"; readonly value: W["epoch"] | undefined }
  | { readonly kind: "target-epoch"; readonly value: TargetEpoch | undefined }
  | { readonly kind: "target"; readonly memberId: string; readonly value: W["target"] | undefined }
  | { readonly kind: "progress"; readonly memberId: string; readonly value: W["progress"] | undefined };

/** One of a group's records in __consumer_offsets, in decoded form. */
export type Change<W extends GroupWords> = CommonChange<W> | W["own"];

export interface Decoded<W extends GroupWords> {
  readonly groupId: string;
  /** Undefined if the record is ignored. */
  readonly change: Change<W> | undefined;
}

/** The records to write, and the response to send when they are durable. */
export interface Plan<W extends GroupWords, Answer> {
  readonly changes: readonly Change<W>[];
  readonly answer: Answer;
}

export const LEAVE_EPOCH = -1;
/** The member epoch of a static member that has left temporarily, and may come back with its instance id (KIP-345). */
export const LEFT_STATIC_EPOCH = -2;

/** The relevant fields of a heartbeat with a negative epoch, by which a member leaves. */
export interface LeavingHeartbeat {
  readonly groupId: string;
  readonly memberId: string;
  readonly memberEpoch: number;
  readonly instanceId?: string | undefined;
  /** True if the member asks the whole Kafka Streams application to shut down. */
  readonly asksForShutdown?: boolean;
}

/** Why a request is rejected, with Kafka's error message for the client. */
export interface Refusal {
  readonly error: GroupError;
  readonly message: string;
}

export function refuse(error: GroupError, message: string): Refusal {
  return { error, message };
}

export function isRefusal(value: object): value is Refusal {
  return "error" in value;
}
