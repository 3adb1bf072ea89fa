import { expect, test } from "bun:test";
import { surveyTopics } from "../../../../src/api/stats/topic-survey.ts";
import { TimeSlices } from "../../../../src/base/time-slices.ts";
import { toRestoringConfigs } from "../../../../src/metadata/topics/restoring-topics.ts";
import { ApiHarness } from "../../support/api-harness.ts";

test("the survey names the topics whose restore is not finished, unless they are hidden", async () => {
  const { metadata, services, clock } = new ApiHarness();
  const configs = Object.fromEntries(toRestoringConfigs({ leaderEpoch: 1, source: "vault" }));
  metadata.addTopic("whole", 1);
  for (const name of ["orders", "secret"]) metadata.addTopic(name, 1, configs);
  const survey = await surveyTopics(services, {}, (name) => name !== "secret", new TimeSlices(clock, "a test"));
  expect(survey.restoring).toEqual(["orders"]);
});
