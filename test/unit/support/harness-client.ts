/** A KafkaClient whose requests go to the handlers of an ApiHarness, in their newest versions. */
import { KafkaClient, type KafkaClientOptions } from "../../../src/client/kafka-client.ts";
import type { ApiDefinition } from "../../../src/protocol/api-definition.ts";
import { drive } from "../controller/cluster-harness.ts";
import type { ApiHarness } from "./api-harness.ts";
import { ManualClock } from "./manual-clock.ts";
import { SeededRandom } from "./seeded-random.ts";

/** Its own clock stands still, so no deadline passes. */
export function openHarnessClient(api: ApiHarness): KafkaClient {
  const request = <Request, Response>(definition: ApiDefinition<Request, Response>, message: Request) => {
    const { maxVersion } = definition;
    return drive(api.clock, api.callOverWire(definition, maxVersion, typeof message === "function" ? message(maxVersion) : message));
  };
  const versions = { supportedFeatures: [], finalizedFeatures: [] };
  const connect = async () => ({ request, versions, serves: () => true, place: { host: "broker" } });
  const options: Partial<KafkaClientOptions> = { clock: new ManualClock(), random: new SeededRandom(1), retries: 0, retryBackoffMs: 1 };
  return Object.assign(new KafkaClient(options as KafkaClientOptions), { any: connect, controller: connect });
}
