import { expect, test } from "bun:test";
import { explainUnknownMember } from "../../../../src/api/applications/member-reasons.ts";
import { commitRequest } from "../groups-harness.ts";

test.each([
  ["assign()", "", -1, true],
  ["librdkafka's assign() in the consumer protocol", "xJnP3HQHKWfz6WT4Xr5Q", -1, true],
  ["librdkafka after a poll timeout", "", 3, false],
  ["a Java member of the consumer protocol after a poll timeout", "m", -1, false],
  ["a member that was removed", "m", 3, false],
])("a commit of %s gets the remedy for its own cause", (_, memberId, generationIdOrMemberEpoch, isAssigned) => {
  const request = commitRequest(1n, { memberId, generationIdOrMemberEpoch });
  const { remedy } = explainUnknownMember({ apiName: "OffsetCommit", request, hasBeenMember: memberId === "m" });
  expect({ assign: remedy.includes("assign()"), timeout: remedy.includes("timeout") }).toEqual({
    assign: isAssigned,
    timeout: !isAssigned,
  });
});

test.each([
  ["replaced", "group.instance.id"],
  ["session-timeout", "session.timeout.ms"],
  ["poll-timeout", "max.poll.interval.ms"],
] as const)("a member that has gone as %s gets only the remedy for that", (cause, setting) => {
  const findDeparture = (groupId: string, memberId: string) => (groupId === "g" && memberId === "m" ? cause : undefined);
  const { remedy } = explainUnknownMember({
    apiName: "Heartbeat",
    request: { groupId: "g", memberId: "m" },
    hasBeenMember: true,
    findDeparture,
  });
  expect([...new Set(remedy.match(/group\.instance\.id|session\.timeout\.ms|max\.poll\.interval\.ms/g))]).toEqual([setting]);
});
