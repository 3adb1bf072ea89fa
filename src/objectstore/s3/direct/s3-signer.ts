/**
 * AWS Signature Version 4 for requests without a query and with an unsigned payload. The signing key is derived once for each day and
 * secret, so a request costs one hash and one HMAC.
 */
import { createHmac, hash } from "node:crypto";
import type { Credentials } from "../s3-credentials.ts";

export interface SigningScope {
  readonly region: string;
  /** "s3" or "s3express". */
  readonly service: string;
}

export interface UnsignedRequest {
  readonly method: string;
  readonly host: string;
  /** As it is sent, with its escapes. */
  readonly path: string;
  /** Of `x-amz-checksum-crc32c`. */
  readonly checksum?: string | undefined;
  /** True: `If-None-Match: *`. */
  readonly isCreate?: boolean;
  /** Of `Range`. */
  readonly range?: string | undefined;
  /** True: the answer should have the object's checksum. */
  readonly wantsChecksum?: boolean;
}

const ALGORITHM = "AWS4-HMAC-SHA256";
const PAYLOAD = "UNSIGNED-PAYLOAD";

export class S3Signer {
  readonly #scope: SigningScope;
  #second = Number.NaN;
  /** "20260131T235959Z" */
  #time = "";
  #key: { readonly day: string; readonly secret: string; readonly scope: string; readonly bytes: Buffer } | undefined;

  constructor(scope: SigningScope) {
    this.#scope = scope;
  }

  /** The signed headers and `authorization`, each line with its CRLF. `isSession`: the credentials come from CreateSession. */
  sign(request: UnsignedRequest, credentials: Credentials, isSession: boolean, wallMs: number): string {
    const { method, host, path, checksum, isCreate, range, wantsChecksum } = request;
    const time = this.#formatTime(wallMs);
    const { scope, bytes } = this.#getKey(time, credentials.secretAccessKey);
    let [names, canonical, lines] = ["host", `host:${host}\n`, `host: ${host}\r\n`];
    const add = (name: string, value: string): void => {
      names += `;${name}`;
      canonical += `${name}:${value}\n`;
      lines += `${name}: ${value}\r\n`;
    };
    // In the order of their names.
    if (isCreate === true) add("if-none-match", "*");
    if (range !== undefined) add("range", range);
    if (checksum !== undefined) add("x-amz-checksum-crc32c", checksum);
    if (wantsChecksum === true) add("x-amz-checksum-mode", "ENABLED");
    add("x-amz-content-sha256", PAYLOAD);
    add("x-amz-date", time);
    if (credentials.sessionToken) add(isSession ? "x-amz-s3session-token" : "x-amz-security-token", credentials.sessionToken);
    const digest = hash("sha256", `${method}\n${path}\n\n${canonical}\n${names}\n${PAYLOAD}`, "hex");
    const signature = createHmac("sha256", bytes).update(`${ALGORITHM}\n${time}\n${scope}\n${digest}`).digest("hex");
    return `${lines}authorization: ${ALGORITHM} Credential=${credentials.accessKeyId}/${scope}, SignedHeaders=${names}, Signature=${signature}\r\n`;
  }

  #formatTime(wallMs: number): string {
    const second = Math.floor(wallMs / 1_000);
    if (second !== this.#second) {
      this.#second = second;
      this.#time = new Date(wallMs).toISOString().replace(/[-:]|\.\d+/g, "");
    }
    return this.#time;
  }

  #getKey(time: string, secret: string): { readonly scope: string; readonly bytes: Buffer } {
    if (this.#key?.secret === secret && time.startsWith(this.#key.day)) return this.#key;
    const day = time.slice(0, 8);
    const parts = [day, this.#scope.region, this.#scope.service, "aws4_request"];
    const bytes = parts.reduce<Buffer>((key, part) => createHmac("sha256", key).update(part).digest(), Buffer.from(`AWS4${secret}`));
    this.#key = { day, secret, scope: parts.join("/"), bytes };
    return this.#key;
  }
}
