/** A short part of `test/nightly/zones/through-relays.test.ts`, with two brokers in the clients' zone. */
import { expect } from "bun:test";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";
import { conformanceClients, hasKafkaTools, noKafkaTools } from "../support/clients.ts";
import { FILE_MS, runRelayed } from "../support/relayed/run.ts";

const whyNoClients = hasWeir ? conformanceClients.find(({ missing }) => missing !== undefined)?.missing : weirMissing;

testIf(whyNoClients === undefined, whyNoClients ?? "")(
  "every client library reads through relays what it has written through them",
  async () => expect(await runRelayed({ file: "test/conformance/kafka/round-trip.test.ts", titles: /, none: / }, 2)).toEqual([]),
  FILE_MS,
);

testIf(hasWeir && hasKafkaTools, hasWeir ? noKafkaTools : weirMissing)(
  "every method of Java's admin client answers with relays as without them",
  async () => expect(await runRelayed({ file: "test/long/clients/admin-client.test.ts", expectsOneBroker: true }, 2)).toEqual([]),
  2 * FILE_MS,
);
