import { expect, test } from "bun:test";
import { SystemRandom } from "../../../src/base/system/system-random.ts";
import type { Transport } from "../../../src/base/transport.ts";
import type { Trouble } from "../../../src/base/trouble.ts";
import type { ClientConnection } from "../../../src/client/client-connection.ts";
import { connectionTrouble, kafkaTrouble, peerTrouble } from "../../../src/client/client-troubles.ts";
import { KafkaClient, TAKEOVER_WAIT_MS } from "../../../src/client/kafka-client.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { ManualClock } from "../support/manual-clock.ts";

/** Whether a command succeeds when its requests fail for so long. */
async function outlasts(trouble: Trouble, failingMs: number, more: { silenceMs?: number; loadWaitMs?: number } = {}): Promise<boolean> {
  const clock = new ManualClock();
  const client = new KafkaClient({
    ...{ clock, random: new SystemRandom(), transport: {} as Transport, bootstrap: [], clientId: "test", softwareVersion: "1" },
    ...{ connectTimeoutMs: 1, requestTimeoutMs: 1, retries: 2, retryBackoffMs: 100, takeoverWaitMs: TAKEOVER_WAIT_MS, ...more },
  });
  const endMs = clock.monotonicMs() + failingMs;
  const outcome = client.retrying(async () => clock.monotonicMs() >= endMs || Promise.reject(trouble)).catch(() => false);
  await clock.settle();
  await clock.advance(20_000);
  return outcome;
}

const refused = connectionTrouble("host:9092", "cannot connect");

test("a command outlasts the takeover of a leader, but does not wait for ever", async () => {
  for (const trouble of [kafkaTrouble(ErrorCodes.LEADER_NOT_AVAILABLE, "orders-0"), peerTrouble("broker 2", refused)]) {
    expect([await outlasts(trouble, 8_000), await outlasts(trouble, 14_000)]).toEqual([true, false]);
  }
});

test("a command waits for a coordinator that is loading, but not for ever", async () => {
  const loading = kafkaTrouble(ErrorCodes.COORDINATOR_LOAD_IN_PROGRESS, "group billing");
  const outcomes = {
    short: await outlasts(loading, 14_000, { loadWaitMs: 16_000 }),
    long: await outlasts(loading, 19_000, { loadWaitMs: 16_000 }),
  };
  expect(outcomes).toEqual({ short: true, long: false });
});

test("a bootstrap server that refuses connections is given up after the retries", async () => {
  expect(await outlasts(refused, 1_000)).toBe(false);
});

test("silenceMs ends the tries at a broker that does not answer, and no others", async () => {
  expect(await outlasts(refused, 200)).toBe(true);
  expect(await outlasts(refused, 200, { silenceMs: 50 })).toBe(false);
  expect(await outlasts(kafkaTrouble(ErrorCodes.LEADER_NOT_AVAILABLE, "orders-0"), 200, { silenceMs: 50 })).toBe(true);
});

test.each([
  ["a bootstrap server", "first", "the cluster has not responded at first:9092"],
  ["a listed broker", "second", "broker 2 has not responded at second:9092"],
])("%s behind a firewall is named once, long before the command gives up", async (_, silentHost, sentence) => {
  const clock = new ManualClock();
  const said: string[] = [];
  const metadata = { brokers: [{ nodeId: 2, host: "second", port: 9092 }], controllerId: 2 };
  const client = new KafkaClient({
    ...{ clock, random: new SystemRandom(), transport: {} as Transport, clientId: "test", softwareVersion: "1" },
    ...{ bootstrap: [{ host: "first", port: 9092 }], connectTimeoutMs: 10_000, requestTimeoutMs: 1, retries: 2, retryBackoffMs: 100 },
    onSilence: (text) => said.push(text),
    openConnection: async (place) => {
      if (place.host !== silentHost) return { place, isOpen: true, request: async () => metadata } as unknown as ClientConnection;
      await clock.sleep(10_000);
      throw refused;
    },
  });
  const outcome = client.retrying(() => client.controller()).catch(() => "failed");
  await clock.settle();
  await clock.advance(4_000);
  expect(said).toEqual([]);
  await clock.advance(2_000);
  expect(said).toEqual([expect.stringContaining(sentence)]);
  await clock.advance(60_000);
  expect([await outcome, said.length]).toEqual(["failed", 1]);
});
