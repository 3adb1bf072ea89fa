/** The simulator has the whole check (`sim/machines/late-address.test.ts`). */
import { expect, test } from "bun:test";
import { Arrival, type ArrivalOptions } from "../../../../src/cluster/moves/arrival.ts";
import { makeImage } from "../../support/make-image.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { onBug } from "../../support/on-bug.ts";
import { RecordingLogger } from "../../support/recording-telemetry.ts";

test("one failed attempt at a broker's address does not take its partitions, but failures for seconds do", async () => {
  const clock = new ManualClock();
  const image = makeImage({ brokers: [{ nodeId: 1 }, { nodeId: 2 }], topics: { orders: [1, 2] } });
  // The mark is still on its way to the metadata log.
  const metadata = { image, brokerEpoch: 1, mark: () => new Promise(() => {}) };
  const peers = { getState: () => ({ isConnected: true, silentMs: 0 }), request: async () => ["PLAINTEXT"], handle: () => {} };
  const arrival = new Arrival({
    ...({ metadata, peers } as unknown as Pick<ArrivalOptions, "metadata" | "peers">),
    ...{ nodeId: 1, dnsTtlMs: 0, brokersPerMachine: 1, clock, logger: new RecordingLogger(), onBug },
    predecessor: "same-place",
    dial: async () => true,
    listReached: () => [],
    isAddressTaken: () => false,
  });
  arrival.start();
  await new Promise(setImmediate);
  const shedsAfter = async (waitMs: number): Promise<boolean> => {
    await clock.advance(waitMs);
    return arrival.shouldShed;
  };
  expect({ atOnce: await shedsAfter(200), later: await shedsAfter(3_000) }).toEqual({ atOnce: false, later: true });
  arrival.close();
});
