import { expect, test } from "bun:test";
import { LAST_COMMITS_MAX } from "../../../../src/api/own/lag-progress.ts";
import { LAST_COMMITS_CALL } from "../../../../src/protocol/groups/last-commits-call.ts";
import { describeClusterApi, newDescribeClusterRequest } from "../../../../src/protocol/messages/describe-cluster.ts";
import { commit, joinAndSync, makeHarness } from "../groups-harness.ts";

test("of too many groups without members, those that have committed last are reported", async () => {
  const h = await makeHarness();
  for (let group = 0; group <= LAST_COMMITS_MAX; group++) await commit(h, 1n, { groupId: `ended-${group}` });
  await h.clock.advance(5_000);
  for (const groupId of ["flink", "joined"]) await commit(h, 1n, { groupId });
  const committedAtMs = h.clock.wallMs();
  await joinAndSync(h, "joined");
  const request = newDescribeClusterRequest({ unknownTaggedFields: LAST_COMMITS_CALL.request.write(null) });
  const { groups } = LAST_COMMITS_CALL.answer.read(await h.callOverWire(describeClusterApi, 2, request))!;
  expect([groups.length, groups[0], groups[1]?.group]).toEqual([
    LAST_COMMITS_MAX,
    { group: "flink", committedAtMs },
    expect.stringMatching(/^ended/),
  ]);
});
