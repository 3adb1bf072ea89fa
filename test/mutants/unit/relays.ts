/** Planted bugs in relays that lose no record. The scripted tests of `test/sim/zones/` must notice them. */
import type { Mutant } from "../mutant.ts";

const WRITES = ["test/sim/zones/writes.test.ts"];
const OUTAGES = ["test/sim/zones/outages.test.ts"];
const WAYS = ["test/sim/zones/ways.test.ts"];
const RELAYED_PRODUCE = "src/api/relay/relayed-produce.ts";

export const RELAY_RULES: readonly Mutant[] = [
  {
    name: "parcels-never-left",
    harm: "a broker keeps paying for parcels after its load has fallen",
    file: "src/zones/way-choice.ts",
    find: "this.#areParcelsCheaper ? parcels <= lanes :",
    replace: "this.#areParcelsCheaper ? true :",
    tests: WAYS,
  },
  {
    name: "batches-never-repeated",
    harm: "a record crosses into a zone once for each group",
    file: "src/api/relay/poll-server.ts",
    find: "? answer.batches : []",
    replace: "? [] : []",
    tests: WAYS,
  },
  {
    name: "tenants-share-a-window",
    harm: "the sizes of packets tell one tenant about another's records",
    file: "src/zones/compression/zone-streams.ts",
    find: 'this.#mode === "on" ||',
    replace: 'this.#mode !== "off" ||',
    tests: ["test/unit/zones/compression/zone-streams.test.ts"],
  },
  {
    name: "unknown-outcome-refused",
    harm: "a client is told that a batch was not appended, and it may have been",
    file: RELAYED_PRODUCE,
    find: '    if (outcome === "unknown") throw laneEnded(owner, lane.endReason);\n',
    replace: '    if (outcome === "unknown") return "not-sent";\n',
    tests: WRITES,
  },
  {
    name: "relay-refusal-forgotten",
    harm: "a new producer's second batch overtakes the first, which its relay has refused",
    file: RELAYED_PRODUCE,
    find: "const mayOvertake = isAfterRefusal || ",
    replace: "const mayOvertake = ",
    tests: WRITES,
  },
  {
    name: "late-request-appended",
    harm: "a batch is appended after its client has given up",
    file: "src/api/relay/lane-server.ts",
    find: "    if (leftMs < 0) throw tooLate();\n",
    replace: "",
    tests: WRITES,
  },
  {
    name: "parcel-awaited-for-ever",
    harm: "relayed topics stand still while the bucket does",
    file: "src/zones/parcels/hedged-calls.ts",
    find: "progress, deadlineMs, giveUp)",
    replace: "progress, 600_000, giveUp)",
    tests: OUTAGES,
  },
  {
    name: "unreached-pair-mapped",
    harm: "clients stay with a relay that cannot reach the owner",
    file: "src/zones/relay-map.ts",
    find: " && !unreached.includes(owner)",
    replace: "",
    tests: OUTAGES,
  },
  {
    name: "parcel-budget-shared",
    harm: "two brokers that relay for each other wait for each other's memory",
    file: "src/zones/relay.ts",
    find: "incoming: this.#makeBudget()",
    replace: "incoming: this.budgets.outgoing",
    tests: OUTAGES,
  },
  {
    name: "parcels-kept",
    harm: "parcels stay for as long as their broker runs",
    file: "src/zones/parcels/parcel-bucket.ts",
    find: "    this.bin.add(key);\n",
    replace: "",
    tests: OUTAGES,
  },
  {
    name: "gap-judged-before-earlier-answer",
    harm: "a batch is called out of order, because the rejection of the batch before it still waits for another partition",
    file: "src/api/produce/rejected-pipelines.ts",
    find: "all.slice(0, all.indexOf(own))",
    replace: "all.slice(0, Math.min(0, all.indexOf(own)))",
    tests: ["test/unit/api/produce-gaps.test.ts"],
  },
  {
    name: "real-gap-hidden",
    harm: "a producer that has given a batch up retries the next one for ever",
    file: "src/api/produce/batch-order.ts",
    find: "this.#behindRejected.delete(",
    replace: "this.#behindRejected.has(",
    tests: ["test/unit/api/produce-gaps.test.ts"],
  },
  {
    name: "final-rejection-hides-gap",
    harm: "the batch behind one that was rejected for good is told to retry, although its predecessor will never be stored",
    file: "src/api/produce/batch-order.ts",
    find: "    if (!isTemporaryRejection(answer.errorCode)) return;\n",
    replace: "",
    tests: ["test/unit/api/produce-gaps.test.ts"],
  },
  {
    name: "transaction-first-batch-unguarded",
    harm: "a transaction's second batch overtakes its rejected first one, and librdkafka commits without it",
    file: "src/api/produce/batch-order.ts",
    find: "if (producerId < 0 || !isTemporaryRejection(",
    replace: "if (producerId < 0 || append.batch.isTransactional || !isTemporaryRejection(",
    tests: ["test/unit/api/produce-gaps.test.ts"],
  },
];
