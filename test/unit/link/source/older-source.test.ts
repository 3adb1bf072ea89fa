/** Group requests in the versions of older Kafka. test/chaos/link-copy.ts runs the real brokers. */
import { expect, test } from "bun:test";
import { ClientView } from "../../../../src/client/links/cluster-view.ts";
import { readSourceGroup, readSourceGroups } from "../../../../src/link/groups/source-groups.ts";
import { readCopiedBack } from "../../../../src/link/source/copied-back.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import {
  describeGroupsApi,
  newDescribedGroup,
  newDescribedGroupMember,
  newDescribeGroupsResponse,
} from "../../../../src/protocol/messages/describe-groups.ts";
import { findCoordinatorApi, newFindCoordinatorResponse } from "../../../../src/protocol/messages/find-coordinator.ts";
import { listGroupsApi, newListedGroup, newListGroupsResponse } from "../../../../src/protocol/messages/list-groups.ts";
import { newOffsetCommitResponse, offsetCommitApi } from "../../../../src/protocol/messages/offset-commit.ts";
import { newOffsetFetchResponse, offsetFetchApi } from "../../../../src/protocol/messages/offset-fetch.ts";
import { SourceRig } from "./fake-source.ts";

const RELEASES = [
  { release: "2.1", find: 2, list: 2, describe: 2, fetch: 5, commit: 6 },
  { release: "2.4", find: 3, list: 3, describe: 5, fetch: 6, commit: 8 },
];

test.each(RELEASES)("the groups of Kafka $release are read, and their offsets can return", async (versions) => {
  const rig = new SourceRig();
  const broker = rig.at("kafka");
  const committed = new Map(Object.entries({ billing: 7n, idle: 9n }));
  broker.serve(findCoordinatorApi, versions.find, ({ key }) =>
    newFindCoordinatorResponse({ errorCode: committed.has(key) ? 0 : ErrorCodes.INVALID_GROUP_ID, nodeId: 1, host: "kafka", port: 9092 }),
  );
  broker.serve(listGroupsApi, versions.list, () =>
    newListGroupsResponse({ groups: [...committed.keys()].map((groupId) => newListedGroup({ groupId })) }),
  );
  const describe = (groupId: string) => newDescribedGroup({ groupId, members: groupId === "billing" ? [newDescribedGroupMember()] : [] });
  broker.serve(describeGroupsApi, versions.describe, ({ groups }) => newDescribeGroupsResponse({ groups: groups.map(describe) }));
  broker.serve(offsetFetchApi, versions.fetch, ({ groupId }) => {
    const row = { partitionIndex: 0, committedOffset: committed.get(groupId)!, committedLeaderEpoch: 3, metadata: "m", errorCode: 0 };
    return newOffsetFetchResponse({ topics: [{ name: "orders", partitions: [row] }] });
  });
  broker.serve(offsetCommitApi, versions.commit, ({ groupId, topics }) => {
    committed.set(groupId, topics[0]!.partitions[0]!.committedOffset);
    return newOffsetCommitResponse();
  });
  const client = rig.sources.open({ name: "old", from: "kafka", sourceClusterId: "source" });
  const at = (offset: number) => [{ topic: "orders", partition: 0, offset, leaderEpoch: 3, metadata: "m" }];

  const groups = await readSourceGroups(client, (trouble) => expect.unreachable(trouble.message));
  expect([...groups.values()]).toMatchObject([
    { groupId: "billing", memberCount: 1, offsets: at(7) },
    { groupId: "idle", memberCount: 0, offsets: at(9) },
  ]);
  await new ClientView("the source", client).writeGroupOffsets("idle", { isShare: false, offsets: at(12) });
  expect(await readSourceGroup(client, "idle")).toMatchObject({ memberCount: 0, offsets: at(12) });
});

test("a source without DescribeCluster has no links, so its topics can be resynced", async () => {
  const client = new SourceRig().sources.open({ name: "old", from: "kafka", sourceClusterId: "source" });
  expect(await readCopiedBack(client, "here")).toEqual(new Map());
});
