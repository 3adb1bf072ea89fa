/**
 * The schema registry as the rest of a broker sees it. Its code is loaded for the first request, so an unused registry costs nothing.
 *
 * Neighbours: `cluster/forwarding.ts` takes a request to the owner of `_schemas`, and `cluster/owner.ts` answers it there.
 */

import { tryReadTenantName } from "../config/topics/tenant-names.ts";
import { SCHEMAS_TOPIC } from "../config/topics/topic-names.ts";
import { findTenantOfMember } from "../metadata/maps/tenants.ts";
import { toTenantSchemasTopic } from "../metadata/registry-notes.ts";
import { findCopy } from "../metadata/topics/copied-topics.ts";
import { answerError, type RegistryAnswer, RegistryErrorCodes, type RegistryRequest } from "../protocol/registry-request.ts";
import type { Counter } from "../telemetry/telemetry.ts";
import type { Forwarding } from "./cluster/forwarding.ts";
import type { Owner } from "./cluster/owner.ts";
import { type Caller, REGISTRY_CALL } from "./cluster/registry-call.ts";
import type { RegistryOptions } from "./registry-options.ts";

export interface RegistryPort {
  /**
   * Handles one request of the registry's REST API. It responds within 20 s, unless it waits for a cluster link to copy a schema. It
   * rejects only for a bug. A status from 500 on, and 429, mean that a retry may succeed.
   */
  ask(request: RegistryRequest, caller: Caller): Promise<RegistryAnswer>;
}

const DISABLED = "the schema registry is off, because this broker has schema.registry.enable=false";
const COPY_BEHIND = `This schema is not known yet, and the link that copies ${SCHEMAS_TOPIC} is behind its source. Try again.`;
const BY_ID = /\/(?:schemas\/(?:ids|guids)|validation)\//;
/**
 * A look-up of an unknown schema id is retried 12 times, a second apart, while a cluster link copies the tenant's schemas from another
 * cluster. The link imports new schemas only every 5 s, so a copied record can arrive before its schema.
 */
const IMPORT_WAIT = { checks: 12, pauseMs: 1_000 } as const;

export class Registry implements RegistryPort {
  /**
   * For a `_schemas` topic that a cluster link copies: waits until the local copy has every record that the source cluster had at the time
   * of the call. Resolves with whether the copy caught up. The code for cluster links sets this field.
   */
  catchUpCopy: ((topicId: string) => Promise<boolean>) | undefined;
  readonly #options: RegistryOptions;
  /** The request counters, by the first digit of the status. */
  readonly #requests: ReadonlyMap<number, Counter>;
  #parts: { readonly owner: Owner; readonly forwarding: Forwarding } | undefined;
  #isClosed = false;

  constructor(options: RegistryOptions) {
    const { peers, metrics } = options;
    this.#options = options;
    // Handle forwarded requests even with schema.registry.enable=false. This broker may lead `_schemas`, and must then serve the other
    // brokers.
    peers.handle(REGISTRY_CALL, (_from, call) => this.#load().forwarding.serve(call));
    const help = "Schema registry requests that this broker has handled, by the class of their HTTP status.";
    const count = (digit: number): Counter => metrics.counter("weir_registry_requests_total", help, { status: `${digit}xx` });
    this.#requests = new Map([2, 4, 5].map((digit) => [digit, count(digit)]));
    metrics.observedGauge(
      "weir_registry_versions",
      `Versions of subjects that this broker holds in memory, because it leads \`${SCHEMAS_TOPIC}\`. Soft-deleted ones are included.`,
      () => this.#parts?.owner.versionCount ?? 0,
    );
  }

  async ask(request: RegistryRequest, caller: Caller): Promise<RegistryAnswer> {
    if (!this.#options.config.getBoolean("schema.registry.enable")) return answerError(RegistryErrorCodes.FORBIDDEN, DISABLED);
    let answer = await this.#load().forwarding.ask(request, caller);
    if (answer.status === 404 && request.method === "GET" && BY_ID.test(request.target))
      answer = (await this.#askAfterCopy(request, caller)) ?? (await this.#askAfterImport(request, caller)) ?? answer;
    this.#requests.get(Math.floor(answer.status / 100))?.add(1);
    return answer;
  }

  /** Stops serving the registry. Later requests go to another leader of `_schemas`, or fail. */
  close(): void {
    this.#isClosed = true;
    this.#parts?.owner.close();
    this.#parts?.forwarding.close();
  }

  /**
   * Retries a look-up of an unknown schema once a cluster link's copy of `_schemas` has caught up with the source cluster. The link may
   * have copied a record before its schema. Returns undefined if no link copies `_schemas`.
   */
  async #askAfterCopy(request: RegistryRequest, caller: Caller): Promise<RegistryAnswer | undefined> {
    const { metadata } = this.#options;
    const topicId = metadata.image.getTopic(SCHEMAS_TOPIC)?.topicId ?? "";
    const isCopied = (): boolean => (findCopy(metadata.image, topicId)?.state ?? "stopped") !== "stopped";
    if (this.catchUpCopy === undefined || !isCopied()) return undefined;
    if (!(await this.catchUpCopy(topicId)) && isCopied()) return answerError(RegistryErrorCodes.TIMEOUT, COPY_BEHIND);
    return this.#load().forwarding.ask(request, caller);
  }

  /**
   * Repeats a look-up of an unknown id for a few seconds, if a cluster link is importing the schemas of the request's tenant. Returns
   * undefined if the schema is still unknown.
   */
  async #askAfterImport(request: RegistryRequest, caller: Caller): Promise<RegistryAnswer | undefined> {
    const { clock, metadata } = this.#options;
    const member = caller === "broker" ? undefined : findTenantOfMember(metadata.image, caller.principal)?.name;
    const tenant = member ?? tryReadTenantName(/[?&](?:topic|subject)=([^&]*)/.exec(request.target)?.[1] ?? "");
    if (tenant === undefined) return undefined;
    const topicId = metadata.image.getTopic(toTenantSchemasTopic(tenant))?.topicId ?? "";
    for (let check = 0; check < IMPORT_WAIT.checks && !this.#isClosed && findCopy(metadata.image, topicId) !== undefined; check++) {
      await clock.sleep(IMPORT_WAIT.pauseMs);
      const answer = await this.#load().forwarding.ask(request, caller);
      if (answer.status !== 404) return answer;
    }
    return undefined;
  }

  #load(): { readonly owner: Owner; readonly forwarding: Forwarding } {
    if (this.#parts !== undefined) return this.#parts;
    const { Owner }: typeof import("./cluster/owner.ts") = require("./cluster/owner.ts");
    const { Forwarding }: typeof import("./cluster/forwarding.ts") = require("./cluster/forwarding.ts");
    const owner = new Owner(this.#options);
    this.#parts = { owner, forwarding: new Forwarding(this.#options, owner) };
    if (this.#isClosed) this.close();
    return this.#parts;
  }
}
