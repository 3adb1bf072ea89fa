/**
 * The SASL mechanism OAUTHBEARER (RFC 7628). The client presents a token from an issuer that the listener trusts. The messages are:
 *
 *   client   n,,^Aauth=Bearer TOKEN^A^A   (^A is the byte 1; Kafka's extensions may follow the token as NAME=VALUE^A)
 *   server   nothing, or {"status":"invalid_token"}
 *   client   ^A, and the login has failed
 */
import { tryDecodeUtf8 } from "../../base/text/text-file.ts";
import type { SaslExchange, SaslStep } from "./exchange.ts";
import { decodeName } from "./scram-exchange.ts";
import type { TokenChecker } from "./token-checker.ts";

// biome-ignore lint/suspicious/noControlCharactersInRegex: RFC 7628 separates by the byte 1.
const CLIENT_FIRST = /^[ny],(?:a=([^,]*))?,\x01((?:[A-Za-z]+=[^\x01]*\x01)*)\x01$/;
const BEARER = /^bearer +([\w.~+/=-]+)$/i;

/** Returns an OAuth client's user names, such as `shop.billing`. It has one for each tenant to which an operator has assigned it. */
export type ListMembers = (clientId: string) => readonly string[];

export class OAuthExchange implements SaslExchange {
  readonly mechanism = "OAUTHBEARER";
  readonly #checker: Pick<TokenChecker, "check">;
  readonly #listMembers: ListMembers;
  /** Why the token was refused. */
  #refusal: string | undefined;

  constructor(checker: Pick<TokenChecker, "check">, listMembers: ListMembers = () => []) {
    this.#checker = checker;
    this.#listMembers = listMembers;
  }

  async step(clientMessage: Uint8Array): Promise<SaslStep> {
    if (this.#refusal !== undefined) return fail(this.#refusal);
    const [, authorizationId = "", pairs] = CLIENT_FIRST.exec(tryDecodeUtf8(clientMessage) ?? "") ?? [];
    const scheme = pairs?.split("\x01").find((pair) => pair.startsWith("auth="));
    const token = BEARER.exec(scheme?.slice("auth=".length) ?? "")?.[1];
    if (token === undefined) return fail("the OAUTHBEARER message is malformed");
    const verdict = await this.#checker.check(token);
    if (verdict.kind === "undecided") return verdict;
    if (verdict.kind === "refused") {
      const { reason, user, isOurFault } = verdict;
      this.#refusal = reason;
      const status = isOurFault === true ? "temporarily_unavailable" : "invalid_token";
      return { kind: "refused", reason, user, message: Buffer.from(JSON.stringify({ status })) };
    }
    const { user, groups, expiresAtMs, serviceAccount } = verdict;
    if (authorizationId !== "" && decodeName(authorizationId) !== user) return fail("the client's authorization id names another user");
    const listMembers = (): readonly string[] => (serviceAccount === undefined ? [] : this.#listMembers(serviceAccount));
    const [member, other] = listMembers();
    if (other !== undefined) return fail("the token's client is assigned to several tenants; an operator can remove it from one");
    // The broker cannot tell whether the issuer has revoked a token, so that does not end the session. The session becomes invalid only if
    // the OAuth client is assigned to another tenant, or is no longer assigned to its tenant.
    const isValid = (): boolean => listMembers()[0] === member;
    return { kind: "done", message: new Uint8Array(0), principal: `User:${member ?? user}`, groups, expiresAtMs, isValid };
  }
}

function fail(reason: string): SaslStep & { readonly kind: "failed" } {
  return { kind: "failed", reason, answer: `Authentication failed: ${reason}` };
}
