/** Functions to list the groups of all brokers, and to delete a group. */

import { collectInSlices } from "../../../base/collections/in-slices.ts";
import { Trouble } from "../../../base/trouble.ts";
import { GROUPS_TOPIC } from "../../../config/topics/topic-names.ts";
import { deleteGroupsApi, newDeleteGroupsRequest } from "../../../protocol/messages/delete-groups.ts";
import { type ListedGroup, listGroupsApi, newListGroupsRequest } from "../../../protocol/messages/list-groups.ts";
import { OFFLINE_GROUPS } from "../../../protocol/own-tags.ts";
import { expectNone, expectSuccess } from "../../client-troubles.ts";
import type { KafkaClient } from "../../kafka-client.ts";
import { task } from "../../plain-errors.ts";
import { startListing } from "../../start-listing.ts";
import { noteMissing, type OnMissing } from "./partition-bounds.ts";

export interface Listing extends ListedGroup {
  /** The node id of the group's coordinator. */
  readonly coordinator: number;
}

const TAGS_FROM_VERSION = 3;

/**
 * Lists the groups of all running brokers. `onOffline` is called if groups may be missing, because their coordinator is down and has no
 * successor yet.
 */
export async function readListings(client: KafkaClient, onMissing: OnMissing, onOffline = onMissing): Promise<readonly Listing[]> {
  const request = (version: number) =>
    newListGroupsRequest({ unknownTaggedFields: version >= TAGS_FROM_VERSION ? OFFLINE_GROUPS.request.write(null) : [] });
  let offlineCount = 0;
  const work = (await client.listBrokers()).map(async (nodeId) => {
    try {
      const answer = await (await client.broker(nodeId)).request(listGroupsApi, request);
      const { errorCode, groups } = answer;
      offlineCount = Math.max(offlineCount, OFFLINE_GROUPS.answer.read(answer) ?? 0);
      expectNone(errorCode, "groups cannot be listed");
      return await collectInSlices(startListing(client.options), groups, (group) => ({ ...group, coordinator: nodeId }));
    } catch (error) {
      noteMissing(error, onMissing);
      return [];
    }
  });
  const listings = (await Promise.all(work)).flat();
  if (offlineCount > 0) {
    const message = `groups may be missing, because ${GROUPS_TOPIC} has partitions without a leader: ${offlineCount}`;
    noteMissing(
      new Trouble({ code: "coordinator-not-available", message, remedy: "check that all brokers run", retryable: true }),
      onOffline,
    );
  }
  return listings;
}

export async function deleteGroup(client: KafkaClient, groupId: string): Promise<void> {
  const coordinator = await client.coordinator(groupId);
  const [result] = (await coordinator.request(deleteGroupsApi, newDeleteGroupsRequest({ groupsNames: [groupId] }))).results;
  expectSuccess(result, task(`group ${groupId} was not deleted`, `delete group ${groupId}`, ["DELETE", "group", groupId]));
}
