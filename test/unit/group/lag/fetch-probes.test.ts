import { expect, test } from "bun:test";
import type { ConsumedPartition, Fetcher } from "../../../../src/group/fetcher-source.ts";
import { FetchProbes, type FetchProbesOptions } from "../../../../src/group/lag/fetch-probes.ts";
import { NO_PEERS } from "../../support/api-harness.ts";
import { ManualClock } from "../../support/manual-clock.ts";

const FETCHER: Fetcher = { offset: 9, idleMs: 0, firstOffset: 0, ageMs: 1, hasAskedForEnd: false };

/** Broker 1 asks about a partition of broker 2. */
async function probe(fetchesAt: number | undefined, silent?: number) {
  const asked: number[] = [];
  const answer = (broker: number) => {
    asked.push(broker);
    return [broker === fetchesAt ? [FETCHER] : []];
  };
  const image = { getPartition: () => ({ ownerNodeId: 2 }), brokers: () => [1, 2, 3].map((nodeId) => ({ nodeId, isFenced: false })) };
  const peers = { handle() {}, request: async (broker: number) => (broker === silent ? NO_PEERS.request() : answer(broker)) };
  const options = { nodeId: 1, clock: new ManualClock(), metadata: { image }, peers, fetchers: { findFetchers: () => answer(1) } };
  const partition: ConsumedPartition = ["id", "orders", 0, "billing", "/10.0.0.7"];
  const [found] = await new FetchProbes(options as unknown as FetchProbesOptions).findFetchers([partition]);
  return { found, asked };
}

test("only the owner is asked if the member fetches there, and all brokers if it fetches at a relay", async () => {
  expect(await probe(2)).toEqual({ found: [FETCHER], asked: [2] });
  expect(await probe(3)).toEqual({ found: [FETCHER], asked: [2, 1, 3] });
});

test("a member is known not to fetch only if every broker has answered", async () => {
  const found = { allAnswer: (await probe(undefined)).found, oneIsSilent: (await probe(undefined, 3)).found };
  expect(found).toEqual({ allAnswer: [], oneIsSilent: null });
  expect((await probe(3, 2)).found).toEqual([FETCHER]);
});
