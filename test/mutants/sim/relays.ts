/** Planted bugs in relays, which the simulator's clients must notice. */
import type { Mutant } from "../mutant.ts";

const LANE_PIPE = "src/zones/lanes/lane-pipe.ts";

export const RELAY_MUTANTS: readonly Mutant[] = [
  {
    name: "lane-overtakes-parcel",
    harm: "bytes on the lane overtake earlier ones of their connection, whose parcel is still written",
    file: LANE_PIPE,
    find: "if (this.#outbox.length === 0) this.#lane.send(",
    replace: "if (this.#outbox.length >= 0) this.#lane.send(",
    scenario: "zones-parcels-delayed",
  },
  {
    name: "parcel-delivered-out-of-turn",
    harm: "a request whose parcel is read first is appended first",
    file: LANE_PIPE,
    find: "if (isRead) incoming.content = target;",
    replace: "if (isRead) (this.#inbox.find(({ content }) => content === undefined) ?? incoming).content = target;",
    scenario: "zones-parcels-delayed",
  },
  {
    name: "former-address-appends",
    harm: "a batch is stored while its client leaves for a new address, and is then sent again",
    file: "src/api/produce/rejected-pipelines.ts",
    find: 'connection.turnAway === "reject" ?',
    replace: "connection.id < 0 ?",
    scenario: "zones-addresses",
    minutes: 0.5,
  },
  {
    name: "current-address-turned-away",
    harm: "relayed clients lose their connections, although their address has not changed",
    file: "src/zones/routes/relay-addresses.ts",
    find: "=== connection.relayed?.relayId) return false;",
    replace: '=== connection.relayed?.relayId && request === "bound" && !this.#told.has(connection)) return false;',
    scenario: "zones-addresses",
    minutes: 0.5,
  },
  {
    name: "port-of-two-brokers",
    harm: "two brokers get the same address, and the clients of one reach the other",
    file: "src/zones/routes/relay-ports.ts",
    find: "left.owner === right.owner && ",
    replace: "",
    scenario: "zones-addresses",
    minutes: 0.5,
  },
  {
    name: "early-batch-called-gap",
    harm: "a batch that reaches the new leader before its predecessor is called out of order",
    file: "src/api/produce/batch-order.ts",
    find: "if (this.#early.has(key)) return false;",
    replace: 'if (key !== "") return false;',
    scenario: "zones-calm",
  },
  {
    name: "parcel-checksum-unchecked",
    harm: "a damaged parcel reaches a consumer, or a producer's batch is refused as corrupt",
    file: "src/zones/parcels/parcel-reader.ts",
    find: "crc32c(into, 0, into.length) === sectionCrc ||",
    replace: "into.length > 0 ||",
    scenario: "zones-parcels-damaged",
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
    scenario: "zones-pieces-damaged",
  },
];
