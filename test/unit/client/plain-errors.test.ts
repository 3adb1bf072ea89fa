import { expect, test } from "bun:test";
import { renderTrouble } from "../../../src/cli/terminal.ts";
import { kafkaTrouble } from "../../../src/client/client-troubles.ts";
import { PLAIN_ERRORS, task } from "../../../src/client/plain-errors.ts";
import { toProblem } from "../../../src/console/api/problems.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";

const resetting = task("nothing was reset", "reset group billing", ["READ", "group", "billing"], ["READ", "topic", "orders"]);

test("a refusal names the task and the one right that is missing, and keeps its code", () => {
  const trouble = kafkaTrouble(ErrorCodes.TOPIC_AUTHORIZATION_FAILED, resetting, "Topic authorization failed.");
  const [message, remedy] = [
    "you may not reset group billing",
    "ask an administrator for READ on topic orders, which the role consumer includes",
  ];
  expect(renderTrouble(trouble)).toBe(`weir: ${message}; ${remedy} (topic-authorization-failed)`);
  expect(toProblem(trouble, {} as never)).toMatchObject({ status: 403, code: "topic-authorization-failed", message, remedy });
});

test("no right is guessed for a refusal that the broker explains, or that the task does not foresee", () => {
  expect(kafkaTrouble(ErrorCodes.TOPIC_AUTHORIZATION_FAILED, resetting, "A rule forbids it.").message).toBe(
    "nothing was reset: A rule forbids it",
  );
  expect(kafkaTrouble(ErrorCodes.CLUSTER_AUTHORIZATION_FAILED, resetting).message).toBe(
    "nothing was reset: a permission on the cluster is missing",
  );
});

test("only the command line is told of commands", () => {
  const trouble = kafkaTrouble(ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION, "topic orders");
  expect(trouble.remedy).toContain("`weir topic list`");
  expect(toProblem(trouble, {} as never)).toMatchObject({
    message: "topic orders does not exist",
    remedy: "check the name in the list of topics",
  });
  for (const { remedy = "" } of Object.values(PLAIN_ERRORS)) expect(remedy).not.toMatch(/`weir|--/);
});

test.each([
  [
    "soon for configuration retention.ms: Not a number of type LONG",
    'retention.ms cannot be "soon": write a duration such as "3 days" or "2h"',
  ],
  [
    "5000000000 for configuration max.message.bytes: Not a number of type INT",
    'max.message.bytes cannot be "5000000000": it must be at most 2147483647',
  ],
  [" for configuration retention.bytes: Not a number of type LONG", 'retention.bytes cannot be empty: write a size such as "500 MB"'],
  [
    "x for configuration cleanup.policy: String must be one of: compact, delete",
    'cleanup.policy cannot be "x": it must be one of: compact, delete',
  ],
])("a refused value is explained: %s", (said, plain) => {
  expect(kafkaTrouble(ErrorCodes.INVALID_CONFIG, "not changed", `Invalid value ${said}`).message).toBe(`not changed: ${plain}`);
});
