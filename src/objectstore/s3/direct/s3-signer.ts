/**
 * AWS Signature Version 4 for requests without a query and with an unsigned payload. The signing key is derived once for each day and
 * secret, so a request costs one hash and one HMAC.
 */
import { createHmac } from "node:crypto";
import type { Credentials } from "../s3-credentials.ts";
import type { HeaderList } from "../s3-header-options.ts";

export interface SigningScope {
  readonly region: string;
  /** "s3" or "s3express". */
  readonly service: string;
}

export interface UnsignedRequest {
  readonly method: string;
  readonly host: string;
  /** The URL's path as it is sent, with its percent-encoding. */
  readonly path: string;
  /** The value of `x-amz-checksum-crc32c`. */
  readonly checksum?: string | undefined;
  /** The value of `Content-MD5`. */
  readonly md5?: string | undefined;
  /** Whether the request has `If-None-Match: *`. */
  readonly isCreate?: boolean;
  /** The value of `Range`. */
  readonly range?: string | undefined;
  /** Whether to ask the server for the object's checksum in the response. */
  readonly wantsChecksum?: boolean;
  /** Additional headers that the options of the `s3://` URL ask for, such as for server-side encryption. They are sorted by name. */
  readonly more?: HeaderList;
}

const ALGORITHM = "AWS4-HMAC-SHA256";
const PAYLOAD = "UNSIGNED-PAYLOAD";
const NO_HEADERS: HeaderList = [];
const BLOCK_BYTES = 64;
const DIGEST_BYTES = 32;

export class S3Signer {
  readonly #scope: SigningScope;
  #second = Number.NaN;
  /** The current second in the format of `x-amz-date`, such as "20260131T235959Z". */
  #time = "";
  #key: SigningKey | undefined;

  constructor(scope: SigningScope) {
    this.#scope = scope;
  }

  /**
   * Signs a request, and returns its HTTP headers, including `authorization`, as lines that end with CRLF. `isSession` is true if the
   * credentials come from S3 Express's CreateSession.
   */
  sign(request: UnsignedRequest, credentials: Credentials, isSession: boolean, wallMs: number): string {
    const { method, host, path, checksum, md5, isCreate, range, wantsChecksum, more = NO_HEADERS } = request;
    const time = this.#formatTime(wallMs);
    const key = this.#getKey(time, credentials.secretAccessKey);
    let [names, canonical, lines] = ["host", `host:${host}\n`, `host: ${host}\r\n`];
    if (md5 !== undefined)
      [names, canonical, lines] = [`content-md5;${names}`, `content-md5:${md5}\n${canonical}`, `content-md5: ${md5}\r\n${lines}`];
    const add = (name: string, value: string): void => {
      names += `;${name}`;
      canonical += `${name}:${value}\n`;
      lines += `${name}: ${value}\r\n`;
    };
    const addMore = (after: string, before: string): void => {
      for (const [name, value] of more) if (name > after && name < before) add(name, value);
    };
    // The headers are added in the order of their names, as the signature requires.
    if (isCreate === true) add("if-none-match", "*");
    if (range !== undefined) add("range", range);
    addMore("", "x-amz-checksum");
    if (checksum !== undefined) add("x-amz-checksum-crc32c", checksum);
    if (wantsChecksum === true) add("x-amz-checksum-mode", "ENABLED");
    add("x-amz-content-sha256", PAYLOAD);
    add("x-amz-date", time);
    addMore("x-amz-date", "x-amz-s3session-token");
    if (credentials.sessionToken) add(isSession ? "x-amz-s3session-token" : "x-amz-security-token", credentials.sessionToken);
    addMore("x-amz-security-token", "y");
    const signature = key.sign(time, `${method}\n${path}\n\n${canonical}\n${names}\n${PAYLOAD}`);
    return `${lines}authorization: ${ALGORITHM} Credential=${credentials.accessKeyId}/${key.scope}, SignedHeaders=${names}, Signature=${signature}\r\n`;
  }

  #formatTime(wallMs: number): string {
    const second = Math.floor(wallMs / 1_000);
    if (second !== this.#second) {
      this.#second = second;
      this.#time = new Date(wallMs).toISOString().replace(/[-:]|\.\d+/g, "");
    }
    return this.#time;
  }

  #getKey(time: string, secret: string): SigningKey {
    const day = time.slice(0, 8);
    if (this.#key?.secret === secret && this.#key.day === day) return this.#key;
    this.#key = new SigningKey(secret, day, this.#scope);
    return this.#key;
  }
}

/**
 * Computes HMAC-SHA256 (RFC 2104) with inner and outer pads that are computed once. Two plain hashes cost half as much as an Hmac object.
 */
class SigningKey {
  readonly secret: string;
  readonly day: string;
  readonly scope: string;
  /**
   * The input buffers of the inner and the outer hash of the HMAC. Each begins with its precomputed pad, and has space for the data after
   * it.
   */
  readonly #inner: Buffer;
  readonly #outer = Buffer.alloc(BLOCK_BYTES + DIGEST_BYTES, 0x5c);
  readonly #innerDigest = this.#outer.subarray(BLOCK_BYTES);

  constructor(secret: string, day: string, { region, service }: SigningScope) {
    const parts = [day, region, service, "aws4_request"];
    this.secret = secret;
    this.day = day;
    this.scope = parts.join("/");
    this.#inner = Buffer.alloc(BLOCK_BYTES + this.#toText(`${day}T000000Z`, "").length, 0x36);
    const key = parts.reduce<Buffer>((known, part) => createHmac("sha256", known).update(part).digest(), Buffer.from(`AWS4${secret}`));
    for (const [index, byte] of key.entries()) {
      this.#inner[index]! ^= byte;
      this.#outer[index]! ^= byte;
    }
  }

  /** Returns the signature of a canonical request, in hexadecimal. */
  sign(time: string, canonicalRequest: string): string {
    this.#inner.write(this.#toText(time, canonicalRequest), BLOCK_BYTES, "latin1");
    Bun.SHA256.hash(this.#inner, this.#innerDigest);
    return Bun.SHA256.hash(this.#outer, "hex");
  }

  /**
   * Returns the "string to sign" of AWS Signature Version 4. Its length is the same for all requests, so one buffer can be reused for it.
   */
  #toText(time: string, canonicalRequest: string): string {
    return `${ALGORITHM}\n${time}\n${this.scope}\n${Bun.SHA256.hash(canonicalRequest, "hex")}`;
  }
}
