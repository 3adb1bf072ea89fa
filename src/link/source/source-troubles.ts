/** Rewords the errors of the Kafka client for the status of a cluster link. The client words them for the command line. */
import { isUntrustedCertificate } from "../../base/tls-options.ts";
import { escapeControls, nonRetryable, Trouble } from "../../base/trouble.ts";
import { ClosedEarly, hasCause, hasTimedOut, TlsFailure } from "../../client/client-troubles.ts";

const LOGIN_CODES = ["sasl-authentication-failed", "unsupported-sasl-mechanism", "illegal-sasl-state", "no-token"];
const KERBEROS_CODES = ["kerberos-login-failed", "kerberos-unavailable"];
const CLOSED_HINT = / \(if its listener needs [^)]*\)/g;
/** The maximum length of the error text that goes into a link's status. It is limited because the source cluster supplies a part of it. */
const MAX_MESSAGE_LENGTH = 1_000;

/** What a link's connection errors mention: the broker that tried to reach the source cluster, and the link's settings file. */
export interface Reacher {
  readonly nodeId: number;
  /** The link's file as messages name it, such as "old.properties in link.dir". */
  readonly fileName: string;
}

export function tooOld(detail: string): Trouble {
  const message = `the source is older than Kafka 2.1: ${detail}`;
  return nonRetryable("source-too-old", message, "upgrade the source");
}

/**
 * Rewords a connection or login error of the Kafka client for a link's status. The new codes are "source-unreachable", "source-slow",
 * "source-tls-failed", "source-login-refused" and "source-too-old". Other Troubles stay as they are.
 */
export function rewordForLink(trouble: Trouble, { nodeId, fileName }: Reacher): Trouble {
  const detail = escapeControls(trouble.message.replace("no bootstrap server responds: ", "").replace(CLOSED_HINT, ""));
  const reword = (code: string, what: string, remedy: string): Trouble => {
    const message = `broker ${nodeId} ${what}: ${detail.slice(0, MAX_MESSAGE_LENGTH)}`;
    return new Trouble({ code, message, remedy, retryable: trouble.retryable, cause: trouble });
  };
  if (trouble.code === "broker-too-old") return reword("source-too-old", "cannot use the source", "use Kafka 2.1 or newer as the source");
  if (LOGIN_CODES.includes(trouble.code) || KERBEROS_CODES.includes(trouble.code)) {
    const remedy = trouble.code === "sasl-authentication-failed" ? "check the name and the password, or the token" : trouble.remedy;
    return reword("source-login-refused", "cannot authenticate to the source", `${remedy} (${fileName})`);
  }
  if (trouble.code !== "broker-unreachable") return trouble;
  if (hasCause(trouble, TlsFailure)) {
    const remedy = isUntrustedCertificate(detail)
      ? `set ssl.truststore.location in ${fileName} to the authority that has signed the source's certificate`
      : `check that the source's listener has TLS, that its certificate names its host, and the ssl.* settings of ${fileName}`;
    return reword("source-tls-failed", "has no TLS connection to the source", remedy);
  }
  if (hasTimedOut(trouble))
    return reword("source-slow", "gets no response from the source in time", "check the load of the source, and the network to it");
  const remedy = hasCause(trouble, ClosedEarly)
    ? `if the source needs TLS, a client certificate or SASL, put its address and those settings into ${fileName}`
    : "check that the source is running, and that every broker here reaches the addresses that it advertises";
  return reword("source-unreachable", "cannot reach the source", remedy);
}
