/**
 * ApiVersions (key 18), versions 0-5.
 *
 * It lists only the APIs, versions and Kafka 4.4 features that the broker serves. The exception is Produce, which is listed from version 0
 * (KAFKA-18659). An unsupported version of ApiVersions gets UNSUPPORTED_VERSION and the supported range, which the dispatcher encodes as v0
 * (KIP-511). Client software names are checked as in Kafka. A v5 client that expects another cluster or node gets REBOOTSTRAP_REQUIRED
 * (KIP-1242).
 *
 * There is one exception to that error. A broker that starts without a configured `node.id` often gets a new id, but the address of a
 * broker that has stopped. A client that expects the stopped broker is served, and learns from its next request where the partition or the
 * coordinator is now. Bootstrapping again would cost it all its connections.
 */
import { isRunning } from "../../metadata/broker-status.ts";
import { SUPPORTED_FEATURES } from "../../metadata/features.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type ApiVersionsRequest,
  type ApiVersionsResponse,
  apiVersionsApi,
  newApiVersionsResponse,
} from "../../protocol/messages/api-versions.ts";
import { STORED_NAMES } from "../../protocol/name-prefix.ts";
import { causeFieldOf, findEndpoint } from "../answers.ts";
import { isCutOff } from "../fencing/cut-off.ts";
import { type ApiHandler, BaseHandler, type RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "config" | "fencing" | "metadata">;

/** The client id with which other Weir processes check whether a certain broker is alive (`broker/start/peer-check.ts`). */
export const IDENTITY_CHECK_CLIENT_ID = "weir-start";

/**
 * A client may connect to this broker while it expects the node id of a broker that has stopped. The client is served, but its connection
 * is closed after this time. Otherwise it would keep using that connection for the old node id, even if a broker with that id comes back at
 * another address.
 */
const STAND_IN_MS = 5_000;
const PRODUCE_KEY = 0;
const SOFTWARE_PATTERN = /^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$/;

export class ApiVersionsHandler extends BaseHandler<Services, ApiVersionsRequest, ApiVersionsResponse> {
  readonly api = apiVersionsApi;
  readonly minVersion = 0;
  readonly maxVersion = 5;
  /** The handlers of all served APIs, including this one. */
  readonly #handlers: readonly ApiHandler[];
  /** The cached list of APIs and their versions, which all responses share. */
  #apiKeys: ApiVersionsResponse["apiKeys"] | undefined;

  constructor(services: Services, handlers: readonly ApiHandler[]) {
    super(services);
    this.#handlers = handlers;
  }

  handle(request: ApiVersionsRequest, context: RequestContext): ApiVersionsResponse {
    const { apiVersion, connection } = context;
    if (apiVersion < this.minVersion || apiVersion > this.maxVersion) {
      const own = { apiKey: this.api.key, minVersion: this.minVersion, maxVersion: this.maxVersion };
      return newApiVersionsResponse({ errorCode: ErrorCodes.UNSUPPORTED_VERSION, apiKeys: [own] });
    }
    if (apiVersion >= 3) {
      if (!SOFTWARE_PATTERN.test(request.clientSoftwareName) || !SOFTWARE_PATTERN.test(request.clientSoftwareVersion)) {
        return newApiVersionsResponse({ errorCode: ErrorCodes.INVALID_REQUEST });
      }
      connection.clientSoftwareName = request.clientSoftwareName;
      connection.clientSoftwareVersion = request.clientSoftwareVersion;
      if (STORED_NAMES.read(request) !== undefined) connection.usesStoredNames = true;
    }
    if (apiVersion >= 5) {
      // The cluster id and the node id must be set together or not at all.
      if ((request.clusterId === null) !== (request.nodeId === -1))
        return newApiVersionsResponse({ errorCode: ErrorCodes.INVALID_REQUEST });
      if (this.#isMeantForAnother(request)) {
        const isServed = context.clientId !== IDENTITY_CHECK_CLIENT_ID && this.#hasEnded(request, connection.listenerName);
        // The client expected another broker, so this broker closes the connection itself. After REBOOTSTRAP_REQUIRED, the Java client 4.4
        // does not close a connection to a coordinator, and would wait on it for ever.
        connection.endAfter(isServed ? STAND_IN_MS : 0);
        if (!isServed) return newApiVersionsResponse({ errorCode: ErrorCodes.REBOOTSTRAP_REQUIRED });
      }
    }
    const response = this.#list(apiVersion);
    return isCutOff(this.services.fencing) ? { ...response, ...causeFieldOf({ kind: "cut-off" }, this.api, context) } : response;
  }

  #isMeantForAnother(request: ApiVersionsRequest): boolean {
    const { metadata, config } = this.services;
    if (request.clusterId === null) return false;
    return request.clusterId !== metadata.image.clusterId || request.nodeId !== config.nodeId;
  }

  /**
   * Returns whether the broker that the client expects is known to have stopped. A killed broker stays registered until its failover. It
   * counts as stopped if this broker now has its address.
   */
  #hasEnded({ clusterId, nodeId }: ApiVersionsRequest, listenerName: string): boolean {
    const { metadata, config } = this.services;
    const { image } = metadata;
    if (clusterId !== image.clusterId) return false;
    const [expected, own] = [nodeId, config.nodeId].map((id) => image.brokers().find((broker) => broker.nodeId === id));
    if (expected === undefined) return nodeId > 0 && nodeId <= image.removedNodeId;
    const [former, present] = [expected, own].map((broker) => broker && findEndpoint(broker, listenerName));
    return !isRunning(expected) || (former !== undefined && former.host === present?.host && former.port === present.port);
  }

  #list(apiVersion: number): ApiVersionsResponse {
    const { image } = this.services.metadata;
    this.#apiKeys ??= this.#handlers
      .map((handler) => ({
        apiKey: handler.api.key,
        minVersion: handler.api.key === PRODUCE_KEY ? 0 : handler.minVersion,
        maxVersion: handler.maxVersion,
      }))
      .sort((a, b) => a.apiKey - b.apiKey);
    const response = newApiVersionsResponse({ apiKeys: this.#apiKeys, finalizedFeaturesEpoch: BigInt(image.slot) });
    for (const { name, min, max } of SUPPORTED_FEATURES) {
      // A feature whose minimum level is 0 is left out before v4, because v3 clients reject such a response (KAFKA-17011).
      if (min > 0 || apiVersion >= 4) response.supportedFeatures.push({ name, minVersion: min, maxVersion: max });
    }
    for (const [name, level] of image.getFinalizedFeatures()) {
      if (level === 0 || !SUPPORTED_FEATURES.some((feature) => feature.name === name)) continue;
      response.finalizedFeatures.push({ name, minVersionLevel: level, maxVersionLevel: level });
    }
    return response;
  }
}
