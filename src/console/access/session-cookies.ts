/**
 * The cookie of a user who has logged in with a password. No broker stores a session, so every broker accepts it, also after a restart.
 *
 *   value    USER.SEALED, both in base64url
 *   sealed   nonce (12 bytes), then by AES-256-GCM: end in wall ms (8 bytes), SCRAM's ClientKey, tag (16 bytes)
 *
 * The encryption key is derived from the user's stored credentials, so changing the password or deleting the user ends the session.
 * Someone who can read the bucket knows that key, but still cannot forge a cookie, because the bucket has only the hash of the ClientKey.
 * Someone who has only a cookie can neither decrypt it nor extend its lifetime.
 *
 * The tokens of the Iceberg catalog have the same format. The purpose is the cipher's associated data, so a token is not accepted as a
 * cookie, nor a cookie as a token. The cookies that a broker of 0.7.0 issues have no purpose. They are rejected, because their logouts were
 * not stored.
 */
import { createCipheriv, createDecipheriv } from "node:crypto";
import type { Clock } from "../../base/clock.ts";
import type { Random } from "../../base/random.ts";
import type { CredentialStore } from "../../security/credential-store.ts";
import type { PasswordHasher } from "../../security/sasl/password-hasher.ts";
import { clientKeyOf, hash, isSameSecret, SCRAM_MECHANISMS } from "../../security/scram.ts";
import type { EndedSessions } from "./ended-sessions.ts";

export const CIPHER = "aes-256-gcm";
export const NONCE_BYTES = 12;
const END_BYTES = 8;
const TAG_BYTES = 16;

export interface Session {
  readonly user: string;
  /** The user groups that the identity provider has named. Only sessions from single sign-on have them. */
  readonly groups?: readonly string[] | undefined;
  readonly endsAtMs: number;
  isValid(): boolean;
  /** Logs the session out on all brokers. Rejects if that could not be stored. */
  end(): Promise<void>;
  /**
   * Returns the page at which the browser ends its session at the identity provider, if there is one. Only sessions from single sign-on have
   * this. `host` is the user's address, and `ticket` the logout ticket of the login. Throws an ApiProblem if the provider is unavailable.
   */
  findProviderLogout?(host: string, ticket: string): Promise<string | undefined>;
}

export interface SessionCookiesOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly credentials: Pick<CredentialStore, "find" | "deriveKey">;
  readonly hasher: PasswordHasher;
  /** The sessions that were logged out. A session's id is the nonce of its cookie. Tokens have no logout. */
  readonly ended?: EndedSessions;
  /** A value is valid only for the purpose for which it was made. */
  readonly purpose: "console" | "iceberg";
}

interface Proof {
  readonly user: string;
  readonly key: Uint8Array;
  readonly clientKey: Uint8Array;
}

export class SessionCookies {
  readonly #options: SessionCookiesOptions;

  constructor(options: SessionCookiesOptions) {
    this.#options = options;
  }

  /**
   * Returns the encrypted cookie value for a new session, or undefined if the user no longer exists. This method does not check the
   * password, so the caller must have done that. A cookie that is made from a wrong password is rejected later, by `tryOpen`.
   */
  async seal(user: string, password: string, endsAtMs: number): Promise<string | undefined> {
    const { credentials, hasher } = this.#options;
    const [key, stored] = [credentials.deriveKey(user), this.#find(user)];
    if (key === undefined || stored === undefined) return undefined;
    const clientKey = clientKeyOf(stored.mechanism, await hasher.salt(stored.mechanism, password, stored.salt, stored.iterations));
    return this.#encrypt({ user, key, clientKey }, endsAtMs);
  }

  tryOpen(value: string): Session | undefined {
    return this.#tryOpen(value)?.session;
  }

  /** Returns a cookie value for the same credentials that expires at `endsAtMs`, or undefined if `value` is not valid. */
  tryRenew(value: string, endsAtMs: number): string | undefined {
    const opened = this.#tryOpen(value);
    return opened && this.#encrypt(opened.proof, endsAtMs);
  }

  #encrypt({ user, key, clientKey }: Proof, endsAtMs: number): string {
    const { random, purpose, ended } = this.#options;
    const end = Buffer.alloc(END_BYTES);
    end.writeDoubleBE(ended?.chooseEndMs(user, endsAtMs) ?? endsAtMs);
    const nonce = random.fillBytes(new Uint8Array(NONCE_BYTES));
    const cipher = createCipheriv(CIPHER, key, nonce);
    cipher.setAAD(Buffer.from(purpose));
    const sealed = Buffer.concat([nonce, cipher.update(end), cipher.update(clientKey), cipher.final(), cipher.getAuthTag()]);
    return `${Buffer.from(user).toString("base64url")}.${sealed.toString("base64url")}`;
  }

  #tryOpen(value: string): { session: Session; proof: Proof } | undefined {
    const { credentials, clock, ended, purpose } = this.#options;
    const [name, sealed] = value.split(".").map((part) => Buffer.from(part, "base64url"));
    if (name === undefined || sealed === undefined) return undefined;
    const user = name.toString();
    const [key, stored] = [credentials.deriveKey(user), this.#find(user)];
    const content = key && tryDecrypt(key, sealed, purpose);
    if (key === undefined || stored === undefined || content === undefined) return undefined;
    const clientKey = content.subarray(END_BYTES);
    if (!isSameSecret(hash(stored.mechanism, clientKey), stored.storedKey)) return undefined;
    const endsAtMs = content.readDoubleBE();
    const session = { user, endsAtMs, id: sealed.toString("base64", 0, NONCE_BYTES) };
    const isValid = (): boolean =>
      clock.wallMs() < endsAtMs && ended?.has(session) !== true && isSameSecret(key, credentials.deriveKey(user) ?? new Uint8Array());
    const end = async (): Promise<void> => ended?.end(session);
    return isValid() ? { session: { user, endsAtMs, isValid, end }, proof: { user, key, clientKey } } : undefined;
  }

  /**
   * Returns one of the user's stored SCRAM credentials, with its mechanism. If the user has several, it is the one that SASL/PLAIN checks
   * passwords against.
   */
  #find(user: string) {
    const { credentials } = this.#options;
    const mechanism = SCRAM_MECHANISMS.findLast((each) => credentials.find(user, each) !== undefined);
    return mechanism && { mechanism, ...credentials.find(user, mechanism)! };
  }
}

export function tryDecrypt(key: Uint8Array, sealed: Buffer, purpose: string): Buffer | undefined {
  if (sealed.length < NONCE_BYTES + END_BYTES + TAG_BYTES) return undefined;
  const decipher = createDecipheriv(CIPHER, key, sealed.subarray(0, NONCE_BYTES)).setAuthTag(sealed.subarray(-TAG_BYTES));
  decipher.setAAD(Buffer.from(purpose));
  const content = decipher.update(sealed.subarray(NONCE_BYTES, -TAG_BYTES));
  try {
    return Buffer.concat([content, decipher.final()]);
  } catch {
    // Decryption has failed, because the authentication tag does not match.
    return undefined;
  }
}
