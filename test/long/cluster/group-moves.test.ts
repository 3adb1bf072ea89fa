/** A short run of `chaos/group-moves.ts`. Brokers restart more often than a session lasts, so a group goes on only if sessions move with it. */
import { expect } from "bun:test";
import { runGroupMoves, whyNoGroupMoves } from "../../chaos/group-moves.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

const ROUNDS = 2;
/** librdkafka drops a response that is later than the interval, and with it an assignment (conformance/kafka/README.md). A busy machine can need 1 s. */
const HEARTBEAT_MS = 3_000;
const whyNot = hasWeir ? whyNoGroupMoves() : weirMissing;

testIf(whyNot === undefined, whyNot ?? "")(
  "groups of librdkafka and Java go on during a rolling restart after a member has left or was killed",
  async () => {
    const results = await runGroupMoves({
      server: "weir",
      recordMs: 100,
      rounds: ROUNDS,
      sessionMs: 15_000,
      heartbeatMs: HEARTBEAT_MS,
      settings: {},
      say: console.log,
    });
    expect(results.map(({ waitsMs }) => waitsMs.length)).toEqual(Array(8).fill(ROUNDS));
    // One member ends in each round. A further expiry is that of a living member.
    expect(results.filter(({ expiredCount }) => expiredCount > ROUNDS)).toEqual([]);
  },
  600_000,
);
