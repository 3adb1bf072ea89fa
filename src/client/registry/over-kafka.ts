/** The transport to Weir's schema registry over an authenticated Kafka connection to any broker. */
import { mistake } from "../../base/trouble.ts";
import { SCHEMAS_CALL } from "../../protocol/registry-request.ts";
import { formatPlace } from "../client-connection.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { askBroker } from "../own-calls.ts";
import type { AskRegistry } from "./registry-client.ts";

export function askOverKafka(client: KafkaClient): AskRegistry {
  const askOnce: AskRegistry = async (request) => {
    const connection = await client.any();
    const answer = await askBroker(connection, SCHEMAS_CALL, request, "the request to the schema registry failed");
    if (answer !== undefined) return answer;
    throw mistake(
      "no-registry",
      `the broker at ${formatPlace(connection.place)} has no schema registry`,
      "name a registry with --schema-registry URL",
    );
  };
  return async (request) => {
    if (request.method !== "DELETE") return client.retrying(() => askOnce(request));
    // Only the connection is retried for a DELETE, because deleting the latest version twice would delete two versions.
    await client.retrying(() => client.any());
    return askOnce(request);
  };
}
