import { expect, test } from "bun:test";
import { DESCRIBERS } from "../../../../src/client/admin/groups/group-view.ts";
import {
  describeGroupsApi,
  newDescribedGroup,
  newDescribedGroupMember,
  newDescribeGroupsResponse,
} from "../../../../src/protocol/messages/describe-groups.ts";
import { SourceRig } from "./fake-source.ts";

/** Version 0, the topic `t`, its partition 0, and no user data. */
const ASSIGNMENT = Uint8Array.fromHex("0000 00000001 000174 00000001 00000000 ffffffff".replaceAll(" ", ""));

test("a link with a tenant sees which of its topics a classic group reads at the source", async () => {
  const rig = new SourceRig();
  const asked: string[] = [];
  rig.at("kafka").serve(describeGroupsApi, 5, ({ groups }) => {
    asked.push(...groups);
    const members = [newDescribedGroupMember({ memberAssignment: ASSIGNMENT })];
    return newDescribeGroupsResponse({
      groups: [newDescribedGroup({ groupId: "g", groupState: "Stable", protocolType: "consumer", members })],
    });
  });
  const source = rig.sources.open({ name: "old", from: "kafka", tenant: "shop" });
  const [getGroup] = await DESCRIBERS.classic(await source.any(), ["shop.g"]);
  expect([asked, getGroup!()]).toMatchObject([["g"], { group: "shop.g", members: [{ assigned: [{ topic: "shop.t" }] }] }]);
});
