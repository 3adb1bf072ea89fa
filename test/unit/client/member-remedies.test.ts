/** The remedies that a member of a tenant gets. */
import { expect, test } from "bun:test";
import { type KafkaTrouble, kafkaTrouble } from "../../../src/client/client-troubles.ts";
import { findMemberRemedy } from "../../../src/client/member-remedies.ts";
import { type Need, task } from "../../../src/client/plain-errors.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";

const advise = (code: number, ...needs: Need[]) =>
  findMemberRemedy({ name: "shop", admins: ["User:shop.sam"] }, kafkaTrouble(code, task("failed", "do it", ...needs)) as KafkaTrouble);

test("a member is sent to its administrator, to the stored name or to an operator, whichever can help", () => {
  const { TOPIC_AUTHORIZATION_FAILED: TOPIC, CLUSTER_AUTHORIZATION_FAILED: CLUSTER } = ErrorCodes;
  expect(advise(TOPIC, ["READ", "topic", "shop.a"])).toStartWith(
    "ask an administrator of the tenant shop (shop.sam) for READ on topic shop.a",
  );
  expect(advise(TOPIC, ["READ", "topic", "orders"])).toContain("as in shop.orders");
  expect(advise(TOPIC)).toStartWith('check that the name begins with "shop."');
  expect(advise(CLUSTER, ["ALTER", "cluster"])).toStartWith("ask an operator");
  expect(advise(ErrorCodes.REQUEST_TIMED_OUT)).not.toContain("weir doctor");
  expect(advise(ErrorCodes.NON_EMPTY_GROUP)).toBe("stop the members of the group first");
});

test("a login that fails because of the tenant does not blame the password", () => {
  const fail = (said: string) => kafkaTrouble(ErrorCodes.SASL_AUTHENTICATION_FAILED, "login", `Authentication failed: ${said}`).remedy;
  expect(fail("the tenant shop is closed; an operator can reopen it")).toBeUndefined();
  expect(fail("Invalid username or password")).toContain("password");
});
