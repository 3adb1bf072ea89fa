/**
 * `weir cluster move` and `drain` change the owner of a partition and leave its replication factor. Kafka's AlterPartitionReassignments has no field for that, so the
 * request names one broker for each partition and carries an empty tagged field. Earlier releases pass over the tag, and do the same.
 */
import type { UnknownTaggedField } from "./field-types.ts";

/** Far above those that Kafka gives out one by one. */
const TAG = 10_102;

export function askForOwnerMove(): UnknownTaggedField[] {
  return [{ tag: TAG, data: new Uint8Array() }];
}

export function asksForOwnerMove({ unknownTaggedFields }: { readonly unknownTaggedFields?: readonly UnknownTaggedField[] }): boolean {
  return unknownTaggedFields?.some(({ tag }) => tag === TAG) === true;
}
