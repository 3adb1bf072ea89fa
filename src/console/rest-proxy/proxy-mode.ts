/**
 * The differences between the two values of the setting `rest.proxy.mode`: "confluent" and "weir-0.2". README.md has them as a table. If
 * the setting changes, a running request or stream keeps the mode in which it began.
 */
import type { Config } from "../../config/config.ts";
import { REST_PROXY_MODE, type RestProxyMode } from "../../config/rest-proxy-setting.ts";
import { type ExactJson, printExactJson } from "../../schema/exact-json.ts";
import type { Dialect } from "../../schema/schema.ts";
import { printKey, rewriteKey } from "./key-json.ts";
import { ProxyCodes, ProxyError } from "./proxy-errors.ts";

export interface ProxyMode {
  /** The JSON notation of records that a schema encodes. If it is undefined, Weir's own notation is used. */
  readonly dialect: Dialect | undefined;
  /** Serializes a record key that the request sends in the embedded format JSON, which has no schema. */
  printKey(key: ExactJson): string;
  /** Returns the bytes to store for a JSON key that has passed validation by a JSON Schema. */
  rewriteKey(json: Uint8Array): Uint8Array;
  /** Whether a Protobuf schema reuses the id of a registered version that differs only in the order of its nested messages. */
  readonly reusesProtobufIds: boolean;
  /** Whether a member of a tenant may leave the tenant's prefix out of topic names, and gets lists of topics without that prefix. */
  readonly hasShortNames: boolean;
  /** The code for a key or value that does not fit its schema. */
  readonly misfitCode: number;
  /** The code for a schema that is unknown or incompatible. */
  readonly rejectedSchemaCode: number;
  /** Returns the `error_code` that the REST Proxy's v2 API reports for one failed record. */
  toRecordCode(error: ProxyError): number;
  /** Whether this error becomes the HTTP status of a v3 request in which all records have failed. */
  setsStatus(error: ProxyError): boolean;
}

const isDenial = ({ status }: ProxyError): boolean => status === 401 || status === 403;

const MODES: Readonly<Record<RestProxyMode, ProxyMode>> = {
  confluent: {
    dialect: "rest-proxy",
    printKey,
    rewriteKey,
    reusesProtobufIds: true,
    hasShortNames: true,
    misfitCode: ProxyCodes.MALFORMED,
    // SCHEMA_LOOKUP_FAILED is not used, because HTTP clients retry its status 408, and this error is permanent.
    rejectedSchemaCode: ProxyCodes.SCHEMA_REJECTED,
    toRecordCode: (error) => (isDenial(error) ? error.errorCode : error.isRetriable ? ProxyCodes.RETRIABLE : ProxyCodes.NOT_RETRIABLE),
    // Confluent's REST Proxy responds with HTTP status 200 even if a record is invalid, and so does this mode. A missing permission or a
    // retriable failure does set the status, because many clients look only at the status.
    setsStatus: (error) => isDenial(error) || error.isRetriable || error.status === 408,
  },
  "weir-0.2": {
    dialect: undefined,
    printKey: printExactJson,
    rewriteKey: (json) => json,
    reusesProtobufIds: false,
    hasShortNames: false,
    misfitCode: ProxyCodes.CONVERSION_FAILED,
    rejectedSchemaCode: ProxyCodes.SCHEMA_LOOKUP_FAILED,
    toRecordCode: ({ isRetriable }) => (isRetriable ? 2 : 1),
    setsStatus: () => true,
  },
};

export function getProxyMode(config: Config): ProxyMode {
  // The value is trimmed, because a dynamic broker setting is stored with any surrounding white space that it was given.
  const name = config.get(REST_PROXY_MODE).trim();
  // The stored mode can be invalid, because a broker of an earlier release stores this setting without validating it.
  if (!Object.hasOwn(MODES, name)) throw new ProxyError(500, `${REST_PROXY_MODE} must be ${Object.keys(MODES).join(" or ")}`);
  return MODES[name as RestProxyMode];
}
