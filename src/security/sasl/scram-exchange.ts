/**
 * SCRAM-SHA-256 and SCRAM-SHA-512 (RFC 5802, RFC 7677), without channel binding. The name can be the id of a delegation token, and the
 * principal is then the token's owner. Clients announce that with Kafka's extension `tokenauth=true`.
 *
 * Differences from Kafka:
 * - A delegation token is accepted without the extension too, because librdkafka and many others cannot send it.
 * - The GS2 header `y` is accepted.
 * - The client's part of the nonce is verified too.
 * - An unknown user gets a challenge like a real one, and fails only after sending its proof.
 */

import { tryDecodeUtf8 } from "../../base/text/text-file.ts";
import type { CredentialStore } from "../credential-store.ts";
import { hash, isSameSecret, makeCredential, randomText, type ScramCredential, type ScramMechanism, sign, xor } from "../scram.ts";
import type { TokenStore } from "../token-store.ts";
import type { SaslExchange, SaslStep } from "./exchange.ts";
import { type LoginRefusal, UNKNOWN_USER, WRONG_PASSWORD } from "./exchange.ts";
import type { PasswordHasher } from "./password-hasher.ts";

/**
 * Matches SCRAM's client-first message. It captures the GS2 header, the authorization id, the bare message, the name, the nonce and the
 * extensions.
 */
const CLIENT_FIRST = /^([ny],(?:a=([^,]*))?,)(n=([^,]+),r=([\x21-\x2b\x2d-\x7e]+)((?:,[A-Za-z]+=[^,]*)*))$/;
/** Matches SCRAM's client-final message. It captures the message without its proof, the channel binding, the nonce and the proof. */
const CLIENT_FINAL = /^(c=([A-Za-z0-9+/=]+),r=([\x21-\x2b\x2d-\x7e]+)(?:,[A-Za-z]+=[^,]*)*),p=([A-Za-z0-9+/=]+)$/;

import { UNKNOWN_GROUPS } from "./token-groups.ts";

/** What the client is told to hash its password with. */
type Challenge = Pick<ScramCredential, "salt" | "iterations">;

/** The user or delegation token that a name stands for. */
interface Account {
  readonly principal: string;
  /**
   * The user's stored credential. For a delegation token it is a function, which computes the credential only when the client's proof has
   * arrived.
   */
  readonly credential: ScramCredential | ((challenge: Challenge) => Promise<ScramCredential>);
  readonly isValid: () => boolean;
  readonly hasOldPassword?: () => boolean;
  /** The expiry time of a delegation token. This field and `groups` are set only if the client authenticates with such a token. */
  readonly expiresAtMs?: number;
  readonly groups?: readonly string[] | undefined;
}

interface Begun {
  readonly name: string;
  /** The user or delegation token that the client has named, or undefined if it does not exist. */
  readonly account: Account | undefined;
  readonly challenge: Challenge;
  readonly header: string;
  readonly nonce: string;
  readonly firstMessages: string;
}

export interface ScramOptions {
  readonly store: CredentialStore;
  readonly tokens: TokenStore;
  readonly hasher: PasswordHasher;
  readonly makeNonce?: () => string;
}

export class ScramExchange implements SaslExchange {
  readonly mechanism: ScramMechanism;
  readonly #options: ScramOptions;
  #begun: Begun | undefined;

  constructor(mechanism: ScramMechanism, options: ScramOptions) {
    this.mechanism = mechanism;
    this.#options = options;
  }

  async step(clientMessage: Uint8Array): Promise<SaslStep> {
    const text = tryDecodeUtf8(clientMessage);
    if (text === undefined) return this.#fail("a SCRAM message is not UTF-8");
    return this.#begun === undefined ? this.#begin(text) : this.#finish(this.#begun, text);
  }

  #begin(text: string): SaslStep {
    const match = CLIENT_FIRST.exec(text);
    if (match === null) {
      return this.#fail(text.startsWith("p=") ? "the client requests channel binding" : "the first SCRAM message is malformed");
    }
    const [, header = "", authorizationId = "", bare = "", saslName = "", clientNonce = "", extensions = ""] = match;
    const name = decodeName(saslName);
    if (name === undefined) return this.#fail("the first SCRAM message is malformed");
    if (authorizationId !== "" && authorizationId !== saslName) {
      return this.#fail(
        "the client's authorization id names another user",
        "Authentication failed: Client requested an authorization id that is different from username",
      );
    }
    const { store, makeNonce = () => randomText(store.random) } = this.#options;
    const account = /,tokenauth=true(?:,|$)/i.test(extensions) ? this.#findToken(name) : (this.#findUser(name) ?? this.#findToken(name));
    const stored = typeof account?.credential === "object" ? account.credential : undefined;
    // Delegation tokens get the same fake salt as unknown users, so the challenge does not reveal whether a token exists.
    const { salt, iterations } = stored ?? store.makeDecoy(name, this.mechanism);
    const nonce = clientNonce + makeNonce();
    const answer = `r=${nonce},s=${Buffer.from(salt).toString("base64")},i=${iterations}`;
    this.#begun = { name, account, challenge: { salt, iterations }, header, nonce, firstMessages: `${bare},${answer}` };
    return { kind: "continue", message: Buffer.from(answer) };
  }

  #findUser(user: string): Account | undefined {
    const { store } = this.#options;
    const { mechanism } = this;
    const [credential, version] = [store.find(user, mechanism), store.getVersion(user, mechanism)];
    const hasOldPassword = (): boolean => store.getVersion(user, mechanism) !== version;
    return credential && { principal: `User:${user}`, credential, isValid: () => store.has(user), hasOldPassword };
  }

  #findToken(tokenId: string): Account | undefined {
    const { tokens, hasher } = this.#options;
    const token = tokens.isEnabled ? tokens.find(tokenId) : undefined;
    const { mechanism } = this;
    const credential = async ({ salt, iterations }: Challenge): Promise<ScramCredential> => {
      const saltedPassword = await hasher.salt(mechanism, tokens.makePassword(tokenId), salt, iterations);
      return makeCredential(mechanism, { saltedPassword, salt, iterations });
    };
    const groups = token?.hasUnknownGroups && [UNKNOWN_GROUPS];
    return token && { principal: token.owner, groups, credential, isValid: () => tokens.isUsable(tokenId), expiresAtMs: token.expiresMs };
  }

  async #finish({ name, account, challenge, header, nonce, firstMessages }: Begun, text: string): Promise<SaslStep> {
    const match = CLIENT_FINAL.exec(text);
    if (match === null) return this.#fail("the last SCRAM message is malformed");
    const [, withoutProof = "", binding = "", sentNonce = "", proof = ""] = match;
    // Only the end of the nonce is compared. Older releases of librdkafka (seen with 2.0.2) put the client's nonce in front of the combined
    // client and server nonce.
    if (!sentNonce.endsWith(nonce)) return this.#fail("the nonce belongs to another authentication");
    if (Buffer.from(binding, "base64").toString() !== header) return this.#fail("the last SCRAM message is malformed");
    const signed = `${firstMessages},${withoutProof}`;
    if (account === undefined) return this.#refuse(UNKNOWN_USER);
    const { principal, groups, isValid, hasOldPassword, expiresAtMs } = account;
    const credential = typeof account.credential === "function" ? await account.credential(challenge) : account.credential;
    if (!this.#isProof(credential, signed, Buffer.from(proof, "base64"))) return { ...this.#refuse(WRONG_PASSWORD), user: name };
    if (!isValid()) return expiresAtMs === undefined ? this.#refuse(UNKNOWN_USER) : this.#fail("the delegation token has expired");
    const signature = Buffer.from(sign(this.mechanism, credential.serverKey, signed)).toString("base64");
    const ofToken = expiresAtMs === undefined ? {} : { expiresAtMs, groups, isByToken: true };
    return { kind: "done", message: Buffer.from(`v=${signature}`), principal, isValid, hasOldPassword, ...ofToken };
  }

  #isProof({ storedKey }: ScramCredential, signed: string, proof: Uint8Array): boolean {
    const signature = sign(this.mechanism, storedKey, signed);
    return proof.length === signature.length && isSameSecret(hash(this.mechanism, xor(proof, signature)), storedKey);
  }

  #fail(reason: string, answer?: string): SaslStep {
    return this.#refuse({ reason }, answer);
  }

  #refuse(refusal: LoginRefusal, answer?: string): SaslStep & { readonly kind: "failed" } {
    const usual = `Authentication failed during authentication due to invalid credentials with SASL mechanism ${this.mechanism}`;
    return { kind: "failed", ...refusal, answer: answer ?? usual };
  }
}

/**
 * Decodes a user name in a SASL message, in which "=2C" stands for a comma and "=3D" for an equals sign. Returns undefined if the name has
 * any other "=".
 */
export function decodeName(saslName: string): string | undefined {
  if (/=(?!2C|3D)/.test(saslName)) return undefined;
  return saslName.replaceAll("=2C", ",").replaceAll("=3D", "=");
}
