// Watches: src/api/work-memory.ts src/api/listings src/protocol/reader.ts src/protocol/lists src/server/dispatcher.ts test/chaos/request-limits
/** Each list of each API at its limit and far beyond it, against a broker with 1 GiB. `-t NAME` runs one API. */
import { expect } from "bun:test";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import type { AnyApiDefinition } from "../../../src/protocol/api-definition.ts";
import { apiVersionsApi, newApiVersionsRequest } from "../../../src/protocol/messages/api-versions.ts";
import { initProducerIdApi, newInitProducerIdRequest } from "../../../src/protocol/messages/init-producer-id.ts";
import { listLargeRequests } from "../../chaos/request-limits/large-requests.ts";
import { LimitedBroker, WORK_BYTES } from "../../chaos/request-limits/limited-broker.ts";
import { REQUESTS } from "../../support/every-request.ts";
import { encodeRequest } from "../../support/kafka-connection.ts";
import { canLimitMemory, noLimitedMemory } from "../../support/limited-memory.ts";
import { askUntil } from "../../support/local-brokers.ts";
import { createTopicRaw, produceValues } from "../../support/raw-client.ts";
import { testIf } from "../../support/tools.ts";

const take = testIf(canLimitMemory, noLimitedMemory);
const MESSAGES = join(import.meta.dir, "../../../src/protocol/messages");
const modules = readdirSync(MESSAGES).flatMap((file) => (file.endsWith(".ts") ? [require(join(MESSAGES, file))] : []));
const APIS = modules.flatMap((module) => Object.values<AnyApiDefinition>(module)).filter(({ key }) => REQUESTS.has(key));

const listServed = async ({ admin }: LimitedBroker) => (await admin.request(apiVersionsApi, 0, newApiVersionsRequest())).apiKeys;

/** Gives a request a transactional producer that exists, or a member that may join, so that its lists get past the first checks. */
async function makeAcceptable({ admin }: LimitedBroker, request: object): Promise<object> {
  const init = newInitProducerIdRequest({ transactionalId: "x", transactionTimeoutMs: 600_000 });
  const { producerId } = await askUntil(
    () => admin.request(initProducerIdApi, 4, init),
    ({ errorCode }) => errorCode === 0,
  );
  if ("protocols" in request) return { ...request, sessionTimeoutMs: 60_000, rebalanceTimeoutMs: 100, groupInstanceId: "i" };
  return "producerId" in request ? { ...request, producerId } : request;
}

take("every API that the broker serves is tested here", async () => {
  await using broker = await LimitedBroker.start();
  expect((await listServed(broker)).filter(({ apiKey }) => !APIS.some(({ key }) => key === apiKey))).toEqual([]);
});

for (const api of APIS)
  take(
    `${api.name} is served or rejected at its limits, and the broker lives`,
    async () => {
      await using broker = await LimitedBroker.start();
      const { topicId } = await createTopicRaw(broker.admin, "known", { partitions: 10 });
      await produceValues(broker.admin, "known", 0, ["v"]);
      const version = (await listServed(broker)).find(({ apiKey }) => apiKey === api.key)?.maxVersion ?? api.maxVersion;
      const base = await makeAcceptable(broker, REQUESTS.get(api.key)!(version, "known", topicId) as object);
      const unknownTaggedFields = Array.from({ length: 10_000 }, (_, at) => ({ tag: 20_000 + at, data: new Uint8Array(1_000) }));
      if (version >= api.flexibleFrom)
        await broker.send(`${api.name}: tags`, encodeRequest(api, version, { ...base, unknownTaggedFields }, 1));
      for (const { name, make } of listLargeRequests(api, version, base, WORK_BYTES)) await broker.send(name, make());
    },
    600_000,
  );
