/**
 * Shares the reads of Azure's metadata service among the brokers of one machine, because the service allows a machine only five requests a
 * second. With `brokers=N`, the supervisor answers its brokers on loopback, and asks the service at most twice a second. It forwards only
 * the two paths of `azure-notices.ts`, so it exposes no credentials.
 */
import type { Clock } from "../base/clock.ts";
import { Trouble } from "../base/trouble.ts";
import type { Logger } from "../telemetry/telemetry.ts";
import { AZURE_HEADERS, EVENTS_PATH, FIRST_TIMEOUT_MS, NAME_PATH } from "./azure-notices.ts";
import { type AskMetadata, METADATA_TIMEOUT_MS, type MetadataAnswer } from "./metadata-service.ts";

/** How long a response is cached after it has arrived. The machine's name is cached for ever, because it does not change. */
const FRESH_MS = 500;

interface Read {
  readonly answer: Promise<MetadataAnswer>;
  freshUntilMs: number;
}

export class SharedAzureReads {
  readonly #ask: AskMetadata;
  readonly #clock: Clock;
  readonly #logger: Logger;
  /** The latest read of each path. */
  readonly #reads = new Map<string, Read>();
  #hasEvents = false;
  #isFailing = false;

  constructor(ask: AskMetadata, clock: Clock, logger: Logger) {
    this.#ask = ask;
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Returns the cached or a new response for a path. The status is 502 if Azure's service has not responded. */
  async get(path: string): Promise<MetadataAnswer> {
    if (path !== NAME_PATH && path !== EVENTS_PATH) return { path, status: 404, text: "" };
    const known = this.#reads.get(path);
    if (known !== undefined && this.#clock.monotonicMs() < known.freshUntilMs) return known.answer;
    const read: Read = { answer: this.#read(path), freshUntilMs: Number.POSITIVE_INFINITY };
    this.#reads.set(path, read);
    const answer = await read.answer;
    if (path !== NAME_PATH || answer.status !== 200) read.freshUntilMs = this.#clock.monotonicMs() + FRESH_MS;
    return answer;
  }

  async #read(path: string): Promise<MetadataAnswer> {
    try {
      const timeoutMs = path === EVENTS_PATH && !this.#hasEvents ? FIRST_TIMEOUT_MS : METADATA_TIMEOUT_MS;
      const answer = await this.#ask({ path, headers: AZURE_HEADERS, timeoutMs });
      this.#hasEvents ||= path === EVENTS_PATH && answer.status === 200;
      this.#isFailing = false;
      return answer;
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      const { code, message, remedy } = error;
      if (!this.#isFailing)
        this.#logger.warn("cloud.unreadable", `the cloud's interruption notices cannot be read: ${message}`, {
          cloud: "azure",
          code,
          remedy,
        });
      this.#isFailing = true;
      return { path, status: 502, text: "" };
    }
  }
}
