/** The union of all group types: classic, consumer, share and streams. `kind` tells them apart. */
import type { ClassicGroup } from "./classic/classic-group.ts";
import type { ConsumerGroup } from "./consumer/consumer-group.ts";
import type { ClientIdentity } from "./group-types.ts";
import type { ShareGroup } from "./share/share-group.ts";
import type { StreamsGroup } from "./streams/streams-group.ts";

/** A group whose assignment is computed by the coordinator. */
export type AnyMemberGroup = ConsumerGroup | ShareGroup | StreamsGroup;

export type AnyGroup = ClassicGroup | AnyMemberGroup;

export function findMember(group: AnyGroup, memberId: string): (ClientIdentity & { readonly memberId: string }) | undefined {
  const client = group.kind === "classic" ? group.roster.get(memberId) : group.getMember(memberId)?.subscription;
  return client && { memberId, clientId: client.clientId, clientHost: client.clientHost };
}
