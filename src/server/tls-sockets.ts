/**
 * TLS on Bun's sockets: the handshake of an accepted connection, and the reasons why one fails.
 *
 * What was measured of these sockets: `open` runs when the connection is accepted, `handshake` when it is secured. A handshake has no time
 * limit of its own. An invalid certificate of a client is reported as an error of a handshake that went well. After `end()` the data of a
 * rejected client would still arrive, after `terminate()` it does not. A paused socket does not shake hands.
 */
import { SocketConnection } from "../base/socket-connection.ts";
import { codeOf, messageOf } from "../base/trouble.ts";

export const HANDSHAKE_MS = 10_000;

/** An accepted connection. Its owner may pause it at once, and the handshake goes on all the same. */
export class TlsConnection extends SocketConnection {
  peerSubject: string | undefined;
  isTerminated = false;
  #isSecured = false;
  #isPaused = false;

  secured(peerSubject: string | undefined): void {
    this.peerSubject = peerSubject;
    this.#isSecured = true;
    if (this.#isPaused) super.pause();
  }

  override pause(): void {
    this.#isPaused = true;
    if (this.#isSecured) super.pause();
  }

  override resume(): void {
    this.#isPaused = false;
    if (this.#isSecured) super.resume();
  }

  override terminate(): void {
    this.isTerminated = true;
    super.terminate();
  }
}

const CERTIFICATE_REASONS: Readonly<Record<string, string>> = {
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: "no trusted authority has signed the client's certificate",
  UNABLE_TO_GET_ISSUER_CERT: "no trusted authority has signed the client's certificate",
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: "no trusted authority has signed the client's certificate",
  SELF_SIGNED_CERT_IN_CHAIN: "no trusted authority has signed the client's certificate",
  DEPTH_ZERO_SELF_SIGNED_CERT: "no trusted authority has signed the client's certificate",
  // A certificate authority of the same name as a trusted one, such as its successor.
  CERT_SIGNATURE_FAILURE: "no trusted authority has signed the client's certificate",
  CERT_HAS_EXPIRED: "the client's certificate has expired",
  CERT_NOT_YET_VALID: "the client's certificate is not valid yet",
  CERT_REVOKED: "the client's certificate is revoked",
};

const PROTOCOL_REASONS: readonly (readonly [pattern: RegExp, reason: string])[] = [
  [/WRONG_VERSION_NUMBER/, "the client does not speak TLS, and this listener does"],
  [/HTTP_REQUEST/, "the client speaks HTTP without TLS, and this is a TLS listener for Kafka clients"],
  [/PEER_DID_NOT_RETURN_A_CERTIFICATE/, "the client has no certificate, and ssl.client.auth=required"],
  [/UNSUPPORTED_PROTOCOL/, "the client's TLS version is not in ssl.enabled.protocols"],
  [/NO_SHARED_CIPHER|WRONG_CURVE/, "the client has none of the listener's cipher suites"],
  [/ALERT_(UNKNOWN_CA|CERTIFICATE_UNKNOWN|BAD_CERTIFICATE)/, "the client does not accept this broker's certificate"],
  // In TLS 1.3 some clients send their last words unencrypted.
  [/BAD_PACKET_LENGTH/, "the client has ended the handshake, probably because it does not accept this broker's certificate"],
  [/ALERT_CERTIFICATE_EXPIRED/, "for the client, this broker's certificate has expired"],
];

export function describeFailure(error: unknown): string {
  const code = codeOf(error) ?? "";
  const text = messageOf(error);
  const known = CERTIFICATE_REASONS[code] ?? PROTOCOL_REASONS.find(([pattern]) => pattern.test(text))?.[1];
  return known ?? `the TLS handshake failed: ${code === "" || text.includes(code) ? text : `${code}: ${text}`}`;
}
