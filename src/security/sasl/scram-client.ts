/** The client's part of SCRAM authentication, for the `weir` command line. */
import { nonRetryable, type Trouble } from "../../base/trouble.ts";
import { clientKeyOf, hash, isSameSecret, MIN_ITERATIONS, type ScramMechanism, saltPassword, sign, xor } from "../scram.ts";

/** The highest iteration count that the client accepts. A server that asks for more would only keep the client busy. */
const MAX_ASKED_ITERATIONS = 10_000_000;
const HEADER = "n,,";

export interface ScramIdentity {
  readonly user: string;
  readonly password: string;
  /** True if the client authenticates with a delegation token. `user` is then the token's id, and `password` is its HMAC in base64. */
  readonly isToken?: boolean;
}

export class ScramClient {
  readonly #mechanism: ScramMechanism;
  readonly #password: string;
  readonly #bare: string;
  readonly #nonce: string;
  #expected: Uint8Array | undefined;

  constructor(mechanism: ScramMechanism, { user, password, isToken = false }: ScramIdentity, nonce: string) {
    this.#mechanism = mechanism;
    this.#password = password;
    this.#nonce = nonce;
    this.#bare = `n=${user.replaceAll("=", "=3D").replaceAll(",", "=2C")},r=${nonce}${isToken ? ",tokenauth=true" : ""}`;
  }

  first(): Uint8Array {
    return Buffer.from(HEADER + this.#bare);
  }

  /**
   * Computes SCRAM's client-final message from the server's challenge. Rejects with Trouble "sasl-authentication-failed" if the challenge
   * is invalid. Tests use `noncePrefix` to imitate clients that put extra text before the nonce.
   */
  async answer(challenge: Uint8Array, noncePrefix = ""): Promise<Uint8Array> {
    const text = Buffer.from(challenge).toString();
    const match = /^r=([^,]+),s=([A-Za-z0-9+/=]+),i=(\d{1,9})(?:,.*)?$/.exec(text);
    const [, nonce = "", saltText = "", iterationText = ""] = match ?? [];
    const iterations = Number(iterationText);
    if (!nonce.startsWith(this.#nonce) || iterations < MIN_ITERATIONS || iterations > MAX_ASKED_ITERATIONS) throw untrusted();
    const mechanism = this.#mechanism;
    const saltedPassword = await saltPassword(mechanism, this.#password, Buffer.from(saltText, "base64"), iterations);
    const withoutProof = `c=${Buffer.from(HEADER).toString("base64")},r=${noncePrefix}${nonce}`;
    const signed = `${this.#bare},${text},${withoutProof}`;
    const clientKey = clientKeyOf(mechanism, saltedPassword);
    const proof = xor(clientKey, sign(mechanism, hash(mechanism, clientKey), signed));
    this.#expected = sign(mechanism, sign(mechanism, saltedPassword, "Server Key"), signed);
    return Buffer.from(`${withoutProof},p=${Buffer.from(proof).toString("base64")}`);
  }

  /**
   * Verifies SCRAM's server-final message, by which the server proves that it knows the user's credential. Throws Trouble
   * "sasl-authentication-failed" if the proof is wrong.
   */
  verify(end: Uint8Array): void {
    const signature = /^v=([A-Za-z0-9+/=]+)/.exec(Buffer.from(end).toString())?.[1];
    const isKnown = this.#expected !== undefined && isSameSecret(Buffer.from(signature ?? "", "base64"), this.#expected);
    if (!isKnown) throw untrusted();
  }
}

function untrusted(): Trouble {
  const message = "the server's SCRAM response is wrong: it does not know the password, or the connection is intercepted";
  return nonRetryable("sasl-authentication-failed", message);
}
