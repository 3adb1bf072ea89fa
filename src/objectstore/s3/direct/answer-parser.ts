/**
 * Reads one HTTP/1.1 response (RFC 9112) from the chunks of a connection, in bounded memory.
 *
 * Invariant: an answer is returned only when its end is certain. Whatever could be read in two ways is an error.
 */

export interface HttpAnswer {
  readonly status: number;
  readonly reason: string;
  /** Names in lower case. Repeated headers are joined by commas. */
  readonly headers: ReadonlyMap<string, string>;
  readonly body: Uint8Array;
  /** The connection may carry another request. */
  readonly isReusable: boolean;
}

export class BadAnswer extends Error {
  override readonly name = "BadAnswer";
}

/** For all that is not the body: status lines, headers, the sizes of chunks and trailers. */
const MAX_FRAMING_BYTES = 64 * 1024;
const STATUS_LINE = /^HTTP\/1\.([01]) ([1-5]\d\d)(?: (.*))?$/;
const HEADER_NAME = /^[\w!#$%&'*+.^`|~-]+$/;
const CHUNK_SIZE = /^([0-9a-f]{1,8})[ \t]*(?:;.*)?$/i;
const NO_BYTES = new Uint8Array(0);

type Expected = "head" | "body" | "chunk-size" | "chunk" | "chunk-end" | "trailer" | "close" | "nothing";

export class AnswerParser {
  readonly #maxBodyBytes: number;
  readonly #into: Uint8Array | undefined;
  readonly #headers = new Map<string, string>();
  #expected: Expected = "head";
  /** The beginning of a head or a line whose end has not arrived. */
  #text = "";
  #framingBytes = 0;
  #status = 0;
  #reason = "";
  #isReusable = false;
  #body: Uint8Array = NO_BYTES;
  #filledBytes = 0;
  /** Of the body or of the present chunk. */
  #leftBytes = 0;

  /** `into` receives the body of a success that announces exactly its length. */
  constructor(maxBodyBytes: number, into?: Uint8Array) {
    this.#maxBodyBytes = maxBodyBytes;
    this.#into = into;
  }

  /** Undefined: more is needed. Throws BadAnswer. It keeps no view of `chunk`. */
  push(chunk: Buffer): HttpAnswer | undefined {
    let at = 0;
    while (at < chunk.length && this.#expected !== "nothing") {
      const isBody = this.#expected === "body" || this.#expected === "chunk" || this.#expected === "close";
      at = isBody ? this.#readBody(chunk, at) : this.#readText(chunk, at);
    }
    return this.#expected === "nothing" ? this.#finish(this.#isReusable && at === chunk.length) : undefined;
  }

  /** The connection has ended. Only a failure may end in this way, because nobody can tell whether its body was cut. */
  end(): HttpAnswer | undefined {
    return this.#expected === "close" ? this.#finish(false) : undefined;
  }

  #finish(isReusable: boolean): HttpAnswer {
    const body = this.#filledBytes === this.#body.length ? this.#body : this.#body.subarray(0, this.#filledBytes);
    return { status: this.#status, reason: this.#reason, headers: this.#headers, body, isReusable };
  }

  #readText(chunk: Buffer, at: number): number {
    const ending = this.#expected === "head" ? "\r\n\r\n" : "\r\n";
    while (at < chunk.length) {
      // An ending may have begun in the previous chunk. Then the text is taken line by line.
      const found = this.#text === "" ? chunk.indexOf(ending, at, "latin1") : -1;
      const end = found >= 0 ? found + ending.length : chunk.indexOf(0x0a, at) + 1 || chunk.length;
      this.#framingBytes += end - at;
      if (this.#framingBytes > MAX_FRAMING_BYTES) throw new BadAnswer("the headers of the answer are too long");
      const text = this.#text + chunk.toString("latin1", at, end);
      at = end;
      this.#text = text.endsWith(ending) ? "" : text;
      if (this.#text !== "") continue;
      this.#takeText(text.slice(0, -ending.length));
      break;
    }
    return at;
  }

  #takeText(text: string): void {
    if (this.#expected === "head") this.#takeHead(text);
    else if (this.#expected === "chunk-size") this.#takeChunkSize(text);
    else if (text === "") this.#expected = this.#expected === "trailer" ? "nothing" : "chunk-size";
    else if (this.#expected === "chunk-end") throw new BadAnswer("a chunk of the answer is longer than its size");
  }

  #takeHead(text: string): void {
    const lines = text.split("\r\n");
    const first = STATUS_LINE.exec(lines[0]!);
    if (first === null || first[2] === "101") throw new BadAnswer("the answer is not HTTP/1.1");
    this.#status = Number(first[2]);
    if (this.#status < 200) return;
    this.#reason = first[3] ?? "";
    const headers = this.#headers;
    for (let index = 1; index < lines.length; index++) {
      const line = lines[index]!;
      const name = line.slice(0, Math.max(0, line.indexOf(":"))).toLowerCase();
      if (!HEADER_NAME.test(name) || line.includes("\n")) throw new BadAnswer("the answer has a malformed header");
      const [earlier, value] = [headers.get(name), line.slice(name.length + 1).trim()];
      headers.set(name, earlier === undefined ? value : `${earlier}, ${value}`);
    }
    this.#isReusable = first[1] === "1" && !/\bclose\b/i.test(headers.get("connection") ?? "");
    this.#beginBody(headers.get("content-length"), headers.get("transfer-encoding"));
  }

  #beginBody(length: string | undefined, encoding: string | undefined): void {
    if (this.#status === 204 || this.#status === 304) this.#expected = "nothing";
    else if (encoding !== undefined) {
      if (length !== undefined || encoding.toLowerCase() !== "chunked") throw new BadAnswer("the answer has an unknown transfer encoding");
      this.#expected = "chunk-size";
    } else if (length === undefined) {
      if (this.#status < 300) throw new BadAnswer("the answer does not state its length");
      this.#expected = "close";
      this.#leftBytes = Number.POSITIVE_INFINITY;
    } else {
      if (!/^\d{1,15}$/.test(length)) throw new BadAnswer("the answer has a malformed length");
      this.#leftBytes = Number(length);
      if (this.#status < 300 && this.#leftBytes === this.#into?.length) this.#body = this.#into;
      this.#makeRoom(this.#leftBytes);
      this.#expected = this.#leftBytes === 0 ? "nothing" : "body";
    }
  }

  #takeChunkSize(line: string): void {
    const digits = CHUNK_SIZE.exec(line)?.[1];
    if (digits === undefined) throw new BadAnswer("the answer has a malformed chunk");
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
    if (neededBytes > this.#maxBodyBytes) throw new BadAnswer(`the answer is longer than ${this.#maxBodyBytes} bytes`);
    if (neededBytes <= this.#body.length) return;
    const larger = new Uint8Array(Math.min(this.#maxBodyBytes, Math.max(neededBytes, 2 * this.#body.length)));
    larger.set(this.#body);
    this.#body = larger;
  }
}
