/**
 * Divides a client's bytes into runs by the API of their requests. A relay reads only a frame's size and API key. The kind of a run decides
 * its way, and never its content, so a wrong kind is harmless.
 */
import { alterConfigsApi } from "../../protocol/messages/alter-configs.ts";
import { alterUserScramCredentialsApi } from "../../protocol/messages/alter-user-scram-credentials.ts";
import { createDelegationTokenApi } from "../../protocol/messages/create-delegation-token.ts";
import { describeDelegationTokenApi } from "../../protocol/messages/describe-delegation-token.ts";
import { expireDelegationTokenApi } from "../../protocol/messages/expire-delegation-token.ts";
import { incrementalAlterConfigsApi } from "../../protocol/messages/incremental-alter-configs.ts";
import { produceApi } from "../../protocol/messages/produce.ts";
import { renewDelegationTokenApi } from "../../protocol/messages/renew-delegation-token.ts";
import { saslAuthenticateApi } from "../../protocol/messages/sasl-authenticate.ts";

/** Only `produce` may wait for a parcel. `secret` is never compressed, and neither is the response to `token`. */
export type RunKind = "produce" | "secret" | "token" | "other";

const KINDS = new Map<number, RunKind>([
  [produceApi.key, "produce"],
  [saslAuthenticateApi.key, "secret"],
  [alterUserScramCredentialsApi.key, "secret"],
  [alterConfigsApi.key, "secret"],
  [incrementalAlterConfigsApi.key, "secret"],
  [renewDelegationTokenApi.key, "secret"],
  [expireDelegationTokenApi.key, "secret"],
  [createDelegationTokenApi.key, "token"],
  [describeDelegationTokenApi.key, "token"],
]);

const SIZE_BYTES = 4;
const KEY_BYTES = 2;

export class RequestRuns {
  /** How many bytes of the next frame's size and key have been read, and their values so far. */
  #headBytes = 0;
  #size = 0;
  #key = 0;
  /** The bytes of the current frame behind its key. */
  #leftBytes = 0;
  #kind: RunKind = "other";

  split(chunk: Uint8Array, onRun: (kind: RunKind, bytes: Uint8Array) => void): void {
    let [start, at, kind] = [0, 0, this.#kind];
    while (at < chunk.length) {
      const frameAt = at;
      if (this.#leftBytes === 0) at = this.#readHead(chunk, at);
      if (this.#kind !== kind && frameAt > start) onRun(kind, chunk.subarray(start, frameAt));
      if (this.#kind !== kind) [start, kind] = [frameAt, this.#kind];
      const bodyBytes = Math.min(this.#leftBytes, chunk.length - at);
      this.#leftBytes -= bodyBytes;
      at += bodyBytes;
    }
    if (at > start) onRun(kind, start === 0 ? chunk : chunk.subarray(start));
  }

  #readHead(chunk: Uint8Array, from: number): number {
    let at = from;
    const isWhole = (): boolean => this.#headBytes >= SIZE_BYTES + Math.min(KEY_BYTES, this.#size);
    for (; at < chunk.length && !isWhole(); at++) {
      if (this.#headBytes++ < SIZE_BYTES) this.#size = this.#size * 256 + chunk[at]!;
      else this.#key = this.#key * 256 + chunk[at]!;
    }
    this.#kind = "other";
    if (!isWhole()) return at;
    this.#kind = KINDS.get(this.#key) ?? "other";
    this.#leftBytes = Math.max(0, this.#size - KEY_BYTES);
    [this.#headBytes, this.#size, this.#key] = [0, 0, 0];
    return at;
  }
}
