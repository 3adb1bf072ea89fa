/** Lists the groups of all brokers, and deletes one. */

import { collectInTurns } from "../../../base/collections/in-turns.ts";
import { deleteGroupsApi, newDeleteGroupsRequest } from "../../../protocol/messages/delete-groups.ts";
import { type ListedGroup, listGroupsApi, newListGroupsRequest } from "../../../protocol/messages/list-groups.ts";
import { expectNone, expectSuccess } from "../../client-troubles.ts";
import type { KafkaClient } from "../../kafka-client.ts";
import { task } from "../../plain-errors.ts";
import { startListing } from "../../start-listing.ts";
import { noteMissing, type OnMissing } from "./partition-bounds.ts";

export interface Listing extends ListedGroup {
  /** A node id. */
  readonly coordinator: number;
}

export async function readListings(client: KafkaClient, onMissing: OnMissing): Promise<readonly Listing[]> {
  const work = (await client.listBrokers()).map(async (nodeId) => {
    try {
      const { errorCode, groups } = await (await client.broker(nodeId)).request(listGroupsApi, newListGroupsRequest());
      expectNone(errorCode, "groups cannot be listed");
      return await collectInTurns(startListing(client.options), groups, (group) => ({ ...group, coordinator: nodeId }));
    } catch (error) {
      noteMissing(error, onMissing);
      return [];
    }
  });
  return (await Promise.all(work)).flat();
}

export async function deleteGroup(client: KafkaClient, groupId: string): Promise<void> {
  const coordinator = await client.coordinator(groupId);
  const [result] = (await coordinator.request(deleteGroupsApi, newDeleteGroupsRequest({ groupsNames: [groupId] }))).results;
  expectSuccess(result, task(`group ${groupId} was not deleted`, `delete group ${groupId}`, ["DELETE", "group", groupId]));
}
