/** Builds the URLs of one OSS bucket, and signs requests with OSS Signature V4. The signature covers Content-MD5 instead of the payload. */
import { createHmac, hash } from "node:crypto";
import { encodeUrlPart, type HttpRequest } from "../http/send-request.ts";
import { getBucketUrl, type OssBucket } from "./oss-bucket.ts";
import type { OssKeys } from "./oss-credentials.ts";

const ALGORITHM = "OSS4-HMAC-SHA256";
const UNSIGNED = "UNSIGNED-PAYLOAD";

export class OssSigner {
  readonly #place: OssBucket;
  readonly #bucketUrl: string;
  /** The cached signing key. It changes once a day, and when the secret changes. */
  #derived: { readonly scope: string; readonly secret: string; readonly key: Buffer | string } | undefined;

  constructor(place: OssBucket) {
    this.#place = place;
    this.#bucketUrl = getBucketUrl(place);
  }

  /**
   * Returns a URL in the canonical form that `sign` needs. The key "" means the bucket itself. The value "" gives a parameter without a
   * value.
   */
  toUrl(key: string, query: Readonly<Record<string, string | undefined>> = {}): string {
    const parameters = Object.keys(query)
      .sort()
      .flatMap((name) => {
        const value = query[name];
        if (value === undefined) return [];
        return value === "" ? name : `${name}=${encodeUrlPart(value)}`;
      });
    return `${this.#bucketUrl}/${encodeUrlPart(key).replaceAll("%2F", "/")}${parameters.length === 0 ? "" : "?"}${parameters.join("&")}`;
  }

  /** Returns the request with its signature headers. The request's URL must come from `toUrl`. */
  sign({ method, url, headers: given }: HttpRequest, keys: OssKeys, wallMs: number): HttpRequest {
    const time = new Date(wallMs).toISOString().replace(/[-:]|\.\d+/g, "");
    const headers: Record<string, string> = { ...given, "x-oss-content-sha256": UNSIGNED, "x-oss-date": time };
    if (keys.securityToken !== undefined) headers["x-oss-security-token"] = keys.securityToken;
    const [path, query = ""] = url.slice(this.#bucketUrl.length).split("?");
    const signed = Object.keys(headers)
      .filter((name) => name.startsWith("x-oss-") || name === "content-md5" || name === "content-type")
      .sort()
      .map((name) => `${name}:${headers[name]}\n`);
    // The empty string is the canonical request's list of additional signed headers. Weir has none.
    const canonical = [method, `/${this.#place.bucket}${path}`, query, signed.join(""), "", UNSIGNED].join("\n");
    const scope = `${time.slice(0, 8)}/${this.#place.region}/oss/aliyun_v4_request`;
    const signature = createHmac("sha256", this.#deriveKey(scope, keys.accessKeySecret))
      .update([ALGORITHM, time, scope, hash("sha256", canonical)].join("\n"))
      .digest("hex");
    headers.authorization = `${ALGORITHM} Credential=${keys.accessKeyId}/${scope},Signature=${signature}`;
    return { method, url, headers };
  }

  #deriveKey(scope: string, secret: string): Buffer | string {
    if (this.#derived?.scope !== scope || this.#derived.secret !== secret) {
      let key: Buffer | string = `aliyun_v4${secret}`;
      for (const part of scope.split("/")) key = createHmac("sha256", key).update(part).digest();
      this.#derived = { scope, secret, key };
    }
    return this.#derived.key;
  }
}
