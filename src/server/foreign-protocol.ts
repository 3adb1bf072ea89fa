/**
 * Recognizes what a load balancer or a mistaken client sends instead of a Kafka request, by the first four bytes. In Kafka's protocol these
 * bytes are the request's size, so they are passed as a signed big-endian number. Weir only names these protocols, and serves none of them.
 */
import type { ConnectionFailure } from "../api/applications/connection-reasons.ts";
import type { HandshakeFailure } from "../base/transport.ts";

const toSize = (start: string): number => Buffer.from(start, "latin1").readInt32BE();

const nameProxyHeader = (version: number): HandshakeFailure => ({
  reason: `the connection begins with a header of the PROXY protocol (version ${version}), which Weir does not support`,
  fault: "speaks-proxy",
});

/** Version 1 begins with "PROXY ", and version 2 with "\r\n\r\n\0\r\nQUIT\n" (HAProxy's proxy-protocol.txt, sections 2.1 and 2.2). */
const PROXY_HEADERS: ReadonlyMap<number, HandshakeFailure> = new Map([
  [toSize("PROX"), nameProxyHeader(1)],
  [toSize("\r\n\r\n"), nameProxyHeader(2)],
]);
/** "PRI " begins the preface of HTTP/2, which health checks by gRPC send. */
const HTTP_METHODS: ReadonlySet<number> = new Set(
  ["GET ", "HEAD", "POST", "PUT ", "OPTI", "DELE", "PATC", "TRAC", "CONN", "PRI "].map(toSize),
);
/** A handshake record begins with 0x16, and then has a version from 3.0 (SSL 3) to 3.4 (TLS 1.3). */
const [LOWEST_TLS_START, HIGHEST_TLS_START] = [0x1603_0000, 0x1603_04ff];

const SPEAKS_TLS: ConnectionFailure = { reason: "the client speaks TLS, and this listener does not", fault: "speaks-tls" };
const SPEAKS_HTTP: ConnectionFailure = { reason: "the client speaks HTTP, and this is a listener for Kafka clients", fault: "speaks-http" };

export const HTTP_WITHOUT_TLS: HandshakeFailure = {
  reason: "the client speaks HTTP without TLS, and this is a TLS listener for Kafka clients",
  fault: "speaks-http",
};

/** Returns the failure for a connection to a TLS listener that begins with the PROXY protocol or HTTP. */
export function findForeignHandshake(start: number): HandshakeFailure | undefined {
  return HTTP_METHODS.has(start) ? HTTP_WITHOUT_TLS : PROXY_HEADERS.get(start);
}

/** Returns the failure for a connection that begins with the PROXY protocol, TLS or HTTP. */
export function findForeignProtocol(start: number): ConnectionFailure | undefined {
  if (start >= LOWEST_TLS_START && start <= HIGHEST_TLS_START) return SPEAKS_TLS;
  return HTTP_METHODS.has(start) ? SPEAKS_HTTP : PROXY_HEADERS.get(start);
}

/** Explains a request size that is not accepted. Before a SASL login, `maxBytes` comes from another setting than after it. */
export function describeFrameSize(sizeBytes: number, maxBytes: number, isBeforeLogin = false): ConnectionFailure {
  const foreign = findForeignProtocol(sizeBytes);
  if (foreign !== undefined) return foreign;
  if (sizeBytes < 0)
    return { reason: `the client does not speak Kafka's protocol: a request has the size ${sizeBytes}`, fault: "speaks-other" };
  // As a size, text is at least 0x09090909, or 152 MB. So it could be a real request, and the reason names both possibilities.
  if (isText(sizeBytes)) {
    return { reason: `the client sends text instead of a Kafka request, or a request of ${sizeBytes} bytes`, fault: "speaks-other" };
  }
  if (isBeforeLogin) {
    const reason = `a request of ${sizeBytes} bytes is too large before the login (sasl.server.max.receive.size=${maxBytes})`;
    return { reason, fault: "login-too-large" };
  }
  return { reason: `a request of ${sizeBytes} bytes is too large (socket.request.max.bytes=${maxBytes})`, fault: "request-too-large" };
}

function isText(start: number): boolean {
  return /^[\t\n\r -~]{4}$/.test(String.fromCharCode(start >>> 24, (start >>> 16) & 0xff, (start >>> 8) & 0xff, start & 0xff));
}
