/** Weir's registry in this process, asked through the tagged field of DescribeCluster. */
import type { Reference, Schema } from "../../../../src/client/registry/answers.ts";
import { type AskRegistry, RegistryClient } from "../../../../src/client/registry/registry-client.ts";
import { describeClusterApi, newDescribeClusterRequest } from "../../../../src/protocol/messages/describe-cluster.ts";
import { SCHEMAS_CALL } from "../../../../src/protocol/registry-request.ts";
import { ApiHarness } from "../../support/api-harness.ts";

export class TestRegistry {
  readonly harness: ApiHarness;
  /** "METHOD TARGET" of each request. */
  readonly requests: string[] = [];
  readonly client = new RegistryClient((request) => this.ask(request));

  constructor(settings: Readonly<Record<string, string>> = {}) {
    this.harness = new ApiHarness(settings);
  }

  readonly ask: AskRegistry = async (request) => {
    this.requests.push(`${request.method} ${request.target}`);
    const tagged = newDescribeClusterRequest({ unknownTaggedFields: SCHEMAS_CALL.request.write(request) });
    const asked = this.harness.callOverWire(describeClusterApi, 2, tagged);
    // The first change waits for its topic.
    while (Bun.peek.status(asked) === "pending") await this.harness.clock.advance(1);
    return SCHEMAS_CALL.answer.read(await asked)!;
  };
}

export function avro(name: string, fields: Readonly<Record<string, unknown>>, references: readonly Reference[] = []): Schema {
  const schema = JSON.stringify({ type: "record", name, fields: Object.entries(fields).map(([name, type]) => ({ name, type })) });
  return { schemaType: "AVRO", schema, references };
}
