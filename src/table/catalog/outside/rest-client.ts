/**
 * Sends requests to an external Iceberg REST catalog. It takes the URL prefix and default properties from the catalog's `/v1/config`
 * endpoint. A request is retried only if the catalog rejects its credentials, or refuses to hand out storage credentials.
 */
import { isObject } from "../../../base/text/json.ts";
import type { Trouble } from "../../../base/trouble.ts";
import { MAX_METADATA_BYTES, printLongJson } from "../../iceberg/metadata-file.ts";
import { isLoginRefused, type Login, type LoginParts, makeLogin } from "./logins.ts";
import { catalogTrouble, isUnavailable, type RestAnswer, sendRest } from "./rest-web.ts";

export type Properties = Readonly<Record<string, string>>;

export interface RestCall {
  /** The request path, such as "namespaces/weir/tables". It is appended to the catalog's base URL. */
  readonly path: string;
  /** A request without a body is a GET. */
  readonly body?: object;
  /** Whether to ask the catalog for temporary credentials to the table's object storage (Iceberg's "vended credentials"). */
  readonly wantsAccess?: boolean;
}

interface Session {
  /** The catalog's base URL: its URI, then `/v1`, then the `prefix` property from its `/v1/config` response, if there is one. */
  readonly url: string;
  /** The properties from the catalog's `/v1/config` response, with its `overrides` applied over its `defaults`. */
  readonly properties: Properties;
}

export const SESSION_MS = 900_000;
const MAX_ANSWER_BYTES = MAX_METADATA_BYTES + 1024 ** 2;

/** Converts a JSON object to properties. Members that are not strings, numbers or booleans are left out. */
export function toProperties(value: unknown): Properties {
  const entries = isObject(value) ? Object.entries(value) : [];
  return Object.fromEntries(entries.filter(([, member]) => typeof member !== "object").map(([name, member]) => [name, String(member)]));
}

/** Percent-encodes text in the same way as the canonical request of AWS Signature Version 4. */
const escapeAll = (text: string): string =>
  encodeURIComponent(text.toWellFormed()).replace(/[!'()*]/g, (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`);

export class RestClient {
  readonly #parts: LoginParts;
  readonly #login: Login;
  #session: { readonly opening: Promise<Session>; readonly endMs: number } | undefined;

  constructor(parts: LoginParts) {
    this.#parts = parts;
    this.#login = makeLogin(parts);
  }

  /** Sends a request, and resolves with the response whatever its status. Rejects with a Trouble. */
  async call({ path, body, wantsAccess = false }: RestCall): Promise<RestAnswer & Pick<Session, "properties">> {
    const { url, properties } = await this.#open();
    let answer = await this.#send(`${url}/${path}`, body, wantsAccess);
    // A catalog may reject the whole request because it cannot or must not hand out storage credentials. So the request is repeated without
    // asking for them. The broker may have credentials of its own for the store.
    if (wantsAccess && (answer.status === 403 || (answer.status === 400 && /credential|delegation|vend/i.test(answer.errorMessage))))
      answer = await this.#send(`${url}/${path}`, body, false);
    return { ...answer, properties };
  }

  /** Creates the Trouble for a response that the caller cannot use. `permission` is what the request needs, such as "create tables". */
  toTrouble({ status, body, description }: RestAnswer, permission: string): Trouble {
    const fail = (code: Parameters<typeof catalogTrouble>[0], remedy: string) => catalogTrouble(code, description, remedy);
    if (isLoginRefused(status)) return fail("login-refused", this.#login.remedy);
    if (status === 403) return fail("login-refused", `Allow the broker to ${permission} in the catalog. ${this.#login.remedy}`);
    if (isUnavailable(status)) return fail("unavailable", "Check the catalog. The table continues when it responds again.");
    if (body !== undefined && status >= 400 && status !== 404)
      return fail("refused", "See the catalog's response in this line, and its log.");
    // The catalog's URL prefix may have changed, so the next request reads `/v1/config` again.
    this.#session = undefined;
    return fail("unavailable", "Check table.catalog.uri and table.catalog.warehouse. Weir follows no redirect.");
  }

  #open(): Promise<Session> {
    const nowMs = this.#parts.clock.monotonicMs();
    if (this.#session !== undefined && nowMs < this.#session.endMs) return this.#session.opening;
    const opening = this.#readConfig().catch((error: unknown) => {
      if (this.#session?.opening === opening) this.#session = undefined;
      throw error;
    });
    this.#session = { opening, endMs: nowMs + SESSION_MS };
    return opening;
  }

  async #readConfig(): Promise<Session> {
    const { uri, warehouse } = this.#parts.config;
    const answer = await this.#send(`${uri}/v1/config${warehouse === undefined ? "" : `?warehouse=${escapeAll(warehouse)}`}`);
    if (answer.status === 400 && answer.body !== undefined)
      throw catalogTrouble("refused", answer.description, "Check table.catalog.warehouse.");
    if (answer.status !== 200 || answer.body === undefined) throw this.toTrouble(answer, "use the warehouse");
    const overrides = toProperties(answer.body.overrides);
    const properties = { ...toProperties(answer.body.defaults), ...overrides };
    // The catalog may override its URI. The override is followed only within the configured origin, because the broker's credentials must
    // not reach another server. Also, a catalog behind a proxy often names an address that only it can reach.
    const moved = URL.parse(overrides.uri ?? "");
    const base = moved?.origin === new URL(uri).origin ? moved.origin + moved.pathname.replace(/\/+$/, "") : uri;
    // The catalog's `prefix` property is already percent-encoded, and may contain slashes. So `%` and `/` are kept, and only other unsafe
    // characters are escaped.
    const parts = (properties.prefix ?? "").split("/").filter((part) => part !== "");
    const url = [base, "v1", ...parts.map((part) => part.replace(/[^\w.~:%-]+/g, escapeAll))].join("/");
    if (URL.parse(url)?.href !== url || url.length > 2_000) {
      throw catalogTrouble("refused", `the catalog at ${uri} names a prefix that is no part of a URL`, "Correct the catalog's settings.");
    }
    return { url, properties };
  }

  async #send(url: string, body?: object, wantsAccess = false): Promise<RestAnswer> {
    const request = {
      url,
      method: body === undefined ? "GET" : "POST",
      headers: {
        accept: "application/json",
        ...(body === undefined ? {} : { "content-type": "application/json" }),
        ...(wantsAccess ? { "x-iceberg-access-delegation": "vended-credentials" } : {}),
      },
      body: Buffer.from(body === undefined ? "" : printLongJson(body)),
    };
    for (let attempt = 1; ; attempt++) {
      const signed = await this.#login.sign(request);
      const answer = await sendRest(this.#parts, signed, "table.catalog.uri", MAX_ANSWER_BYTES);
      if (this.#login.noteAnswer?.(signed, answer.status) !== true || attempt === 2) return answer;
    }
  }
}
