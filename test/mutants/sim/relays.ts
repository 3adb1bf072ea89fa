/** Planted bugs in relays, which the simulator's clients must notice. */
import type { Mutant } from "../mutant.ts";

const POLL_CLIENT = "src/api/relay/poll-client.ts";
const EARLY_BATCH_CALLED_GAP = {
  file: "src/api/produce/batch-order.ts",
  find: "if (this.#early.has(key)) return false;",
  replace: 'if (key !== "") return false;',
};

export const RELAY_MUTANTS: readonly Mutant[] = [
  {
    name: "lane-sent-out-of-turn",
    harm: "a request whose parcel is stored first is appended first",
    file: "src/zones/lanes/relay-lane.ts",
    find: "Promise.all([ask.place, this.#queueTail])",
    replace: "Promise.all([ask.place, this.#carrier.whenSettled])",
    scenario: "zones-parcels-delayed",
  },
  {
    name: "lane-admitted-out-of-turn",
    harm: "a request whose parcel is read first is appended first",
    file: "src/zones/lanes/owner-lane.ts",
    find: "      await queueTail;\n",
    replace: "",
    also: [{ find: "message.number === this.#begunCount++", replace: "true" }],
    scenario: "zones-parcels-delayed",
  },
  {
    name: "route-change-unguarded",
    harm: "a new producer's second batch takes the new route, and its first is out of order for good",
    file: "src/zones/relay-routes.ts",
    find: '    return this.getMode(topic) === "all" && this.#isWithin(this.#routeChangedMs.get(owner), FIRST_BATCHES_MS);\n',
    replace: "    return false;\n",
    scenario: "zones-relay-stops",
    minutes: 3,
  },
  {
    name: "relayed-term-unchecked",
    harm: "a request that waited while its partition moved away and back is appended behind a later one",
    file: "src/api/relay/lane-server.ts",
    find: "if (leads.every((lead) => lead <= 0)) return",
    replace: "if (leads.length >= 0) return",
    scenario: "zones-moves-back",
  },
  {
    name: "own-gap-reported",
    harm: "librdkafka hears of a gap behind a rejected batch, raises its epoch, and stores open batches twice",
    file: "src/api/produce/batch-order.ts",
    find: "if (isBehindRejected && answer.errorCode",
    replace: "if (isBehindRejected && baseSequence < 0 && answer.errorCode",
    // After a move, the leader rejects the first arrival of such a batch by itself.
    also: [EARLY_BATCH_CALLED_GAP],
    scenario: "zones-pipelines-calm",
  },
  {
    name: "early-batch-called-gap",
    harm: "a batch that reaches the new leader before its predecessor is called out of order",
    ...EARLY_BATCH_CALLED_GAP,
    scenario: "zones-calm",
  },
  {
    name: "relay-drops-aborted",
    harm: "read_committed at a relay shows aborted records",
    file: POLL_CLIENT,
    find: "aborted: inSlice,",
    replace: "aborted: inSlice.slice(0, 0),",
    scenario: "zones-transactions",
  },
  {
    name: "late-answer-for-other-offset",
    harm: "a consumer that has sought gets the records of its former position",
    file: "src/api/relay/owner-fetch.ts",
    find: "isAsked(partition) ? partition.result : undefined",
    replace: "partition?.result",
    scenario: "zones-calm",
    minutes: 0.5,
  },
  {
    name: "parcel-checksum-unchecked",
    harm: "a damaged parcel reaches a consumer, or a producer's batch is refused as corrupt",
    file: "src/zones/parcels/parcel-reader.ts",
    find: "crc32c(into, 0, into.length) === sectionCrc ||",
    replace: "into.length > 0 ||",
    scenario: "zones-logs",
  },
  {
    name: "piece-checksum-unchecked",
    harm: "a damaged piece of a compressed stream reaches a consumer, or a producer's batch is refused as corrupt",
    file: "src/zones/compression/pieces.ts",
    find: "if (this.#crc !== statedCrc) throw",
    replace: "if (statedCrc < 0) throw",
    scenario: "zones-pieces-damaged",
  },
  {
    name: "repeat-not-compared",
    harm: "a consumer at a relay gets the bytes of another batch",
    file: "src/zones/lanes/repeated-batches.ts",
    find: "    if (!this.has(position, length)) return false;\n",
    replace: "    if (length > 0) return this.has(position, length);\n",
    also: [{ file: "src/api/relay/poll-records.ts", find: "    return hasOffsets(target, offsets);", replace: "    return true;" }],
    scenario: "zones-pieces-damaged",
  },
  {
    name: "lane-overtakes-parcel",
    harm: "when a broker changes its way, a request on the lane is appended before an earlier one in a parcel",
    file: "src/zones/lanes/relay-lane.ts",
    find: "Promise.all([ask.place, this.#queueTail])",
    replace: "Promise.all([ask.place, ask.place === undefined ? this.#carrier.whenSettled : this.#queueTail])",
    also: [{ file: "src/zones/way-choice.ts", find: "const LANES_KEPT_MS = 60_000;", replace: "const LANES_KEPT_MS = 1_000;" }],
    scenario: "zones-ways",
  },
];
