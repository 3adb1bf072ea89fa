/**
 * Forwards a schema registry request to the leader of `_schemas`, which may be this broker. It waits while the partition moves or fails
 * over.
 *
 * A request whose outcome is unknown is sent again, because repeating it has no further effect. That is not true of a DELETE of the latest
 * version, or of a request that always creates a new version. Those are sent again only if the first attempt certainly did nothing.
 */
import { longestPauseMs } from "../../base/backoff.ts";
import { LruCache } from "../../base/collections/lru-cache.ts";
import { Trouble } from "../../base/trouble.ts";
import { SCHEMAS_TOPIC } from "../../config/topics/topic-names.ts";
import { getRegistryNote } from "../../metadata/registry-notes.ts";
import { isAnswering } from "../../peer/peer-network.ts";
import {
  answerError,
  MAX_REGISTRY_ANSWER_BYTES,
  MAX_REGISTRY_REQUEST_BYTES,
  type RegistryAnswer,
  RegistryErrorCodes,
  type RegistryRequest,
} from "../../protocol/registry-request.ts";
import { NOT_NOW, notNow } from "../registry-error.ts";
import type { RegistryOptions } from "../registry-options.ts";
import { RegistryPermissions } from "../registry-permissions.ts";
import { TenantSubjects } from "../tenant-subjects.ts";
import type { Owner } from "./owner.ts";
import { type Caller, REGISTRY_CALL, type RegistryCall, type RegistryReply } from "./registry-call.ts";

/**
 * The timeout of a schema registry request. It is longer than a broker failover, and shorter than the 30 s after which Confluent's clients
 * give up.
 */
const ANSWER_WITHIN_MS = 20_000;
/**
 * While a forwarded request waits for its response, this broker checks at this interval whether `_schemas` has a new leader. The connection
 * would not show that the old leader's machine is lost, because it sends no TCP reset.
 */
const CHECK_INTERVAL_MS = 500;
const RETRIES = { firstPauseMs: 5, maxPauseMs: 200 } as const;
/**
 * The initial size limit for the response to a request that is forwarded to the leader of `_schemas`. If the response is larger, the
 * request is repeated with a limit that is 16 times as high.
 */
const FIRST_ROOM_BYTES = 64 * 1024;
const ROOM_GROWTH = 16;
/**
 * The total size of the responses that this broker's forwarded requests may have outstanding. Each request reserves its response size
 * limit. The total is limited because the leader closes a connection between brokers in which 32 MiB are queued, and transaction requests
 * use that connection too. GETs have their own total, because writes wait for each other at the leader and must not hold up reads.
 */
const QUEUE_BYTES = { GET: 48 * FIRST_ROOM_BYTES, other: 48 * FIRST_ROOM_BYTES, large: MAX_REGISTRY_ANSWER_BYTES } as const;
type Queue = keyof typeof QUEUE_BYTES;
/**
 * The maximum number of one tenant's concurrent requests that parse a schema or change the registry. The leader of `_schemas` does such
 * work one request at a time. Without the limit, one tenant could fill the queues there and at this broker.
 */
export const MAX_TENANT_CALLS = 4;
const PARSING_READ = /[?&](?:format|findTags|maps)=[^&]/;
/**
 * How long a cached schema is served without asking the leader of `_schemas` again. When Weir permanently deletes a schema, a note in the
 * metadata log clears the cache. But a third-party registry that writes `_schemas` leaves no such note, so the cache must also expire.
 */
const TRUSTED_MS = 60_000;
const MAX_TARGET_LENGTH = 16 * 1024;
const MAX_CACHED_BYTES = 16 * 1024 ** 2;
const ENTRY_BYTES = 300;

/**
 * A cached response to a schema look-up by id or GUID. It came from the leader of the `_schemas` topic. The cache keeps consumers working
 * during a leader change. "Not found" is never cached.
 */
interface LastingAnswer {
  readonly answer: RegistryAnswer;
  /** The subject that controls access to the cached response. Any caller who may read this subject may get the response. */
  readonly subject: string;
  /** When the response was cached, by the monotonic clock. */
  readonly keptAtMs: number;
}

export class Forwarding {
  readonly #options: RegistryOptions;
  readonly #owner: Owner;
  readonly #lasting = new LruCache<LastingAnswer>(MAX_CACHED_BYTES);
  readonly #takenBytes = { GET: 0, other: 0, large: 0 };
  /** For each tenant, the number of its requests in flight that may parse a schema or change the registry. */
  readonly #tenantCalls = new Map<string, number>();
  #lastingVersion = "";
  #isClosed = false;

  constructor(options: RegistryOptions, owner: Owner) {
    this.#options = options;
    this.#owner = owner;
  }

  async ask({ method, target, body, hasStoredNames }: RegistryRequest, who: Caller): Promise<RegistryAnswer> {
    if (body.length > MAX_REGISTRY_REQUEST_BYTES || target.length > MAX_TARGET_LENGTH) {
      const limits = `${MAX_REGISTRY_REQUEST_BYTES} bytes in its body and ${MAX_TARGET_LENGTH} in its URL`;
      return answerError(RegistryErrorCodes.TOO_LARGE, `A request may have at most ${limits}.`);
    }
    const { clock, authorizer, metadata } = this.#options;
    const caller = who === "broker" ? who : { principal: who.principal, host: who.host, groups: who.groups };
    const startedMs = clock.monotonicMs();
    const permissions = new RegistryPermissions(authorizer, metadata.image, caller);
    const { names } = permissions;
    const request = { method, target, body, caller, ...(names.member !== undefined && hasStoredNames && { hasStoredNames }) };
    const found = method === "GET" ? this.#getLasting().peek(this.#toKey(request)) : undefined;
    const known = found !== undefined && permissions.may("read", found.subject) ? found : undefined;
    if (known !== undefined && startedMs - known.keptAtMs < TRUSTED_MS) return known.answer;
    const failures: Trouble[] = [];
    // Reserve room for a response larger than the request, because the response to a registration repeats its schema.
    let roomBytes = Math.max(FIRST_ROOM_BYTES, Math.ceil(1.25 * body.length));
    let queue: Queue = method === "GET" ? "GET" : "other";
    const tenant = method !== "GET" || PARSING_READ.test(target) ? names.member : undefined;
    for (;;) {
      const withinMs = Math.ceil(startedMs + (known === undefined ? ANSWER_WITHIN_MS : CHECK_INTERVAL_MS) - clock.monotonicMs());
      try {
        const ask = () => this.#askOnce({ ...request, withinMs, roomBytes }, queue);
        const { status, body: answered } = await (tenant === undefined ? ask() : this.#forTenant(tenant, ask));
        if (status !== RegistryErrorCodes.TOO_LARGE || roomBytes === MAX_REGISTRY_ANSWER_BYTES) return { status, body: answered };
        roomBytes = Math.min(ROOM_GROWTH * roomBytes, MAX_REGISTRY_ANSWER_BYTES);
        queue = "large";
      } catch (error) {
        if (!(error instanceof Trouble)) throw error;
        if (known !== undefined) return known.answer;
        const pauseMs = longestPauseMs(RETRIES, failures.push(error));
        const isLate = clock.monotonicMs() + pauseMs >= startedMs + ANSWER_WITHIN_MS || this.#isClosed;
        const isRepeatable = error.code === NOT_NOW || (error.retryable && method !== "DELETE" && !asksForNextVersion(target, body));
        if (isLate || !isRepeatable) return answerFailure(method, failures);
        await clock.sleep(pauseMs);
      }
    }
  }

  /**
   * Handles a forwarded request at the leader of `_schemas`. It always ends by the request's deadline, because each broker may have only a
   * limited number of requests open here.
   */
  serve(call: RegistryCall): Promise<RegistryReply> {
    return this.#await(this.#owner.answer(call), call.withinMs);
  }

  close(): void {
    this.#isClosed = true;
  }

  #getLasting(): LruCache<LastingAnswer> {
    const { image } = this.#options.metadata;
    const version = `${image.getTopic(SCHEMAS_TOPIC)?.topicId} ${getRegistryNote(image, "purges")}`;
    if (version !== this.#lastingVersion) this.#lasting.clear();
    this.#lastingVersion = version;
    return this.#lasting;
  }

  /**
   * Returns the cache key for a schema look-up. The response to a URL depends on whose subjects the caller can see. So the key includes:
   * - the caller's own tenant;
   * - the owners that share topics with it;
   * - with `hasStoredNames`, the stored subject that the request means. A new share can change that.
   */
  #toKey({ target, caller, hasStoredNames = false }: Pick<RegistryCall, "target" | "caller" | "hasStoredNames">): string {
    const names = new TenantSubjects(this.#options.metadata.image, caller, hasStoredNames);
    const meant = hasStoredNames && names.read(new URLSearchParams(target.split("?")[1]).get("subject") ?? "");
    return JSON.stringify([names.home, names.owners, meant, target]);
  }

  /** Returns the leader of `_schemas`. It is undefined if the topic does not exist, and -1 if it has no leader. */
  #getOwner(): number | undefined {
    const { image } = this.#options.metadata;
    const topic = image.getTopic(SCHEMAS_TOPIC);
    return topic && (image.getPartition(topic.topicId, 0)?.ownerNodeId ?? -1);
  }

  async #askOnce(call: RegistryCall, queue: Queue): Promise<RegistryReply> {
    const { metadata, config, peers, clock } = this.#options;
    const owner = this.#getOwner();
    if (owner === undefined) return this.#await(this.#askWithoutTopic(call), call.withinMs);
    if (owner < 0) throw notNow(`${SCHEMAS_TOPIC} has no leader`);
    if (owner === config.nodeId) return queue === "large" ? this.#inQueue(queue, call, () => this.serve(call)) : this.serve(call);
    if (!isAnswering(peers.getState(owner))) throw notNow(`broker ${owner}, the leader of ${SCHEMAS_TOPIC}, does not respond`);
    const isReplaced = (): boolean => this.#getOwner() !== owner && !isAnswering(peers.getState(owner));
    const reply = await this.#inQueue(queue, call, () =>
      this.#await(peers.request(owner, REGISTRY_CALL, call, Math.max(1, call.withinMs)), call.withinMs, isReplaced),
    );
    if (reply.lasting?.purges === getRegistryNote(metadata.image, "purges")) {
      // Copy the body for the cache, because it may be a view of a larger buffer.
      const answer = { status: reply.status, body: reply.body.slice() };
      const [key, { subject }] = [this.#toKey(call), reply.lasting];
      const sizeBytes = ENTRY_BYTES + key.length + subject.length + answer.body.length;
      this.#getLasting().set(key, { answer, subject, keptAtMs: clock.monotonicMs() }, sizeBytes);
    } else if (call.method === "GET" && reply.status === 404) this.#lasting.delete(this.#toKey(call));
    return reply;
  }

  async #forTenant(tenant: string, ask: () => Promise<RegistryReply>): Promise<RegistryReply> {
    const count = this.#tenantCalls.get(tenant) ?? 0;
    if (count >= MAX_TENANT_CALLS) throw notNow(`too many requests of the tenant ${tenant} are waiting`);
    this.#tenantCalls.set(tenant, count + 1);
    try {
      return await ask();
    } finally {
      const left = this.#tenantCalls.get(tenant)! - 1;
      if (left === 0) this.#tenantCalls.delete(tenant);
      else this.#tenantCalls.set(tenant, left);
    }
  }

  async #inQueue(queue: Queue, { roomBytes }: RegistryCall, ask: () => Promise<RegistryReply>): Promise<RegistryReply> {
    if (this.#takenBytes[queue] + roomBytes > QUEUE_BYTES[queue]) throw notNow(`too many requests wait for the leader of ${SCHEMAS_TOPIC}`);
    this.#takenBytes[queue] += roomBytes;
    try {
      return await ask();
    } finally {
      this.#takenBytes[queue] -= roomBytes;
    }
  }

  async #askWithoutTopic(call: RegistryCall): Promise<RegistryReply> {
    // Read the metadata log first, because another broker may have created `_schemas` a moment ago.
    if ((await this.#options.metadata.readOn()) === false) throw notNow("the metadata log cannot be read");
    if (this.#getOwner() !== undefined) throw notNow(`${SCHEMAS_TOPIC} has just been created`);
    return this.#owner.answerWithoutTopic(call);
  }

  async #await(reply: Promise<RegistryReply>, withinMs: number, isReplaced = (): boolean => false): Promise<RegistryReply> {
    const { clock } = this.#options;
    const deadlineMs = clock.monotonicMs() + withinMs;
    const givenUp = Promise.withResolvers<never>();
    const check = (): void => {
      const leftMs = deadlineMs - clock.monotonicMs();
      if (leftMs > 0 && !isReplaced()) timer = clock.schedule(Math.min(leftMs, CHECK_INTERVAL_MS), check);
      else givenUp.reject(new Trouble({ code: "registry-timeout", message: `the leader of ${SCHEMAS_TOPIC} timed out`, retryable: true }));
    };
    let timer = clock.schedule(Math.min(Math.max(1, withinMs), CHECK_INTERVAL_MS), check);
    try {
      return await Promise.race([reply, givenUp.promise]);
    } finally {
      timer.cancel();
    }
  }
}

/**
 * Returns whether the request creates a new version each time that it is sent, so that it must not be retried. That holds for a
 * registration with the version -1, and for a change of tags that gives no `newVersion`.
 */
function asksForNextVersion(target: string, body: Uint8Array): boolean {
  if (!/\/versions(?:\/[^/?]+\/tags)?\/?(?:\?|$)/.test(target) || target.includes("/compatibility/subjects/") || body.length === 0)
    return false;
  try {
    const { version, newVersion } = JSON.parse(Buffer.from(body).toString()) ?? {};
    return /\/tags\/?(?:\?|$)/.test(target) ? !(newVersion > 0) : Number(version) === -1;
  } catch {
    return false;
  }
}

function answerFailure(method: string, failures: readonly Trouble[]): RegistryAnswer {
  // Report the last error that is not a timeout. The last attempt often just times out, while an earlier one shows the cause.
  const error = failures.findLast(({ code }) => !code.endsWith("-timeout")) ?? (failures[0] as Trouble);
  const outcome = method === "GET" || failures.every(({ code }) => code === NOT_NOW) ? "" : " A change may have taken effect.";
  return answerError(RegistryErrorCodes.TIMEOUT, `The schema registry is unavailable: ${error.message}.${outcome} Try again.`);
}
