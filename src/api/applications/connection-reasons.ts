/**
 * Builds the explanation and the advice for a client whose connection failed outside a request, for example at login, or that is throttled.
 */

import { renderBytes } from "../../base/text/render-bytes.ts";
import type { HandshakeFault } from "../../base/transport.ts";
import type { Throttling } from "../../security/quotas.ts";
import type { LoginFault } from "../../security/sasl/exchange.ts";
import type { Explanation } from "./explanation.ts";

export type ConnectionFault =
  | HandshakeFault
  | LoginFault
  | "speaks-tls"
  | "speaks-other"
  | "request-too-large"
  | "work-too-large"
  | "login-too-large"
  | "address-connections"
  | "connection-rate";

export interface ConnectionFailure {
  /** The reason, which is also logged. */
  readonly reason: string;
  readonly fault?: ConnectionFault | undefined;
  /** Advice that the SASL mechanism has supplied for this failure. If set, it is shown instead of the general advice for `fault`. */
  readonly remedy?: string | undefined;
}

const REMEDIES: Readonly<Record<ConnectionFault, string | undefined>> = {
  "wrong-password":
    "Correct the password in the client. If it is lost, `weir user set-password` replaces it for all applications of this user.",
  "unknown-user": "Correct the user name in the client, or create the user with `weir user create`.",
  "mechanism-disabled": "Set the client's `sasl.mechanism` to one of `sasl.enabled.mechanisms`.",
  "not-authenticated": "Set the client's `security.protocol` to SASL_SSL or SASL_PLAINTEXT, and give it credentials.",
  "speaks-plaintext":
    "Set the client's `security.protocol` to that of the listener, SSL or SASL_SSL. Or use the port of a listener without TLS. A load balancer must pass TLS through, without the PROXY protocol.",
  "speaks-tls":
    "Set the client's `security.protocol` to PLAINTEXT or SASL_PLAINTEXT, or use the port of a TLS listener. A load balancer must not use TLS for this port, also not in its health check.",
  "speaks-http": "Use the port of `http.listener` for HTTP. Let a load balancer check `/readyz` there, and forward this port as TCP.",
  "speaks-proxy": "Turn the PROXY protocol off in the load balancer, also for its health check.",
  "speaks-other": "Use this port only for Kafka clients. Let a load balancer check `/readyz` at the port of `http.listener`.",
  "distrusts-broker": "Give the client the certificate of the broker's authority, and a host name that the broker's certificate has.",
  "no-certificate": "Give the client a certificate and its key.",
  "untrusted-certificate": "Give the client another certificate, or add its authority to the listener's trust store.",
  "expired-certificate": "Renew the client's certificate.",
  "request-too-large": "Lower the producer's `max.request.size`, or raise `socket.request.max.bytes`.",
  "work-too-large":
    "Ask for fewer items in one request, or give the broker more memory. An operator can raise `memory.overcommit.factor`, at the risk that the broker runs out of memory.",
  "login-too-large": "Give the client SASL credentials. If its token or ticket is that large, raise `sasl.server.max.receive.size`.",
  "address-connections": "Share clients within the application, or raise `max.connections.per.ip`.",
  "tenant-connections": "Share clients within the application, or ask an operator for more connections.",
  "keys-unavailable": "Check that the broker reaches `sasl.oauthbearer.jwks.endpoint.url`. Clients retry by themselves.",
  "connection-rate": "Keep connections open, or raise the quota.",
  // This fault needs no separate advice, because its reason text already says what to do.
  "tenant-closed": undefined,
};

export const findRemedy = (fault: ConnectionFault | undefined): string | undefined => fault && REMEDIES[fault];

export function explainConnectionFailure({ reason, fault, remedy }: ConnectionFailure, listener: string): Explanation {
  return { reason: `${reason} (listener ${listener})`, remedy: remedy ?? findRemedy(fault) };
}

const QUOTAS: Readonly<Record<Throttling["quota"], { readonly name: string; show(rate: number): string }>> = {
  produce: { name: "producer_byte_rate", show: (rate) => `${renderBytes(rate)}/s` },
  fetch: { name: "consumer_byte_rate", show: (rate) => `${renderBytes(rate)}/s` },
  request: { name: "request_percentage", show: (rate) => `${rate} %` },
  mutation: { name: "controller_mutation_rate", show: (rate) => `${rate} partitions a second` },
};

/** Explains why a client is throttled. If `throttling` is undefined, the cause is broker overload and not a quota. */
export function explainThrottling(throttling: Throttling | undefined): Explanation {
  if (throttling === undefined) {
    return {
      reason: "the broker's network or WAL volume is full, so producers wait",
      remedy: "Run `weir cluster` to see what is full. Add brokers, or compress the records.",
    };
  }
  const { name, show } = QUOTAS[throttling.quota];
  const quota = `\`${name}\`, ${show(throttling.rate)} on this broker`;
  return throttling.isOfTenant
    ? { reason: `the client's tenant is above its limit ${quota}`, remedy: "Send less, or ask the operator to raise the tenant's limit." }
    : {
        reason: `the client is above its quota ${quota}`,
        remedy: "Send less, or raise the quota of its user or client id in the console or with `kafka-configs.sh`.",
      };
}
