import { afterEach, expect, mock, spyOn, test } from "bun:test";
import { tryFindSchemas } from "../../../../../src/cli/remote/schemas/topic-schemas.ts";
import type { ClientConnection } from "../../../../../src/client/client-connection.ts";
import { KafkaClient, type KafkaClientOptions } from "../../../../../src/client/kafka-client.ts";
import { SCHEMAS_CALL } from "../../../../../src/protocol/registry-request.ts";
import { ManualClock } from "../../../support/manual-clock.ts";
import { SeededRandom } from "../../../support/seeded-random.ts";

afterEach(() => mock.restore());

test.each([
  ["true", ["value"]],
  [" TRUE ", ["value"]],
  ["false", []],
])("with confluent.value.schema.validation=%p, weir produce must encode %p", async (value, demanded) => {
  const body = Buffer.from(JSON.stringify({ subject: "orders-value", version: 1, id: 1, schema: '"int"' }));
  const configs = [{ name: "confluent.value.schema.validation", value, configSource: 1 }];
  const response = {
    errorCode: 0,
    unknownTaggedFields: SCHEMAS_CALL.answer.write({ status: 200, body }),
    results: [{ errorCode: 0, configs }],
  };
  spyOn(KafkaClient.prototype, "any").mockResolvedValue({ request: async () => response } as unknown as ClientConnection);
  const options: Partial<KafkaClientOptions> = { clock: new ManualClock(), random: new SeededRandom(1) };
  const client = new KafkaClient(options as KafkaClientOptions);
  const session = { client, registry: undefined, output: "json" as const, print: async () => true, warn: () => {} };
  expect<unknown>(await tryFindSchemas(session, "orders", ["value"])).toEqual({ registered: ["value"], demanded });
});
