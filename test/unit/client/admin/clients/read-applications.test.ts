import { expect, test } from "bun:test";
import { SystemClock } from "../../../../../src/base/system/system-clock.ts";
import { Trouble } from "../../../../../src/base/trouble.ts";
import { readApplications } from "../../../../../src/client/admin/clients/read-applications.ts";
import type { KafkaClient } from "../../../../../src/client/kafka-client.ts";
import { CLIENTS_CALL } from "../../../../../src/protocol/clients/clients-report.ts";
import { newDescribeClusterResponse } from "../../../../../src/protocol/messages/describe-cluster.ts";
import { makeApplication } from "../../../support/applications.ts";

const ANSWER = { applications: [makeApplication()], aborts: [], forgottenCount: 1, omittedCount: 2 };
const BROKERS = {
  current: async () => newDescribeClusterResponse({ unknownTaggedFields: CLIENTS_CALL.answer.write(ANSWER) }),
  kafka: async () => newDescribeClusterResponse(),
  silent: () => new Promise(() => {}),
  refusing: () => Promise.reject(new Trouble({ code: "broker-unreachable", message: "refused", retryable: true })),
};

/** The node ids are the positions in `kinds`. */
function read(...kinds: (keyof typeof BROKERS)[]) {
  const kafka = {
    options: { clock: new SystemClock({ holdsProcess: true }) },
    retrying: (body: () => unknown) => body(),
    listBrokers: async () => [...kinds.keys()],
    broker: async (id: number) => ({ request: BROKERS[kinds[id]!] }),
  };
  return readApplications(kafka as unknown as KafkaClient, {}, 1);
}

test("each broker that gives no report is named, and the others are added up", async () => {
  expect(await read("current", "kafka", "silent", "refusing", "current")).toMatchObject({
    applications: [{ connections: 2 }],
    missing: [
      { id: 1, reason: "it is not Weir" },
      { id: 2, reason: "it does not respond" },
      { id: 3, reason: "it does not respond" },
    ],
    isSupported: true,
    forgottenCount: 2,
    omittedCount: 4,
    incompleteBrokers: [0, 1, 2, 3, 4],
  });
});

test("a cluster lacks the request only if every broker has said so", async () => {
  expect(await read("kafka", "kafka")).toMatchObject({ isSupported: false });
  expect(await read("kafka", "refusing")).toMatchObject({ isSupported: true });
});
