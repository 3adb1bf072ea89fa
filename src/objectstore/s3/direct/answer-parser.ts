/**
 * Parses one HTTP/1.1 response (RFC 9112) from the chunks of a connection, in bounded memory.
 *
 * Invariant: a response is returned only when its end is certain. An ambiguous response is an error.
 *
 * Headers are parsed with plain loops. The CPU caches go cold between two responses, and then regular expressions, `split` and a Map cost
 * several times as much.
 */

import type { ObjectMarks } from "../s3-checksums.ts";

export interface HttpAnswer extends ObjectMarks {
  readonly status: number;
  readonly reason: string;
  readonly date: string | undefined;
  readonly contentRange: string | undefined;
  readonly versionId: string | undefined;
  readonly lastModified: string | undefined;
  readonly body: Uint8Array;
  /** The connection may carry another request. */
  readonly isReusable: boolean;
}

export class BadAnswer extends Error {
  override readonly name: string = "BadAnswer";
}

class LongAnswer extends BadAnswer {
  override readonly name = "LongAnswer";
}

/** The size limit for everything but the body: status lines, headers, chunk sizes and trailers. */
const MAX_FRAMING_BYTES = 64 * 1024;
const LF = 0x0a;
const CR = 0x0d;
const SPACE = 0x20;
const CHUNK_SIZE = /^([0-9a-f]{1,8})[ \t]*(?:;.*)?$/i;
const NO_BYTES = new Uint8Array(0);

type Expected = "status" | "header" | "body" | "chunk-size" | "chunk" | "chunk-end" | "trailer" | "close" | "nothing";

export class AnswerParser {
  readonly #maxBodyBytes: number;
  readonly #into: Uint8Array | undefined;
  #expected: Expected = "status";
  /** The beginning of a line whose end has not arrived. */
  #text = "";
  #framingBytes = 0;
  #status = 0;
  #reason = "";
  #isReusable = false;
  #length: string | undefined;
  #encoding: string | undefined;
  #date: string | undefined;
  #checksum: string | undefined;
  #etag: string | undefined;
  #encryption: string | undefined;
  #contentRange: string | undefined;
  #versionId: string | undefined;
  #lastModified: string | undefined;
  #body: Uint8Array = NO_BYTES;
  #filledBytes = 0;
  /** The number of bytes that are still expected of the body, or of the current chunk of a chunked body. */
  #leftBytes = 0;

  /** The buffer `into` receives the body if the response is successful, and its Content-Length equals the buffer's length. */
  constructor(maxBodyBytes: number, into?: Uint8Array) {
    this.#maxBodyBytes = maxBodyBytes;
    this.#into = into;
  }

  /** Parses the next chunk, and returns undefined if more bytes are needed. Throws BadAnswer. It keeps no view of `chunk`. */
  push(chunk: Buffer): HttpAnswer | undefined {
    let at = 0;
    while (at < chunk.length && this.#expected !== "nothing") {
      const isBody = this.#expected === "body" || this.#expected === "chunk" || this.#expected === "close";
      at = isBody ? this.#readBody(chunk, at) : this.#readLine(chunk, at);
    }
    return this.#expected === "nothing" ? this.#finish(this.#isReusable && at === chunk.length) : undefined;
  }

  /**
   * Called when the server closes the connection. Returns the response if it is an error response without a length, whose body ends with
   * the connection. A successful response may not end in this way, because a truncated body could not be detected.
   */
  end(): HttpAnswer | undefined {
    return this.#expected === "close" ? this.#finish(false) : undefined;
  }

  #finish(isReusable: boolean): HttpAnswer {
    const body = this.#filledBytes === this.#body.length ? this.#body : this.#body.subarray(0, this.#filledBytes);
    return {
      status: this.#status,
      reason: this.#reason,
      date: this.#date,
      checksum: this.#checksum,
      etag: this.#etag,
      encryption: this.#encryption,
      contentRange: this.#contentRange,
      versionId: this.#versionId,
      lastModified: this.#lastModified,
      body,
      isReusable,
    };
  }

  #readLine(chunk: Buffer, at: number): number {
    let end = at;
    while (end < chunk.length && chunk[end] !== LF) end++;
    this.#framingBytes += Math.min(end + 1, chunk.length) - at;
    if (this.#framingBytes > MAX_FRAMING_BYTES) throw new BadAnswer("the headers of the response are too long");
    const text = this.#text + chunk.toString("latin1", at, end);
    this.#text = end === chunk.length ? text : "";
    if (end === chunk.length) return end;
    if (text.charCodeAt(text.length - 1) !== CR) throw new BadAnswer("a line of the response does not end with CRLF");
    this.#takeLine(text.slice(0, -1));
    return end + 1;
  }

  #takeLine(line: string): void {
    if (this.#expected === "status") this.#takeStatus(line);
    else if (this.#expected === "header") this.#takeHeader(line);
    else if (this.#expected === "chunk-size") this.#takeChunkSize(line);
    else if (line === "") this.#expected = this.#expected === "trailer" ? "nothing" : "chunk-size";
    else if (this.#expected === "chunk-end") throw new BadAnswer("a chunk of the response is longer than its size");
  }

  #takeStatus(line: string): void {
    this.#isReusable = beginsWith(line, "http/1.1 ");
    this.#status = parseDigits(line.slice(9, 12));
    this.#reason = line.slice(13);
    const isHttp = (this.#isReusable || beginsWith(line, "http/1.0 ")) && (line.length === 12 || line[12] === " ");
    if (!isHttp || !(this.#status >= 100 && this.#status < 600) || this.#status === 101)
      throw new BadAnswer("the response is not HTTP/1.1");
    this.#expected = "header";
  }

  #takeHeader(line: string): void {
    if (line === "") {
      if (this.#status < 200) this.#expected = "status";
      else this.#beginBody(this.#length, this.#encoding);
      return;
    }
    let colon = 0;
    while (colon < line.length && line.charCodeAt(colon) > SPACE && line[colon] !== ":") colon++;
    if (colon === 0 || line[colon] !== ":") throw new BadAnswer("the response has a malformed header");
    if (this.#status < 200) return;
    if (beginsWith(line, "content-length:")) this.#length = addValue(this.#length, line, colon);
    else if (beginsWith(line, "transfer-encoding:")) this.#encoding = addValue(this.#encoding, line, colon);
    else if (beginsWith(line, "date:")) this.#date = addValue(this.#date, line, colon);
    else if (beginsWith(line, "x-amz-checksum-crc32c:")) this.#checksum = addValue(this.#checksum, line, colon);
    else if (beginsWith(line, "etag:")) this.#etag = addValue(this.#etag, line, colon);
    else if (beginsWith(line, "x-amz-server-side-encryption")) this.#encryption = addValue(undefined, line, colon);
    else if (beginsWith(line, "content-range:")) this.#contentRange = addValue(this.#contentRange, line, colon);
    else if (beginsWith(line, "x-amz-version-id:")) this.#versionId = addValue(this.#versionId, line, colon);
    else if (beginsWith(line, "last-modified:")) this.#lastModified = addValue(undefined, line, colon);
    else if (beginsWith(line, "connection:") && /\bclose\b/i.test(line)) this.#isReusable = false;
  }

  #beginBody(length: string | undefined, encoding: string | undefined): void {
    if (this.#status === 204 || this.#status === 304) this.#expected = "nothing";
    else if (encoding !== undefined) {
      if (length !== undefined || encoding.toLowerCase() !== "chunked")
        throw new BadAnswer("the response has an unknown transfer encoding");
      this.#expected = "chunk-size";
    } else if (length === undefined) {
      if (this.#status < 300) throw new BadAnswer("the response does not state its length");
      this.#expected = "close";
      this.#leftBytes = Number.POSITIVE_INFINITY;
    } else {
      this.#leftBytes = parseDigits(length);
      if (Number.isNaN(this.#leftBytes)) throw new BadAnswer("the response has a malformed length");
      if (this.#status < 300 && this.#leftBytes === this.#into?.length) this.#body = this.#into;
      this.#makeRoom(this.#leftBytes);
      this.#expected = this.#leftBytes === 0 ? "nothing" : "body";
    }
  }

  #takeChunkSize(line: string): void {
    const digits = CHUNK_SIZE.exec(line)?.[1];
    if (digits === undefined) throw new BadAnswer("the response has a malformed chunk");
    this.#leftBytes = Number.parseInt(digits, 16);
    this.#makeRoom(this.#leftBytes);
    this.#expected = this.#leftBytes === 0 ? "trailer" : "chunk";
  }

  #readBody(chunk: Buffer, at: number): number {
    const count = Math.min(this.#leftBytes, chunk.length - at);
    this.#makeRoom(count);
    chunk.copy(this.#body, this.#filledBytes, at, at + count);
    this.#filledBytes += count;
    this.#leftBytes -= count;
    if (this.#leftBytes === 0) this.#expected = this.#expected === "body" ? "nothing" : "chunk-end";
    return at + count;
  }

  #makeRoom(moreBytes: number): void {
    const neededBytes = this.#filledBytes + moreBytes;
    if (neededBytes > this.#maxBodyBytes) throw new LongAnswer(`the response is longer than ${this.#maxBodyBytes} bytes`);
    if (neededBytes <= this.#body.length) return;
    const larger = new Uint8Array(Math.min(this.#maxBodyBytes, Math.max(neededBytes, 2 * this.#body.length)));
    larger.set(this.#body);
    this.#body = larger;
  }
}

/** Returns whether `text` begins with `start`, ignoring the case of `text`. `start` must be in lower case. */
function beginsWith(text: string, start: string): boolean {
  if (text.length < start.length) return false;
  for (let index = 0; index < start.length; index++) {
    const code = text.charCodeAt(index);
    if ((code >= 0x41 && code <= 0x5a ? code + 0x20 : code) !== start.charCodeAt(index)) return false;
  }
  return true;
}

/** Returns the trimmed value of a header line. If the header is repeated, the value is appended to `earlier` after a comma. */
function addValue(earlier: string | undefined, line: string, colon: number): string {
  let [start, end] = [colon + 1, line.length];
  while (start < end && line.charCodeAt(start) <= SPACE) start++;
  while (start < end && line.charCodeAt(end - 1) <= SPACE) end--;
  return earlier === undefined ? line.slice(start, end) : `${earlier}, ${line.slice(start, end)}`;
}

/** NaN unless the text consists of decimal digits. */
function parseDigits(text: string): number {
  let value = text === "" ? Number.NaN : 0;
  for (let index = 0; index < text.length; index++) {
    const digit = text.charCodeAt(index) - 0x30;
    value = digit >= 0 && digit <= 9 ? value * 10 + digit : Number.NaN;
  }
  return value;
}
