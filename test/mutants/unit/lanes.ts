/** Planted bugs in the lanes of relays, and in what they carry. */
import type { Mutant } from "../mutant.ts";

const ORDER = ["test/unit/zones/lanes/lane-order.test.ts"];
const WINDOWS = ["test/unit/zones/lanes/lane-windows.test.ts"];
const ENDS = ["test/unit/zones/lanes/lane-ends.test.ts"];

export const LANE_RULES: readonly Mutant[] = [
  {
    name: "lane-bytes-overtake-parcel",
    harm: "a relayed client's bytes arrive out of order while a parcel is written",
    file: "src/zones/lanes/lane-pipe.ts",
    find: "if (this.#outbox.length === 0) this.#lane.send(",
    replace: "if (this.#outbox.length >= 0) this.#lane.send(",
    tests: ORDER,
  },
  {
    name: "lane-keeps-nothing-for-want",
    harm: "a connection stands still for ever after the bucket has failed a read",
    file: "src/zones/lanes/lane-pipe.ts",
    find: "if (at + bytes.length > position) break;",
    replace: "if (at > position) break;",
    tests: ORDER,
  },
  {
    name: "lane-room-never-returned",
    harm: "a lane's windows shrink with each connection that has ended",
    file: "src/zones/lanes/lane-pipe.ts",
    find: "    this.#move(0, this.sentBytes - this.#creditedBytes);\n",
    replace: "",
    tests: WINDOWS,
  },
  {
    name: "lane-credit-always-waits",
    harm: "consumers that do not read slow all others of their lane down",
    file: "src/zones/lanes/lane-pipe.ts",
    find: "this.#isAwaited || owedBytes",
    replace: "owedBytes",
    tests: WINDOWS,
  },
  {
    name: "strangers-fill-lane",
    harm: "clients without a login stop all other clients of a lane",
    file: "src/zones/lanes/relay-end.ts",
    find: "this.#pipe.tenant === undefined && chunk.length",
    replace: "this.#isGone && chunk.length",
    tests: WINDOWS,
  },
  {
    name: "tenants-share-a-lane-frame",
    harm: "one tenant's bytes are compressed with those of another",
    file: "src/zones/lanes/lane.ts",
    find: "this.#draftTenant !== tenant) this.#flush();",
    replace: "this.#draftTenant === undefined) this.#flush();",
    tests: ENDS,
  },
  {
    name: "repeat-across-tenants",
    harm: "the size of a packet tells a tenant what another has fetched",
    file: "src/zones/lanes/repeated-batches.ts",
    find: "this.#tenants[slot] !== tenant || ",
    replace: "",
    tests: ENDS,
  },
  {
    name: "stored-batches-unchecked",
    harm: "a consumer gets other bytes than its leader has read",
    file: "src/zones/lanes/stored-batches.ts",
    find: "crc32c(target, 0, target.length) === crc",
    replace: "crc32c(target, 0, 0) !== crc",
    tests: ORDER,
  },
  {
    name: "context-reused-with-content",
    harm: "a tenant's bytes are compressed against those of the context's former tenant",
    file: "src/zones/compression/compressed-connection.ts",
    find: "isReused: unused !== undefined",
    replace: "isReused: false",
    tests: ["test/unit/zones/compression/tenant-contexts.test.ts"],
  },
  {
    name: "relayed-without-certificate",
    harm: "a client without a certificate reaches a listener that requires one",
    file: "src/server/open-listener.ts",
    find: " || lacksCertificate",
    replace: "",
    tests: ["test/unit/server/open-listener.test.ts"],
  },
];
