/** Opens a subcommand's schema registry: the one at the configured URL, or else the brokers' built-in one. */
import { sendHttp } from "../../../base/system/system-web.ts";
import { askOverHttp, type HttpRegistry } from "../../../client/registry/over-http.ts";
import { askOverKafka } from "../../../client/registry/over-kafka.ts";
import { RecordCodec } from "../../../client/registry/record-codec.ts";
import { RegistryClient } from "../../../client/registry/registry-client.ts";
import { openCommandDecoder } from "../../command-decoder.ts";
import type { BrokerSession } from "../broker-session.ts";

export function openRegistry({ client, registry }: BrokerSession, at: HttpRegistry | undefined = registry): RegistryClient {
  if (at === undefined) return new RegistryClient(askOverKafka(client), "the brokers' registry");
  return new RegistryClient(askOverHttp(at, { ...client.options, send: sendHttp }), at.urls[0]);
}

export function openCodec(session: BrokerSession, registry = openRegistry(session)): RecordCodec {
  const decoder = openCommandDecoder();
  return new RecordCodec(registry, () => decoder, session.client.options.clock);
}
