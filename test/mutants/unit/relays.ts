/** Planted bugs in relays that lose no record. The scripted tests of `test/sim/zones/` must notice them. */
import type { Mutant } from "../mutant.ts";

const WRITES = ["test/sim/zones/writes.test.ts"];
const OUTAGES = ["test/sim/zones/outages.test.ts"];
const WAYS = ["test/sim/zones/ways.test.ts"];
const ADDRESSES = ["test/sim/zones/addresses.test.ts"];
const CHANGES = ["test/sim/zones/address-changes.test.ts"];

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
    file: "src/zones/lanes/repeated-batches.ts",
    find: "|| !staysInWindow ||",
    replace: "|| length > 0 || !staysInWindow ||",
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
    name: "address-announced-at-once",
    harm: "librdkafka leaves a former address before its stored batches are answered, and sends them again",
    file: "src/zones/routes/relay-addresses.ts",
    find: "clock.schedule(ANNOUNCE_AFTER_MS, ",
    replace: "clock.schedule(0, ",
    tests: CHANGES,
  },
  {
    name: "port-reused-at-once",
    harm: "a client that still knows a broker's former address reaches another broker there",
    file: "src/zones/routes/relay-ports.ts",
    find: " && !others.has(port)",
    replace: "",
    tests: ADDRESSES,
  },
  {
    name: "routes-before-their-format",
    harm: "an upgraded cluster stores routes that its former release cannot read",
    file: "src/zones/routes/relay-claims.ts",
    find: 'allows(image, "relays") && ',
    replace: "",
    tests: ADDRESSES,
  },
  {
    name: "parcel-before-first-batch",
    harm: "a client that may not write makes its relay pay for parcels",
    file: "src/zones/lanes/relay-end.ts",
    find: 'kind === "produce" && this.#allowsParcels',
    replace: 'kind === "produce"',
    tests: WRITES,
  },
  {
    name: "response-left-out",
    harm: "a request whose memory lets the next one in gets no response",
    file: "src/server/request-queue.ts",
    find: "running then.\n    entry.lease.release();",
    replace: 'running then.\n    entry.state = "answered";\n    entry.lease.release();',
    tests: ["test/unit/server/memory-waits.test.ts"],
  },
  {
    name: "interrupted-connection-reset",
    harm: "a client loses the responses of stored batches, and sends them again",
    file: "src/server/connection.ts",
    find: 'this.ending.way = "linger";',
    replace: 'this.ending.way = "close";',
    tests: ["test/unit/server/interrupting.test.ts"],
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
    name: "unreached-owner-kept",
    harm: "clients stay with a relay that cannot reach the owner",
    file: "src/zones/routes/relay-claims.ts",
    find: " || !this.reaches(owner) ||",
    replace: " ||",
    tests: ADDRESSES,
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
