/**
 * Implements SASL PLAIN (RFC 4616), in which the client sends its name and password in one message. They are checked against the cluster's
 * SCRAM users, and against the users that the listener's `plain.sasl.jaas.config` lists, as in Kafka. The users of that setting cannot be
 * deleted while the broker runs.
 */

import { tryDecodeUtf8 } from "../../base/text/text-file.ts";
import type { CredentialStore } from "../credential-store.ts";
import { isSameSecret, makeCredential, SCRAM_MECHANISMS, type ScramMechanism } from "../scram.ts";
import type { SaslExchange, SaslStep } from "./exchange.ts";
import { UNKNOWN_USER, WRONG_PASSWORD } from "./exchange.ts";
import type { PasswordHasher } from "./password-hasher.ts";

/**
 * The SCRAM mechanism with which the password of an unknown user is hashed. That makes the check take as long as for a real user, so its
 * duration does not reveal which users exist.
 */
const USUAL: ScramMechanism = "SCRAM-SHA-512";

export interface PlainOptions {
  readonly store: CredentialStore;
  readonly hasher: PasswordHasher;
  /** The passwords by user name that the listener's `plain.sasl.jaas.config` lists. */
  readonly listed: ReadonlyMap<string, string>;
}

export class PlainExchange implements SaslExchange {
  readonly mechanism = "PLAIN";
  readonly #options: PlainOptions;

  constructor(options: PlainOptions) {
    this.#options = options;
  }

  async step(clientMessage: Uint8Array): Promise<SaslStep> {
    const parts = tryDecodeUtf8(clientMessage)?.split("\0") ?? [];
    const [authorizationId, user, password] = parts;
    if (parts.length !== 3 || !user || !password) {
      return fail("the PLAIN message is malformed", "Authentication failed: username or password not specified");
    }
    if (authorizationId !== "" && authorizationId !== user) {
      const answer = "Authentication failed: Client requested an authorization id that is different from username";
      return fail("the client's authorization id names another user", answer);
    }
    const { store, listed } = this.#options;
    const listedPassword = listed.get(user);
    const isListed = listedPassword !== undefined && isSameSecret(digest(listedPassword), digest(password));
    // The version is read before the password is hashed, because the password may be changed meanwhile.
    const version = store.getVersion(user, chooseMechanism(store, user));
    const hasOldPassword = (): boolean => !isListed && store.getVersion(user, chooseMechanism(store, user)) !== version;
    const isStored = !isListed && (await this.#isStoredPassword(user, password));
    const isValid = isListed ? (): boolean => true : (): boolean => store.has(user);
    if ((isListed || isStored) && isValid()) {
      return { kind: "done", message: new Uint8Array(0), principal: `User:${user}`, isValid, hasOldPassword };
    }
    const isKnown = listedPassword !== undefined || store.has(user);
    const failure = { kind: "failed", answer: "Authentication failed: Invalid username or password" } as const;
    return isKnown ? { ...failure, ...WRONG_PASSWORD, user } : { ...failure, ...UNKNOWN_USER };
  }

  async #isStoredPassword(user: string, password: string): Promise<boolean> {
    const { store, hasher } = this.#options;
    const mechanism = chooseMechanism(store, user);
    const { salt, iterations, storedKey } = store.find(user, mechanism) ?? store.makeDecoy(user, mechanism);
    const saltedPassword = await hasher.salt(mechanism, password, salt, iterations);
    return isSameSecret(makeCredential(mechanism, { saltedPassword, salt, iterations }).storedKey, storedKey);
  }
}

/** Returns the mechanism of the stored credential that a user's password is checked against. */
function chooseMechanism(store: CredentialStore, user: string): ScramMechanism {
  return SCRAM_MECHANISMS.findLast((mechanism) => store.find(user, mechanism) !== undefined) ?? USUAL;
}

/** Hashes a password, so that two passwords of different lengths can be compared in constant time. */
const digest = (text: string): Uint8Array => new Bun.CryptoHasher("sha256").update(text).digest();

function fail(reason: string, answer: string): SaslStep & { readonly kind: "failed" } {
  return { kind: "failed", reason, answer };
}
