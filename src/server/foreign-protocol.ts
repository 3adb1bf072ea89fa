/** Recognizes a client that speaks TLS or HTTP to a plaintext Kafka listener, by its first four bytes. */
import type { ConnectionFailure } from "../api/applications/connection-reasons.ts";

const TLS_HANDSHAKE = 0x1603;
const HTTP_METHODS: ReadonlySet<string> = new Set(["GET ", "HEAD", "POST", "PUT ", "OPTI", "PRI "]);

export function describeFrameSize(sizeBytes: number, maxBytes: number): ConnectionFailure {
  if (sizeBytes >>> 16 === TLS_HANDSHAKE) return { reason: "the client speaks TLS, and this listener does not", fault: "speaks-tls" };
  const text = String.fromCharCode(sizeBytes >>> 24, (sizeBytes >>> 16) & 0xff, (sizeBytes >>> 8) & 0xff, sizeBytes & 0xff);
  if (HTTP_METHODS.has(text)) return { reason: "the client speaks HTTP, and this is a listener for Kafka clients", fault: "speaks-http" };
  return { reason: `a request of ${sizeBytes} bytes is too large (socket.request.max.bytes=${maxBytes})`, fault: "request-too-large" };
}
