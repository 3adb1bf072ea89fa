// Watches: src/link/tenants src/link/schemas src/client/prefixed-names.ts src/client/links/tenant-permissions.ts src/metadata/links/link-scope.ts
/** The scenario `tenant` of `chaos/migrate.ts`. */
import { expect } from "bun:test";
import { moveIntoTenant } from "../../chaos/migrate/into-tenant.ts";
import { hasMirrorMaker } from "../../conformance/kafka/applications/mirror-maker.ts";
import { hasStreams, noStreams } from "../../conformance/kafka/applications/streams-program.ts";
import { whyNoClients } from "../../conformance/product/registry/clients.ts";
import { testIf } from "../../support/tools.ts";

const missing = whyNoClients() ?? (hasStreams && hasMirrorMaker ? undefined : noStreams);

testIf(missing === undefined, missing ?? "")(
  "a team with Streams, Connect, Avro and ACLs moves from Apache Kafka into a tenant, and its neighbour does not change",
  async () => expect(await moveIntoTenant(console.log)).toEqual([]),
  1_200_000,
);
