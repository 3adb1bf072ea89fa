import { expect, test } from "bun:test";
import { connectionTrouble } from "../../../../src/client/client-troubles.ts";
import { toProblem } from "../../../../src/console/api/problems.ts";

test("a broker that does not answer is named by its id, without advice for the command line", () => {
  const trouble = connectionTrouble("broker-3:0", "the broker closed the connection (set security.protocol in --command-config)");
  const { status, message, remedy } = toProblem(trouble, {} as never);
  expect([status, message]).toEqual([503, "broker 3 does not answer"]);
  expect(remedy).toContain("upgrade");
});
