/**
 * Sends each request of `every-request.ts` to broker 1 in each version, directly and through its relay, and pairs the responses.
 *
 * A request that only reads is the same on both ways. One that changes something cannot be sent twice. So each way has topics, groups and
 * transactions of its own, with the same history, and their names and ids are replaced before the comparison.
 */
import type { AnyApiDefinition } from "../../../../src/protocol/api-definition.ts";
import { initProducerIdApi, newInitProducerIdRequest } from "../../../../src/protocol/messages/init-producer-id.ts";
import { newSaslHandshakeRequest, saslHandshakeApi } from "../../../../src/protocol/messages/sasl-handshake.ts";
import { ASK_FOR_ALL, REQUESTS } from "../../../support/every-request.ts";
import type { KafkaConnection } from "../../../support/kafka-connection.ts";
import { aim } from "../../../unit/api/tenants/twin-brokers.ts";
import { ApiHarness } from "../../../unit/support/api-harness.ts";
import { MECHANISM, OTHER_OWNER, OWNER, type SecuredZones, WAYS, type Way } from "./secured-zones.ts";

export interface ResponsePair extends Record<Way, unknown> {
  readonly api: string;
  readonly title: string;
}

/** The things of one way. Their names begin with `prefix`. */
interface Side {
  readonly prefix: string;
  readonly producerId: bigint;
  /** The ids by the name without the prefix. */
  readonly topics: Readonly<Record<string, string>>;
}

export const HANDLERS = [...new ApiHarness().handlers.values()].sort((left, right) => left.api.key - right.api.key);

const READS = /Describe|^List|^(?:Fetch|Metadata|OffsetFetch|OffsetForLeaderEpoch|FindCoordinator|ApiVersions)$|Summary$/;
/** These come last, so that the reads find something. */
const REMOVES = /Delete|AlterConfigs$/;
/** The response to a member's second heartbeat depends on the time since its first one. */
const JOINS = /GroupHeartbeat$/;
/** The fields that differ between two direct responses too. Of these, only the presence is compared. */
const FRESH_FIELDS: Readonly<Record<string, readonly string[]>> = {
  Fetch: ["sessionId"],
  CreateTopics: ["topicId"],
  InitProducerId: ["producerId"],
  CreateDelegationToken: ["tokenId", "hmac", "issueTimestampMs", "expiryTimestampMs", "maxTimestampMs"],
  DescribeQuorum: ["lastFetchTimestamp", "lastCaughtUpTimestamp"],
  GetTelemetrySubscriptions: ["clientInstanceId", "subscriptionId"],
};
const READ_TRIES = 100;

/** Returns a copy in which `change` has replaced each value that is neither a list nor a structure. */
function mapFields(value: unknown, change: (value: unknown, field: string) => unknown, field = ""): unknown {
  if (Array.isArray(value)) return value.map((each) => mapFields(each, change, field));
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return change(value, field);
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, mapFields(each, change, name)]));
}

function blur(value: unknown): unknown {
  if (typeof value === "number" || typeof value === "bigint") return value === 0 || Number(value) === -1 ? value : "a number";
  return typeof value === "string" || value instanceof Uint8Array ? value.length > 0 : value;
}

function forgetSide(response: unknown, { prefix, producerId, topics }: Side): unknown {
  return mapFields(response, (value, field) => {
    if (field === "producerId" && value === producerId) return "the side's";
    if (typeof value !== "string") return value;
    return Object.entries(topics).reduce((text, [name, id]) => text.replaceAll(id, name), value.replaceAll(prefix, ""));
  });
}

export class ResponsePairs implements Disposable {
  readonly #cluster: SecuredZones;
  readonly #user: string;
  readonly #connections = new Map<Way, KafkaConnection>();

  constructor(cluster: SecuredZones, user: string) {
    this.#cluster = cluster;
    this.#user = user;
  }

  [Symbol.dispose](): void {
    for (const connection of this.#connections.values()) connection.close();
  }

  /** `tenantPrefix` is what the broker adds to the names of this user. */
  async collect(tenantPrefix = ""): Promise<ResponsePair[]> {
    const sides = { direct: await this.#furnish("direct", tenantPrefix), relayed: await this.#furnish("relayed", tenantPrefix) };
    const rank = ({ api }: (typeof HANDLERS)[number]): number => (REMOVES.test(api.name) ? 2 : Number(READS.test(api.name)));
    const pairs: ResponsePair[] = [];
    for (const { api, minVersion, maxVersion } of HANDLERS.toSorted((left, right) => rank(left) - rank(right))) {
      for (let version = minVersion; version <= maxVersion; version++) {
        const add = (about: string, responses: Record<Way, unknown>) =>
          pairs.push({ api: api.name, title: `${api.name} v${version}, ${about}`, ...responses });
        // Before a broker rejects a topic, it waits for the latest metadata. That takes too long for all versions.
        for (const topic of version === maxVersion ? Object.keys(sides.direct.topics) : ["led"]) {
          const make = ({ prefix, producerId, topics }: Side): unknown => {
            const group = JOINS.test(api.name) && (version > minVersion || topic !== "led") ? `${prefix}${topic}${version}` : prefix;
            return aim(REQUESTS.get(api.key)!(version, prefix + topic, topics[topic]!), { prefix: group, producerId });
          };
          const change = async (way: Way) => forgetSide(await this.#send(way, api, version, make(sides[way])), sides[way]);
          if (READS.test(api.name)) add(topic, await this.#read(api, version, make(sides.relayed)));
          else add(topic, await Promise.all(WAYS.map(change)).then(([direct, relayed]) => ({ direct, relayed })));
        }
        const all = ASK_FOR_ALL[api.key]?.(version);
        if (all !== undefined && READS.test(api.name)) add("all", await this.#read(api, version, all));
      }
    }
    return pairs;
  }

  async #furnish(way: Way, tenantPrefix: string): Promise<Side> {
    const prefix = `${this.#user.replace(".", "-")}-${WAYS.indexOf(way)}-`;
    const create = (name: string, owner: number) => this.#cluster.createTopic(tenantPrefix + prefix + name, [owner, owner, owner]);
    const unknown = Bun.MD5.hash(prefix, "base64url");
    // For "elsewhere", broker 1 names the address of another leader (KIP-951).
    const topics = { led: await create("led", OWNER), elsewhere: await create("elsewhere", OTHER_OWNER), unknown };
    using admin = await this.#cluster.connect(way);
    const request = newInitProducerIdRequest({ transactionalId: `${tenantPrefix}${prefix}x`, transactionTimeoutMs: 600_000 });
    return { prefix, topics, producerId: (await admin.request(initProducerIdApi, 4, request)).producerId };
  }

  /** The cluster changes by itself too. So the relayed response counts if the direct ones before and after it are equal. */
  async #read(api: AnyApiDefinition, version: number, request: unknown): Promise<Record<Way, unknown>> {
    let before = await this.#send("direct", api, version, request);
    for (let tries = 1; ; tries++) {
      const relayed = await this.#send("relayed", api, version, request);
      if (Bun.deepEquals(before, relayed)) return { direct: before, relayed };
      const direct = await this.#send("direct", api, version, request);
      if (Bun.deepEquals(before, direct) || tries === READ_TRIES) return { direct, relayed };
      before = direct;
    }
  }

  /** Returns the response, or "closed". Each port that is right for this way is replaced by its node id. */
  async #send(way: Way, api: AnyApiDefinition, version: number, request: unknown): Promise<unknown> {
    using loggingIn = api.name.startsWith("Sasl") ? await this.#cluster.connect(way, { user: null }) : undefined;
    if (api.name === "SaslAuthenticate") await loggingIn!.request(saslHandshakeApi, 1, newSaslHandshakeRequest({ mechanism: MECHANISM }));
    if (!this.#connections.get(way)?.isOpen) this.#connections.set(way, await this.#cluster.connect(way, { user: this.#user }));
    const connection = loggingIn ?? this.#connections.get(way)!;
    const response = await connection.request(api, version, request).catch((error: Error) => {
      if (error.message !== "closed") throw error;
      return "closed";
    });
    const ports = this.#cluster.ports.scram[way];
    return mapFields(response, (value, field) => {
      if (field === "port" && ports.includes(value as number)) return `the port of broker ${ports.indexOf(value as number) + 1}`;
      return FRESH_FIELDS[api.name]?.includes(field) ? blur(value) : value;
    });
  }
}
