/** Sends and checksums large object store requests off the event loop. A request arrives signed, so this needs no credentials. */
import { assert } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import type { JobKind, JobSteps } from "../../base/jobs.ts";
import { type Checksum, CRC64, MD5, makeCrc32cChecksum, sumInPieces } from "./checksums.ts";
import { readBodyInto } from "./read-body.ts";
import { type HttpRequest, sendRequest } from "./send-request.ts";

export interface Transfer {
  readonly request: HttpRequest;
  readonly content: string | Uint8Array | undefined;
  /** The trusted certificate authorities as PEM, or undefined for those that the runtime trusts. */
  readonly ca: string | undefined;
  /** The buffer that receives the body of a successful response. */
  readonly into: Uint8Array | undefined;
}

export interface Transferred {
  readonly status: number;
  readonly statusText: string;
  readonly headers: [name: string, value: string][];
  readonly body: Uint8Array;
  /** The number of bytes received. It exceeds the length of `body` if the response did not fit into the caller's buffer. */
  readonly receivedBytes: number;
}

interface TransferTools {
  readonly clock: Clock;
  readonly crc32c: Crc32c;
}

export class TransferJob implements JobSteps {
  readonly #clock: Clock;
  readonly #checksums: readonly Checksum[];

  constructor({ clock, crc32c }: TransferTools) {
    this.#clock = clock;
    this.#checksums = [makeCrc32cChecksum(crc32c), MD5, CRC64];
  }

  /** Resolves when the whole response has arrived. Rejects as `sendRequest` does. */
  async send({ request, content, ca, into }: Transfer, signal: AbortSignal): Promise<Transferred> {
    const { status, statusText, headers, body } = await sendRequest(request, content, signal, { ca });
    const { bytes, receivedBytes } = await readBodyInto(body, status < 300 ? into : undefined, signal);
    return { status, statusText, headers: [...headers], body: bytes, receivedBytes };
  }

  /** Computes the checksum of `bytes` with the algorithm whose `Checksum.name` is `name`. */
  sum({ name, bytes }: { readonly name: string; readonly bytes: Uint8Array }): Promise<string> {
    const checksum = this.#checksums.find((each) => each.name === name);
    assert(checksum !== undefined, "the job knows the checksum", name);
    return sumInPieces(bytes, checksum, this.#clock);
  }

  close(): void {}
}

export const TRANSFER_JOB: JobKind<undefined, TransferJob, TransferTools> = {
  name: "transfers",
  begin: (_, tools) => new TransferJob(tools),
};
