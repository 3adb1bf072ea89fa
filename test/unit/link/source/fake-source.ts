/** Stand-ins for the brokers of a source, by host name, and the files of `link.dir`. Nothing here opens a socket. */
import type { ConnectionEvents, TransportConnection } from "../../../../src/base/transport.ts";
import type { Trouble } from "../../../../src/base/trouble.ts";
import { LinkSources } from "../../../../src/link/source/link-sources.ts";
import type { ApiDefinition } from "../../../../src/protocol/api-definition.ts";
import { ErrorCodes } from "../../../../src/protocol/error-codes.ts";
import { apiVersionsApi, newApiVersion, newApiVersionsResponse } from "../../../../src/protocol/messages/api-versions.ts";
import { describeAclsApi, newDescribeAclsResponse } from "../../../../src/protocol/messages/describe-acls.ts";
import { describeClientQuotasApi, newDescribeClientQuotasResponse } from "../../../../src/protocol/messages/describe-client-quotas.ts";
import { fetchApi } from "../../../../src/protocol/messages/fetch.ts";
import { readRequestHeader } from "../../../../src/protocol/messages/headers.ts";
import { metadataApi, newMetadataResponse } from "../../../../src/protocol/messages/metadata.ts";
import { newSaslAuthenticateResponse, saslAuthenticateApi } from "../../../../src/protocol/messages/sasl-authenticate.ts";
import { newSaslHandshakeResponse, saslHandshakeApi } from "../../../../src/protocol/messages/sasl-handshake.ts";
import { Reader } from "../../../../src/protocol/reader.ts";
import { Writer } from "../../../../src/protocol/writer.ts";
import type { Acl } from "../../../../src/security/acl.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

type AnyApi = ApiDefinition<unknown, unknown>;

const APIS = [apiVersionsApi, saslHandshakeApi, saslAuthenticateApi, metadataApi, fetchApi, describeAclsApi, describeClientQuotasApi];

export class FakeBroker {
  clusterId = "source";
  /** The host of broker 1. */
  advertised: string;
  fetchVersion = 12;
  isSilent = false;
  connectError: string | undefined;
  accepts: (login: string) => boolean = () => true;
  readonly logins: string[] = [];
  acls: readonly Acl[] = [];
  aclError: number = ErrorCodes.NONE;
  /** `producer_byte_rate` by user. Undefined: the API is not served. */
  quotas: Record<string, number> | undefined = {};
  /** Further APIs, each up to a version. */
  readonly #added = new Map<number, { readonly api: AnyApi; readonly maxVersion: number; readonly answer: (request: never) => unknown }>();

  constructor(host: string) {
    this.advertised = host;
  }

  serve<Request, Response>(api: ApiDefinition<Request, Response>, maxVersion: number, answer: (request: Request) => Response): void {
    this.#added.set(api.key, { api: api as AnyApi, maxVersion, answer });
  }

  getApi(key: number): AnyApi {
    return this.#added.get(key)?.api ?? (APIS.find((each) => each.key === key) as AnyApi);
  }

  answer(key: number, request: unknown): unknown {
    if (this.#added.has(key)) return this.#added.get(key)!.answer(request as never);
    if (key === saslHandshakeApi.key) return newSaslHandshakeResponse();
    if (key === saslAuthenticateApi.key) {
      const login = Buffer.from((request as { authBytes: Uint8Array }).authBytes).toString();
      this.logins.push(login);
      return newSaslAuthenticateResponse({ errorCode: this.accepts(login) ? 0 : ErrorCodes.SASL_AUTHENTICATION_FAILED });
    }
    if (key === metadataApi.key)
      return newMetadataResponse({ clusterId: this.clusterId, brokers: [{ nodeId: 1, host: this.advertised, port: 9092, rack: null }] });
    if (key === describeAclsApi.key) {
      const resources = this.acls.map((acl) => ({ ...acl, acls: [{ ...acl, permissionType: acl.permission }] }));
      return newDescribeAclsResponse({ errorCode: this.aclError, resources });
    }
    if (key === describeClientQuotasApi.key) {
      const entries = Object.entries(this.quotas ?? {}).map(([entityName, value]) => ({
        entity: [{ entityType: "user", entityName }],
        values: [{ key: "producer_byte_rate", value }],
      }));
      return newDescribeClientQuotasResponse({ entries });
    }
    const apiKeys = APIS.filter((api) => api !== describeClientQuotasApi || this.quotas !== undefined).map((api) =>
      newApiVersion({ apiKey: api.key, minVersion: api.minVersion, maxVersion: api === fetchApi ? this.fetchVersion : api.maxVersion }),
    );
    for (const [apiKey, { maxVersion }] of this.#added) apiKeys.push(newApiVersion({ apiKey, maxVersion }));
    return newApiVersionsResponse({ apiKeys });
  }
}

export class SourceRig {
  readonly clock: ManualClock;
  readonly files = new Map<string, string>();
  readonly sources: LinkSources;
  readonly #brokers = new Map<string, FakeBroker>();
  readonly #open: ConnectionEvents[] = [];

  constructor(clock = new ManualClock()) {
    this.clock = clock;
    const find = (path: string): string => {
      const text = this.files.get(path);
      if (text === undefined) throw Object.assign(new Error(path), { code: "ENOENT" });
      return text;
    };
    this.sources = new LinkSources({
      ...{ clock, random: new SeededRandom(1), version: "test", nodeId: 7, ownClusterId: "own", directory: "/links" },
      secrets: { environment: {}, files: { read: (path) => Buffer.from(find(path)), getRealPath: (path) => find(path) && path } },
      home: { confirm: async () => {} },
      askWeb: () => Promise.reject(new Error("there is no web")),
      transport: { connect: (host, _port, events) => this.#connect(host, events) },
    });
  }

  at(host: string): FakeBroker {
    if (!this.#brokers.has(host)) this.#brokers.set(host, new FakeBroker(host));
    return this.#brokers.get(host)!;
  }

  endConnections(): void {
    for (const events of this.#open.splice(0)) events.ended();
  }

  async #connect(host: string, events: ConnectionEvents): Promise<TransportConnection> {
    const broker = this.at(host);
    if (broker.connectError !== undefined) throw new Error(broker.connectError);
    this.#open.push(events);
    const write = (frame: Uint8Array): number => {
      const view = new DataView(frame.buffer, frame.byteOffset);
      const [key, version] = [view.getInt16(4), view.getInt16(6)];
      const api = broker.getApi(key);
      const reader = new Reader(frame.subarray(4));
      const { correlationId } = readRequestHeader(reader, api.requestHeaderVersion(version));
      const writer = new Writer();
      writer.writeInt32(0);
      writer.writeInt32(correlationId);
      if (api.responseHeaderVersion(version) > 0) writer.writeInt8(0);
      api.writeResponse(writer, broker.answer(key, api.readRequest(reader, version)), version);
      const bytes = Buffer.from(writer.toBytes());
      bytes.writeInt32BE(bytes.length - 4, 0);
      if (!broker.isSilent) void Promise.resolve().then(() => events.data(bytes));
      return frame.length;
    };
    return { remoteAddress: "", write, close: () => {}, terminate: () => {} } as unknown as TransportConnection;
  }
}

export async function troubleOf(work: () => unknown): Promise<Trouble> {
  try {
    await work();
  } catch (error) {
    return error as Trouble;
  }
  throw new Error("it has succeeded");
}
