/** A super user who calls one broker. A call throws unless it succeeds, and only a call that succeeds is counted for its entry. */
import { SystemClock } from "../../../src/base/system/system-clock.ts";
import { SystemRandom } from "../../../src/base/system/system-random.ts";
import { ClientConnection, type ConnectionOptions, type Place } from "../../../src/client/client-connection.ts";
import { passwordLogin } from "../../../src/client/client-mechanisms.ts";
import { KafkaClient } from "../../../src/client/kafka-client.ts";
import { askBroker } from "../../../src/client/own-calls.ts";
import { API_PATH } from "../../../src/console/api/api.ts";
import type { ApiDefinition } from "../../../src/protocol/api-definition.ts";
import { errorInfo } from "../../../src/protocol/error-codes.ts";
import { BunTransport } from "../../../src/server/bun-transport.ts";
import { type ApiDocument, listOperations, makeRequest, type Operation } from "../../support/api-operations.ts";
import { REQUESTS } from "../../support/every-request.ts";
import { basicLogin, passwordOf, ROOT } from "../../support/secured-broker.ts";
import { KAFKA_APIS, OWN_CALLS, toPattern } from "./entries.ts";
import { HOST, PATIENCE_MS, type Stage, type StagedBroker } from "./stage.ts";

// biome-ignore lint/suspicious/noExplicitAny: the responses of every API and route; a wrong field fails its scene.
export type Answer = any;
export type Fields = Readonly<Record<string, unknown>>;

export interface HttpOptions {
  /** An object is sent as JSON. For an operation of the API, the default comes from its schema. */
  readonly body?: unknown;
  readonly query?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** The status that is expected instead of a success. */
  readonly status?: number;
}

/** The results of calls that cannot succeed in a cluster of Weir, or not twice. They come from the handler, after all other checks. */
const USUAL_REFUSALS: Readonly<Record<string, string>> = {
  ElectLeaders: "ELECTION_NOT_NEEDED",
  AddRaftVoter: "UNSUPPORTED_VERSION",
  RemoveRaftVoter: "UNSUPPORTED_VERSION",
  UnregisterController: "INVALID_REQUEST",
  UnregisterBroker: "INVALID_REQUEST",
};

/** Of each list, only the first item counts. The others of `REQUESTS` are about what does not exist. */
function findError(response: unknown): string | undefined {
  if (typeof response !== "object" || response === null || response instanceof Uint8Array) return undefined;
  if (Array.isArray(response)) return findError(response[0]);
  for (const [name, value] of Object.entries(response)) {
    const error = /errorCode$/i.test(name) && value !== 0 ? errorInfo(value)?.name : findError(value);
    if (error !== undefined) return error;
  }
  return undefined;
}

const WORLD = {
  transport: new BunTransport((error) => {
    throw error;
  }),
  clock: new SystemClock(),
  random: new SystemRandom(),
  login: passwordLogin({ user: ROOT, password: passwordOf(ROOT), mechanism: "SCRAM-SHA-256" }),
  softwareVersion: "0",
  connectTimeoutMs: PATIENCE_MS,
  requestTimeoutMs: PATIENCE_MS,
};

export class Caller implements Disposable {
  readonly stage: Stage;
  readonly broker: StagedBroker;
  readonly client: KafkaClient;
  readonly origin: string;
  /** A topic of one partition that this broker leads. */
  readonly topic: string;
  topicId = "";
  /** The values of parameters and fields that a call does not name. */
  readonly defaults: Record<string, unknown> = {};
  readonly headers: Record<string, string> = { authorization: basicLogin(ROOT) };
  readonly #counts: Map<string, number>;
  #document!: ApiDocument;
  #operations: ReadonlyMap<string, Operation> = new Map();

  /** `counts` receives the number of calls of each entry. */
  constructor(stage: Stage, broker: StagedBroker, counts: Map<string, number>) {
    this.stage = stage;
    this.broker = broker;
    this.#counts = counts;
    this.topic = `orders${broker.nodeId}`;
    this.origin = `${broker.isHttps ? "https" : "http"}://${HOST}:${broker.httpPort}`;
    this.client = this.openClient("leaks");
  }

  async start(): Promise<void> {
    this.#document = await this.http(`GET ${API_PATH}/openapi.json`);
    const name = ({ method, path }: Operation): string => `${method} ${API_PATH}${toPattern(path)}`;
    this.#operations = new Map(listOperations(this.#document).map((operation) => [name(operation), operation]));
  }

  /** Returns a caller with connections of its own. */
  clone(): Caller {
    const clone = new Caller(this.stage, this.broker, this.#counts);
    clone.topicId = this.topicId;
    clone.#document = this.#document;
    clone.#operations = this.#operations;
    Object.assign(clone.defaults, this.defaults);
    return clone;
  }

  count(entry: string): void {
    this.#counts.set(entry, (this.#counts.get(entry) ?? 0) + 1);
  }

  openClient(clientId: string): KafkaClient {
    const bootstrap = [{ host: HOST, port: this.broker.kafkaPort }];
    const openConnection = (place: Place) => this.connect(place, { clientId });
    return new KafkaClient({ ...WORLD, clientId, bootstrap, retries: 100, retryBackoffMs: 20, openConnection });
  }

  /** Opens a connection that has logged in, and whose requests are counted. */
  async connect(place: Place = { host: HOST, port: this.broker.kafkaPort }, more: Partial<ConnectionOptions> = {}) {
    const connection = await ClientConnection.open(place, { ...WORLD, clientId: "leaks", ...more });
    for (const entry of ["SaslHandshake", "SaslAuthenticate"]) this.count(entry);
    const request = connection.request.bind(connection);
    connection.request = async (api, ...rest) => {
      const response = await request(api, ...rest);
      if (findError(response) === USUAL_REFUSALS[api.name]) this.count(api.name);
      return response;
    };
    return Object.assign(connection, { [Symbol.dispose]: () => connection.close() });
  }

  /** Sends the request of `REQUESTS` in its newest version, with `fields` changed. `to` is this broker unless it is given. */
  async kafka(name: string, fields: Fields = {}, to?: ClientConnection, maxVersion?: number): Promise<Answer> {
    const api = KAFKA_APIS.get(name)!.api as ApiDefinition<unknown, unknown>;
    const make = (version: number) => ({ ...(REQUESTS.get(api.key)!(version, this.topic, this.topicId) as object), ...fields });
    const connection = to ?? (await this.client.broker(this.broker.nodeId));
    const response = await connection.request(api, make, maxVersion === undefined ? {} : { max: maxVersion });
    const error = findError(response);
    if (error !== USUAL_REFUSALS[name]) throw new Error(`${name} has got ${error ?? "a success"}: ${Bun.inspect(response).slice(0, 1000)}`);
    return response;
  }

  async own(name: string, question: unknown = {}, to?: ClientConnection): Promise<Answer> {
    const answer: Answer = await askBroker(to ?? (await this.client.broker(this.broker.nodeId)), OWN_CALLS.get(name)!, question, name);
    if (answer === undefined || answer.kind === "refused") throw new Error(`${name} has got ${JSON.stringify(answer)}`);
    this.count(name);
    return answer;
  }

  /** Calls an operation of the HTTP API by its id. */
  api(operationId: string, fields: Fields = {}, options: HttpOptions = {}): Promise<Answer> {
    const [route] = this.#operations.entries().find(([, operation]) => operation.operationId === operationId)!;
    return this.http(route, fields, options);
  }

  /** Returns the response's JSON, or else its text. */
  async http(route: string, fields: Fields = {}, options: HttpOptions = {}): Promise<Answer> {
    const { text, headers } = await this.exchange(route, fields, options);
    return /^application\/(?:[\w.]+\+)?json/.test(headers.get("content-type") ?? "") && text !== "" ? JSON.parse(text) : text;
  }

  /** `route` is "METHOD /path/:parameter". */
  async exchange(route: string, fields: Fields = {}, options: HttpOptions = {}) {
    const { method, path, body, headers } = this.describe(route, fields, options);
    const response = await fetch(this.origin + path, { method, body, headers, tls: { ca: this.stage.authority.cert } });
    const text = await response.text();
    if (options.status === undefined ? !response.ok : response.status !== options.status)
      throw new Error(`${method} ${path} has got ${response.status}: ${text.slice(0, 500)}`);
    this.count(route);
    return { text, headers: response.headers };
  }

  describe(route: string, fields: Fields = {}, options: HttpOptions = {}) {
    const [method = "", pattern = ""] = route.split(" ");
    const operation = this.#operations.get(route);
    const known = { ...this.defaults, ...fields };
    const made = operation && makeRequest(this.#document, operation, known);
    const path = made ? API_PATH + made.path : pattern.replaceAll(/(?<=\/):(\w+)/g, (_, name) => `${known[name] ?? name}`);
    const content = options.body ?? made?.body;
    const body = content === undefined ? null : typeof content === "string" ? content : JSON.stringify(content);
    const headers = { ...this.headers, ...(body !== null && { "content-type": "application/json" }), ...options.headers };
    return { method, path: options.query ? `${path}${path.includes("?") ? "&" : "?"}${options.query}` : path, body, headers };
  }

  [Symbol.dispose](): void {
    this.client.close();
  }
}
