/** Makes the clients with which a broker reaches the source of a link. */

import type { ConnectionOptions } from "../../client/client-connection.ts";
import { KafkaClient } from "../../client/kafka-client.ts";
import { parseBootstrap } from "../../client/settings/client-settings.ts";
import type { SourceAddress, Sources } from "../link-ports.ts";

export interface LinkSourcesOptions extends Pick<ConnectionOptions, "transport" | "clock" | "random"> {
  readonly version: string;
}

const CONNECT_TIMEOUT_MS = 5_000;
const REQUEST_TIMEOUT_MS = 15_000;

export class LinkSources implements Sources {
  readonly #options: LinkSourcesOptions;

  constructor(options: LinkSourcesOptions) {
    this.#options = options;
  }

  open({ name, from }: SourceAddress): KafkaClient {
    const { transport, clock, random, version: softwareVersion } = this.#options;
    return new KafkaClient({
      ...{ transport, clock, random, softwareVersion },
      bootstrap: parseBootstrap(from ?? "", "--from"),
      clientId: `weir-link-${name}`,
      connectTimeoutMs: CONNECT_TIMEOUT_MS,
      requestTimeoutMs: REQUEST_TIMEOUT_MS,
      retries: 0,
      retryBackoffMs: 100,
    });
  }
}
