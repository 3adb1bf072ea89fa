/** The union of all group types: classic, consumer, share and streams. `kind` tells them apart. */
import type { ClassicGroup } from "./classic/classic-group.ts";
import type { ConsumerGroup } from "./consumer/consumer-group.ts";
import type { ShareGroup } from "./share/share-group.ts";
import type { StreamsGroup } from "./streams/streams-group.ts";

/** A group whose assignment is computed by the coordinator. */
export type AnyMemberGroup = ConsumerGroup | ShareGroup | StreamsGroup;

export type AnyGroup = ClassicGroup | AnyMemberGroup;
