import { expect, test } from "bun:test";
import { awaitReplicas, renderReplicas } from "../../../../src/cli/remote/drain-replicas.ts";
import type { KafkaClient } from "../../../../src/client/kafka-client.ts";
import { BROKERS_CALL, type BrokerReportFields } from "../../../../src/protocol/broker-report.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { SERVING_BROKER } from "../../support/reports.ts";

/** Drains broker 3, which stores the replica of broker 1 until `movesMs`. */
async function drain(isKeptEmpty: boolean, movesMs: number, changes: Partial<BrokerReportFields> = {}) {
  const clock = new ManualClock();
  const beganMs = clock.monotonicMs();
  const request = async () => {
    const sides = [{ kind: "peer", number: 2, holder: clock.monotonicMs() - beganMs < movesMs ? 3 : 2, holderRack: null }] as const;
    const owner = { ...SERVING_BROKER, sides, ...changes };
    return { errorCode: 0, unknownTaggedFields: BROKERS_CALL.answer.write([owner]) };
  };
  const client = { options: { clock }, retrying: (run: () => unknown) => run(), any: async () => ({ request }) } as unknown as KafkaClient;
  let result: { readonly seconds: number; readonly text: string } | undefined;
  const waiting = awaitReplicas(client, 3, isKeptEmpty).then((remaining) => {
    result = { seconds: Math.round((clock.monotonicMs() - beganMs) / 1_000), text: renderReplicas(3, remaining, isKeptEmpty) };
  });
  for (await clock.settle(); result === undefined; await clock.settle()) await clock.advance(200);
  await waiting;
  return result;
}

test("with --keep-empty the command waits until the replicas have moved", async () => {
  expect(await drain(true, 9_000)).toEqual({ seconds: 9, text: "broker 3 stores no WAL replicas, and can be stopped\n" });
});

test.each<[string, boolean, Partial<BrokerReportFields>, number]>([
  ["only --keep-empty moves", false, {}, 0],
  ["nobody can take it", true, { obstacle: "broker 3 is kept empty, but nobody can take it" }, 4],
  ["a takeover may need the replica", true, { state: "silent" }, 4],
  ["has not moved within 60 s", true, {}, 60],
])("a replica that stays is named with its reason: %s", async (reason, isKeptEmpty, changes, seconds) => {
  const result = await drain(isKeptEmpty, Number.POSITIVE_INFINITY, changes);
  expect(result).toEqual({ seconds, text: expect.stringContaining(reason) });
  expect(result?.text).toStartWith("broker 3 still stores the WAL replica of broker 1: ");
});
