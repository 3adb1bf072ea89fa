/**
 * GSSAPI (RFC 4752): the client shows a Kerberos ticket.
 *
 *   client   its ticket and an authenticator
 *   server   its own proof, if the client asks for mutual authentication. The client then answers with nothing
 *   server   signed: the security layers that it offers (1 byte), and its largest message (3 bytes)
 *   client   signed: the layer that it chooses, its largest message, and perhaps an authorization id
 *
 * No security layer is offered: TLS protects the connection. As in Kafka, the authorization id gives no permissions and is not compared,
 * because clients put different things there. Also as in Kafka, the session does not end when the ticket expires.
 */
import type { Gssapi, GssContext, GssStep, ServiceKey } from "../../base/gssapi.ts";
import { tryDecodeUtf8 } from "../../base/text/text-file.ts";
import { escapeControls, keepTrouble, mayBeLate, mistake, type Trouble } from "../../base/trouble.ts";
import { type KerberosConfig, NAME_RULES } from "../../config/security/kerberos-settings.ts";
import { type KerberosNames, parseKerberosRules } from "../kerberos-names.ts";
import { NO_MESSAGE, type SaslExchange, type SaslStep } from "./exchange.ts";
import { explainRefusal, KEYTAB_REASONS, type KerberosCause, NO_KEY_VERSION, NO_KEYTAB_REASON, WRONG_KEY } from "./kerberos-causes.ts";
import { tryClearKeyVersion } from "./key-version.ts";

export const NO_SECURITY_LAYER = 1;
/** The maximum size of a client's token. Windows tickets, which list a user's groups, are the largest, with up to 65,535 bytes. */
const MAX_TOKEN_BYTES = 128 * 1024;
const MAX_DETAIL_LENGTH = 300;
/** The start of the anonymous principal (RFC 8062). Anybody can get such a ticket where the KDC allows it. */
const ANONYMOUS = "WELLKNOWN/ANONYMOUS@";

/** The Kerberos key and name rules that all GSSAPI authentications on one listener share. */
export interface KerberosService {
  readonly gssapi: Pick<Gssapi, "accept">;
  readonly key: ServiceKey;
  /** The default Kerberos realm. The name rule DEFAULT accepts only principals of this realm. */
  readonly realm: string;
  readonly toName: KerberosNames;
}

/**
 * Prepares Kerberos for a listener, and checks that the library, the name rules and the keytab work. Rejects with a Trouble that names the
 * cause.
 */
export async function openKerberosService(gssapi: Gssapi, listener: string, config: KerberosConfig): Promise<KerberosService> {
  const { principal, keytab, nameRules } = config;
  // Without krb5.conf the realm of the broker's principal is used. A broker needs nothing else from that file, because it never contacts
  // the KDC.
  const realm = (await gssapi.findDefaultRealm()) || (principal.split("@")[1] ?? "");
  const toName = parseKerberosRules(nameRules, realm);
  const refuse = (problem: string, remedy: string): Trouble =>
    mistake(
      "kerberos-bad-keytab",
      `listener ${listener} cannot be ${principal} with ${keytab ?? "the default keytab"}: ${problem}`,
      remedy,
    );
  if (realm === "") throw refuse("the principal has no realm", "write it as SERVICE/HOST@REALM, or set default_realm in krb5.conf");
  try {
    (await gssapi.accept(config)).close();
  } catch (error) {
    const trouble = keepTrouble(error);
    if (trouble.code !== "kerberos-failed") throw trouble;
    const { reason, remedy } = explainRefusal(trouble);
    if (!KEYTAB_REASONS.has(reason)) throw refuse(trouble.message, "check keyTab and principal");
    const refusal = refuse(`${reason} (${trouble.message})`, remedy);
    throw reason === NO_KEYTAB_REASON ? mayBeLate(refusal) : refusal;
  }
  return { gssapi, key: config, realm, toName };
}

export class GssapiExchange implements SaslExchange {
  readonly mechanism = "GSSAPI";
  readonly #service: KerberosService;
  #context: GssContext | undefined;
  #awaited: "ticket" | "nothing" | "choice" = "ticket";
  #principal = "";
  #isClosed = false;

  constructor(service: KerberosService) {
    this.#service = service;
  }

  async step(clientMessage: Uint8Array): Promise<SaslStep> {
    let step: SaslStep;
    try {
      step = clientMessage.length > MAX_TOKEN_BYTES ? malformed("it is too large") : await this.#advance(clientMessage);
    } catch (error) {
      const trouble = keepTrouble(error);
      step = fail(explainRefusal(trouble), trouble.message);
    }
    if (step.kind !== "continue" || this.#isClosed) this.close();
    return step;
  }

  close(): void {
    this.#isClosed = true;
    this.#context?.close();
  }

  async #advance(message: Uint8Array): Promise<SaslStep> {
    if (this.#awaited === "ticket" && message.length === 0) return malformed("it is empty");
    if (this.#awaited === "choice") return this.#finish(this.#context!.unwrap(message));
    if (this.#awaited === "ticket") {
      const { token, isComplete, peer } = await this.#checkTicket(message);
      // Kerberos needs one token. The library asks for more only in variants that Kafka's clients do not use.
      if (!isComplete) return malformed("it is not a complete Kerberos 5 authentication");
      this.#principal = tryDecodeUtf8(peer) ?? "";
      this.#awaited = "nothing";
      if (token.length > 0) return { kind: "continue", message: token };
    } else if (message.length > 0) return malformed("an empty message was expected");
    this.#awaited = "choice";
    return { kind: "continue", message: this.#context!.wrap(Uint8Array.of(NO_SECURITY_LAYER, 0, 0, 0)) };
  }

  /**
   * Verifies the client's ticket. If the keytab lacks the ticket's key version, the newest key is tried, as in Java. Keytabs for Active
   * Directory are often made by hand, with another key version than the directory's.
   */
  async #checkTicket(token: Uint8Array): Promise<GssStep> {
    const reasonOf = (error: unknown): string => explainRefusal(keepTrouble(error)).reason;
    try {
      return await this.#accept(token);
    } catch (error) {
      const cleared = reasonOf(error) === NO_KEY_VERSION ? tryClearKeyVersion(token) : undefined;
      if (cleared === undefined) throw error;
      return this.#accept(cleared).catch((again: unknown) => {
        throw reasonOf(again) === WRONG_KEY ? error : again;
      });
    }
  }

  async #accept(token: Uint8Array): Promise<GssStep> {
    this.#context?.close();
    this.#context = await this.#service.gssapi.accept(this.#service.key);
    return this.#context.step(token);
  }

  #finish(choice: Uint8Array): SaslStep {
    if (choice.length < 4) return malformed("the choice of a security layer is too short");
    const principal = this.#principal;
    const refuse = (reason: string, remedy: string): SaslStep => ({ ...fail({ reason, remedy }), user: shorten(principal) });
    if (choice[0] !== NO_SECURITY_LAYER) return refuse("the client requests a SASL security layer", "use SASL_SSL for encryption");
    // Anonymous principals are rejected, and so are those with a backslash. A backslash escapes a / or an @ inside a component, which the
    // name rules would mistake for a separator.
    if (!principal.includes("@") || principal.includes("\\") || principal.startsWith(ANONYMOUS)) {
      return refuse("the principal is anonymous, or has characters that a name cannot have", "use another principal");
    }
    const name = this.#service.toName(principal);
    if (typeof name !== "string" || name === "") {
      const remedy = `add a rule for it to ${NAME_RULES}. DEFAULT accepts only the realm ${this.#service.realm}`;
      return refuse(typeof name === "string" ? `a rule of ${NAME_RULES} gives an empty name` : name.reason, remedy);
    }
    return { kind: "done", message: NO_MESSAGE, principal: `User:${name}`, isValid: () => true };
  }
}

const shorten = (text: string): string => escapeControls(text.slice(0, MAX_DETAIL_LENGTH));

function malformed(detail: string): SaslStep {
  return fail({ reason: "the GSSAPI message is malformed", remedy: "check that the client follows RFC 4752" }, detail);
}

/** The client gets a generic message, so that it learns nothing about the keytab. */
function fail({ reason, remedy }: KerberosCause, detail?: string): SaslStep & { readonly kind: "failed" } {
  const answer = "Authentication failed during authentication due to invalid credentials with SASL mechanism GSSAPI";
  return { kind: "failed", reason, answer, advice: { remedy, ...(detail === undefined ? {} : { detail: shorten(detail) }) } };
}
