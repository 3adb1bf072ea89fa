/**
 * Handles the TLS handshake of a connection that Bun has accepted, and explains why a handshake fails.
 *
 * Measurements show that Bun's TLS sockets behave like this:
 * - The `open` callback runs when the connection is accepted. The `handshake` callback runs when it is secured.
 * - A handshake has no timeout.
 * - With an invalid client certificate, the handshake is reported as successful, but with an error attached.
 * - Data from a rejected client still arrives after `end()`, but not after `terminate()`.
 * - A paused socket does not complete its handshake.
 */

import { SocketConnection } from "../base/socket-connection.ts";
import type { HandshakeFailure } from "../base/transport.ts";
import { codeOf, messageOf } from "../base/trouble.ts";
import { HTTP_WITHOUT_TLS } from "./foreign-protocol.ts";

/** The timeout of an outgoing handshake. Most clients have a similar one. */
export const HANDSHAKE_MS = 10_000;

/**
 * An accepted TLS connection. The server may pause it before the handshake is complete. The socket itself is then paused only after the
 * handshake, which would otherwise stall.
 */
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

const UNTRUSTED: HandshakeFailure = { reason: "no trusted authority has signed the client's certificate", fault: "untrusted-certificate" };

const CERTIFICATE_FAILURES: Readonly<Record<string, HandshakeFailure>> = {
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: UNTRUSTED,
  UNABLE_TO_GET_ISSUER_CERT: UNTRUSTED,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: UNTRUSTED,
  SELF_SIGNED_CERT_IN_CHAIN: UNTRUSTED,
  DEPTH_ZERO_SELF_SIGNED_CERT: UNTRUSTED,
  // This error means that the certificate's issuer has the name of a trusted authority, but another key. That happens if the authority was
  // replaced by one of the same name.
  CERT_SIGNATURE_FAILURE: UNTRUSTED,
  CERT_HAS_EXPIRED: { reason: "the client's certificate has expired", fault: "expired-certificate" },
  CERT_NOT_YET_VALID: { reason: "the client's certificate is not valid yet" },
  CERT_REVOKED: { reason: "the client's certificate is revoked" },
};

const PROTOCOL_FAILURES: readonly (readonly [pattern: RegExp, failure: HandshakeFailure])[] = [
  [/WRONG_VERSION_NUMBER/, { reason: "the client does not speak TLS, and this listener does", fault: "speaks-plaintext" }],
  [/HTTP_REQUEST/, HTTP_WITHOUT_TLS],
  [/PEER_DID_NOT_RETURN_A_CERTIFICATE/, { reason: "the client has no certificate, and ssl.client.auth=required", fault: "no-certificate" }],
  [/UNSUPPORTED_PROTOCOL/, { reason: "the client's TLS version is not in ssl.enabled.protocols" }],
  [/NO_SHARED_CIPHER|WRONG_CURVE/, { reason: "the client has none of the listener's cipher suites" }],
  [
    /ALERT_(UNKNOWN_CA|CERTIFICATE_UNKNOWN|BAD_CERTIFICATE)/,
    { reason: "the client does not accept this broker's certificate", fault: "distrusts-broker" },
  ],
  // In TLS 1.3, some clients that reject the broker's certificate send their final alert unencrypted. The TLS library reports that as a bad
  // packet length.
  [
    /BAD_PACKET_LENGTH/,
    {
      reason: "the client has ended the handshake, probably because it does not accept this broker's certificate",
      fault: "distrusts-broker",
    },
  ],
  [/ALERT_CERTIFICATE_EXPIRED/, { reason: "for the client, this broker's certificate has expired" }],
];

export function describeFailure(error: unknown): HandshakeFailure {
  const code = codeOf(error) ?? "";
  const text = messageOf(error);
  const known = CERTIFICATE_FAILURES[code] ?? PROTOCOL_FAILURES.find(([pattern]) => pattern.test(text))?.[1];
  return known ?? { reason: `the TLS handshake failed: ${code === "" || text.includes(code) ? text : `${code}: ${text}`}` };
}
