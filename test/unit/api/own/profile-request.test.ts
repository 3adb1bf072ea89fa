/** The bounds of a CPU profile: one at a time, limited in time and size, and none without its client. */
import { expect, test } from "bun:test";
import { MAX_PROFILE_BYTES } from "../../../../src/api/own/profile-request.ts";
import type { Profiler } from "../../../../src/base/work/profiler.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { describeClusterApi, newDescribeClusterRequest } from "../../../../src/protocol/messages/describe-cluster.ts";
import { PROFILE_CALL } from "../../../../src/protocol/profile-call.ts";
import { ApiHarness } from "../../support/api-harness.ts";
import { settle } from "../../support/manual-clock.ts";

class FakeProfiler implements Profiler {
  isRunning = false;
  profile = '{"nodes":[]}';

  start(): void {
    this.isRunning = true;
  }

  stop(): string {
    this.isRunning = false;
    return this.profile;
  }
}

function setUp() {
  const profiler = new FakeProfiler();
  const api = new ApiHarness({}, undefined, undefined, undefined, { profiler });
  const ask = (seconds: number) =>
    api.callOverWire(describeClusterApi, 2, newDescribeClusterRequest({ unknownTaggedFields: PROFILE_CALL.request.write({ seconds }) }));
  return { profiler, api, ask };
}

test("one profile is taken at a time, and each request is in the audit log", async () => {
  const { profiler, api, ask } = setUp();
  const first = ask(60);
  expect((await ask(1)).errorCode).toBe(ErrorCodes.POLICY_VIOLATION);
  await api.clock.advance(59_999);
  expect(profiler.isRunning).toBe(true);
  await api.clock.advance(1);
  expect(PROFILE_CALL.answer.read(await first)).toEqual({ intervalMicros: 30_000, profile: profiler.profile });
  expect(profiler.isRunning).toBe(false);
  expect(api.logger.events.filter(({ event }) => event === "admin.action").map(({ fields }) => fields)).toMatchObject([
    { api: "ProfileBroker", principal: "User:ANONYMOUS", result: "NONE" },
    { api: "ProfileBroker", result: "POLICY_VIOLATION" },
  ]);
});

test("the profiler stops when its client disconnects", async () => {
  const { profiler, api, ask } = setUp();
  void ask(60);
  await settle();
  expect(profiler.isRunning).toBe(true);
  api.closing.abort();
  await settle();
  expect(profiler.isRunning).toBe(false);
});

test("a profile does not delay a drain", async () => {
  const { profiler, api, ask } = setUp();
  const response = ask(60);
  api.draining.abort();
  expect((await response).errorCode).toBe(ErrorCodes.BROKER_NOT_AVAILABLE);
  expect(profiler.isRunning).toBe(false);
});

test.each([0, -1, 1.5, 61, Number.NaN])("a profile of %p seconds is rejected", async (seconds) => {
  const { profiler, ask } = setUp();
  expect((await ask(seconds)).errorCode).toBe(ErrorCodes.INVALID_REQUEST);
  expect(profiler.isRunning).toBe(false);
});

test("a profile that is too large is not sent", async () => {
  const { profiler, api, ask } = setUp();
  profiler.profile = " ".repeat(MAX_PROFILE_BYTES + 1);
  const response = ask(1);
  await api.clock.advance(1_000);
  expect((await response).errorCode).toBe(ErrorCodes.MESSAGE_TOO_LARGE);
});
