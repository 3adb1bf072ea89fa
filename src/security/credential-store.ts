/**
 * The users of the cluster and what is stored of their passwords: `config` records of type USER.
 *
 *   resource name   setting         value
 *   user            SCRAM-SHA-512   ITERATIONS,SALT,STORED-KEY,SERVER-KEY   (the last three in base64)
 *   "" (nobody)     decoy-key       key of the salts that unknown users are shown, in base64
 *
 * A user without any credential does not exist. Other brokers see a change with the next image.
 */
import { createHmac } from "node:crypto";
import type { Random } from "../base/random.ts";
import type { ClusterMetadata, ConfigChange } from "../metadata/cluster-metadata.ts";
import { OwnResourceType } from "../metadata/own-resources.ts";
import { MIN_ITERATIONS, SCRAM_MECHANISMS, type ScramCredential, type ScramMechanism, toRandomText } from "./scram.ts";

const { USER } = OwnResourceType;
const NOBODY = "";
const DECOY_KEY = "decoy-key";
const DECOY_KEY_BYTES = 32;

/** `credential` undefined: it is removed. */
export interface CredentialChange {
  readonly user: string;
  readonly mechanism: ScramMechanism;
  readonly credential: ScramCredential | undefined;
}

export class CredentialStore {
  readonly #metadata: Pick<ClusterMetadata, "image" | "alterConfigs">;
  readonly random: Random;
  /** Until the cluster has a key, which it gets with its first user. */
  #ownDecoyKey: Uint8Array | undefined;
  #usualIterations: { readonly token: object; readonly counts: ReadonlyMap<string, number> } | undefined;

  constructor({ metadata, random }: { readonly metadata: Pick<ClusterMetadata, "image" | "alterConfigs">; readonly random: Random }) {
    this.#metadata = metadata;
    this.random = random;
  }

  users(): readonly string[] {
    return [...this.#metadata.image.configuredResources(USER)].filter((name) => name !== NOBODY).sort();
  }

  has(user: string): boolean {
    return user !== NOBODY && this.#metadata.image.getConfigs(USER, user).size > 0;
  }

  find(user: string, mechanism: ScramMechanism): ScramCredential | undefined {
    const text = user === NOBODY ? undefined : this.#metadata.image.getConfigs(USER, user).get(mechanism);
    return text === undefined ? undefined : parseCredential(text);
  }

  /** What somebody who does not exist is asked for: always the same, and like that of others, so that nobody learns who exists. No password fits. */
  makeDecoy(user: string, mechanism: ScramMechanism): ScramCredential {
    const stored = this.#metadata.image.getConfigs(USER, NOBODY).get(DECOY_KEY);
    const key = stored === undefined ? this.#getOwnDecoyKey() : Buffer.from(stored, "base64");
    const bytes = createHmac("sha512", key).update(`${mechanism}:${user}`).digest();
    const salt = Buffer.from(toRandomText(bytes.subarray(0, 17)));
    return { iterations: this.#getUsualIterations(mechanism), salt, storedKey: new Uint8Array(0), serverKey: new Uint8Array(0) };
  }

  /** 32 bytes that change with each of the user's credentials. Only the bucket's content gives them. Undefined: no such user. */
  deriveKey(user: string): Uint8Array | undefined {
    if (!this.has(user)) return undefined;
    const { image } = this.#metadata;
    const stored = SCRAM_MECHANISMS.map((mechanism) => image.getConfigs(USER, user).get(mechanism));
    const key = image.getConfigs(USER, NOBODY).get(DECOY_KEY) ?? "";
    return createHmac("sha256", key)
      .update(JSON.stringify([user, stored]))
      .digest();
  }

  /** All changes of one user, or none. "conflict": somebody else was quicker. Rejects with a Trouble. */
  async change(user: string, changes: readonly Omit<CredentialChange, "user">[], deadlineMs: number): Promise<"done" | "conflict"> {
    const { image } = this.#metadata;
    const current = image.getConfigs(USER, user);
    const sets = changes.map(({ mechanism, credential }) => ({
      name: mechanism,
      expected: current.get(mechanism),
      value: credential === undefined ? undefined : formatCredential(credential),
    }));
    const alterations: ConfigChange[] = [{ resource: { kind: "other", type: USER, name: user }, sets }];
    if (!image.getConfigs(USER, NOBODY).has(DECOY_KEY)) {
      const value = Buffer.from(this.#getOwnDecoyKey()).toString("base64");
      alterations.push({ resource: { kind: "other", type: USER, name: NOBODY }, sets: [{ name: DECOY_KEY, expected: undefined, value }] });
    }
    const [outcome] = await this.#metadata.alterConfigs(alterations, deadlineMs);
    return outcome === "done" ? "done" : "conflict";
  }

  #getOwnDecoyKey(): Uint8Array {
    this.#ownDecoyKey ??= this.random.fillBytes(new Uint8Array(DECOY_KEY_BYTES));
    return this.#ownDecoyKey;
  }

  #getUsualIterations(mechanism: ScramMechanism): number {
    const { image } = this.#metadata;
    const token = image.getConfigsToken(USER);
    if (this.#usualIterations?.token !== token) {
      this.#usualIterations = { token, counts: this.#countIterations() };
    }
    return this.#usualIterations.counts.get(mechanism) ?? MIN_ITERATIONS;
  }

  /** The number that most users have, by mechanism. */
  #countIterations(): ReadonlyMap<string, number> {
    const usual = new Map<string, number>();
    for (const mechanism of SCRAM_MECHANISMS) {
      const counts = new Map<number, number>();
      for (const user of this.users()) {
        const iterations = this.find(user, mechanism)?.iterations;
        if (iterations !== undefined) counts.set(iterations, (counts.get(iterations) ?? 0) + 1);
      }
      const [most] = [...counts].sort(([left, ofLeft], [right, ofRight]) => ofRight - ofLeft || left - right);
      if (most !== undefined) usual.set(mechanism, most[0]);
    }
    return usual;
  }
}

export function formatCredential({ iterations, salt, storedKey, serverKey }: ScramCredential): string {
  return [iterations, ...[salt, storedKey, serverKey].map((bytes) => Buffer.from(bytes).toString("base64"))].join(",");
}

/** Undefined: a later release has written something else. */
export function parseCredential(text: string): ScramCredential | undefined {
  const [iterations, salt, storedKey, serverKey, rest] = text.split(",");
  if (!/^\d{1,9}$/.test(iterations ?? "") || !salt || !storedKey || !serverKey || rest !== undefined) return undefined;
  const [saltBytes, storedBytes, serverBytes] = [salt, storedKey, serverKey].map((part) => Buffer.from(part, "base64"));
  if (saltBytes === undefined || storedBytes === undefined || serverBytes === undefined) return undefined;
  return { iterations: Number(iterations), salt: saltBytes, storedKey: storedBytes, serverKey: serverBytes };
}
