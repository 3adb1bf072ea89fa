/** The ways in which relays between zones could fail. Each names the tests that show what prevents it. */
import type { TestedFailure } from "../cluster-failures.ts";

const WRITES = "test/sim/zones/writes.test.ts";
const GAPS = "test/sim/zones/sequence-gaps.test.ts";
const READS = "test/sim/zones/reads.test.ts";
const OUTAGES = "test/sim/zones/outages.test.ts";

export const ZONE_FAILURES: readonly TestedFailure[] = [
  {
    failure: "Parcel 8 is stored or read before parcel 7.",
    closedBy: "Lanes keep the order.",
    bugs: ["lane-sent-out-of-turn", "lane-admitted-out-of-turn"],
    tests: [[WRITES, "a lane keeps the order"]],
  },
  {
    failure: "A request is lost, and the next one is appended.",
    closedBy: "An unknown outcome ends the lane. The relay closes the client's connection.",
    bugs: ["unknown-outcome-refused"],
    tests: [[WRITES, "a request with an unknown outcome closes the client's connection"]],
  },
  {
    failure: "The relay dies after the append.",
    closedBy: "The client sends again. The owner's producer state finds the duplicate.",
    bugs: [],
    tests: [[WRITES, "a batch whose relay dies after the append is found as a duplicate"]],
  },
  {
    failure: "A new producer's second batch overtakes the first on another route.",
    closedBy: "First batches are expected for 120 s after a route has changed, and after a relay has refused a batch of the connection.",
    bugs: ["route-change-unguarded", "relay-refusal-forgotten"],
    tests: [
      [WRITES, "second batch does not overtake its first"],
      [WRITES, "does not overtake a first one that its relay has refused"],
    ],
  },
  {
    failure: "A batch meets a move, and the next one reaches the new leader.",
    closedBy: "The next one is rejected for a temporary reason too, so the producer keeps its epoch.",
    bugs: ["own-gap-reported", "early-batch-called-gap"],
    tests: [
      [GAPS, "a relay rejects the batch behind one that has missed the former leader"],
      [GAPS, "a new leader rejects a batch whose predecessor went to the former leader"],
    ],
  },
  {
    failure: "The partition moves away and back while a parcel waits.",
    closedBy: "The owner refuses a request of an earlier leader epoch.",
    bugs: ["relayed-term-unchecked"],
    tests: [[WRITES, "the owner refuses a request of an earlier leader epoch"]],
  },
  {
    failure: "A batch arrives after its transaction's marker.",
    closedBy: "The owner verifies at the append. It drops a request whose time is over.",
    bugs: ["late-request-appended"],
    tests: [
      [WRITES, "a batch that arrives after its transaction's marker is refused"],
      [WRITES, "a request whose time is over"],
    ],
  },
  {
    failure: "A relay's old view gives OFFSET_OUT_OF_RANGE, or shows aborted records.",
    closedBy: "It has no view. Only the owner's answers are passed on.",
    bugs: ["relay-drops-aborted"],
    tests: [
      [READS, "a relay passes on what the owner answers"],
      [READS, "a relay that is cut off does not call an offset out of range"],
    ],
  },
  {
    failure: "One owner answers a long poll, and another answers later.",
    closedBy: "The late answer serves the next Fetch only for the same offset and leader epoch, within 1 s.",
    bugs: ["late-answer-for-other-offset"],
    tests: [[READS, "a late answer does not serve a Fetch"]],
  },
  {
    failure: "An object is deleted or damaged before it is read.",
    closedBy: "The reader asks for the bytes. They come in the same lane.",
    bugs: ["parcel-checksum-unchecked"],
    tests: [
      [READS, "a parcel that is deleted before it is read"],
      [READS, "a relay asks again when a segment object is deleted"],
    ],
  },
  {
    failure: "The bucket is down, while block WALs work.",
    closedBy: "After 2 s the bytes go over the peer connection, in the same lane. A metric counts them.",
    bugs: ["parcel-awaited-for-ever"],
    tests: [[OUTAGES, "records go over the peer connection in order"]],
  },
  {
    failure: "A load balancer hides the client's address on one connection only, and the client is sent back and forth.",
    closedBy: "No refusal depends on the client's zone.",
    bugs: [],
    tests: [[OUTAGES, "no refusal depends on the client's zone"]],
  },
  {
    failure: "A relay cannot reach its owner, but others can.",
    closedBy: "After 5 s the log excludes that pair from the map.",
    bugs: ["unreached-pair-mapped"],
    tests: [[OUTAGES, "a relay that cannot reach its owner is replaced"]],
  },
  {
    failure: "Two relays wait for each other's memory.",
    closedBy: "Outgoing and incoming parcels have separate budgets.",
    bugs: ["parcel-budget-shared"],
    tests: [[OUTAGES, "two brokers that relay for each other go on"]],
  },
  {
    failure: "Parcels pile up.",
    closedBy: "The writer deletes them after 60 s. The orphan sweep takes those of ended epochs.",
    bugs: ["parcels-kept"],
    tests: [
      [OUTAGES, "the writer deletes its parcels after a minute"],
      ["test/unit/controller/gc/orphan-sweep.test.ts", "the parcels of a killed broker go with its sweeps"],
    ],
  },
  {
    failure: "Five requests of 16 KiB in flight carry little for each partition.",
    closedBy: "The documentation asks for a large `batch.size`.",
    bugs: [],
    tests: [["test/long/zones/relayed-requests.test.ts", "small batches need a parcel for each five"]],
  },
  {
    failure: "Relayed load follows each move, and the balancer chases it.",
    closedBy: "It counts for scaling only.",
    bugs: [],
    tests: [["test/unit/cluster/load/scaling.test.ts", "relayed load counts for autoscalers"]],
  },
  {
    failure: "S3 is reached through a NAT gateway, which bills each GB.",
    closedBy: "The template creates a gateway endpoint.",
    bugs: [],
    tests: [["test/conformance/product/deployment/aws-template.test.ts", "S3 is reached through a gateway endpoint"]],
  },
];
