/** Protects the HTTP listener against cross-site requests and DNS rebinding, by the headers Host, Origin and Sec-Fetch-Site. */
import { tryParseAddress } from "../../base/ip-address.ts";
import type { Config } from "../../config/config.ts";
import { parseHost, readAccessSetting, readConsoleAccess } from "../../config/security/console-access.ts";
import { readConsoleUrl } from "../../config/security/console-url.ts";
import { getHttpListener, type HttpListenerName } from "../../config/security/http-listeners.ts";
import type { Refusal } from "./refusal.ts";

const PROXY_HEADERS = ["forwarded", "x-forwarded-for", "x-forwarded-host", "x-real-ip"];

const quote = (text: string): string => JSON.stringify(text.slice(0, 200));

export class ForeignPages {
  /** The entries of `console.hosts`. */
  readonly #listed: readonly string[];
  /** The entries of `console.hosts`, and the host of `console.url`. */
  readonly #hosts: readonly string[];
  readonly #names: ReadonlySet<string | undefined>;
  readonly #isOpen: boolean;
  /**
   * Whether requests that came through a proxy are rejected. A proxy that publishes /metrics of a loopback listener must not publish the
   * console by accident.
   */
  readonly #refusesProxies: boolean;
  readonly #what: string;
  readonly #hasAssets: boolean;

  /** `what` is the name by which rejection messages refer to the protected service. */
  constructor(config: Config, listener: HttpListenerName = "http", what = "the console") {
    this.#what = what;
    this.#hasAssets = listener === "http";
    this.#listed = config.getList("console.hosts").map((host) => host.toLowerCase());
    const url = listener === "http" ? readConsoleUrl(config) : undefined;
    this.#hosts = url === undefined ? this.#listed : [...this.#listed, new URL(url.origin).host];
    const own = [getHttpListener(config, listener), ...config.advertisedListeners].map((each) => each?.host.toLowerCase());
    this.#names = new Set(["localhost", ...own, ...this.#hosts.map((host) => parseHost(host)?.hostname)]);
    this.#isOpen = readConsoleAccess(config, listener).mode === "open";
    this.#refusesProxies = readAccessSetting(config, listener) === "auto" && this.#hosts.length === 0;
  }

  /** Checks the Host and Origin headers of a request. Returns the reason to reject the request, or undefined if it is allowed. */
  check(request: Request): Refusal | undefined {
    return (this.#isOpen ? this.#checkHost(request) : undefined) ?? this.#checkOrigin(request);
  }

  #describeSetting(host: string): string {
    if (host.length > 260 || parseHost(host) === null) return "add it to console.hosts";
    return `set console.hosts=${[...this.#listed, host.toLowerCase()].join()} and restart the broker`;
  }

  /**
   * Rejects requests for an unknown host name, because an attacker can make a name resolve to this broker (DNS rebinding). IP addresses are
   * allowed, because the attack needs a name. A console that requires a login skips this check, because browsers do not send its
   * credentials to another host name.
   */
  #checkHost({ headers }: Request): Refusal | undefined {
    const host = headers.get("host") ?? "";
    const name = parseHost(host)?.hostname;
    if (name === undefined || !(this.#names.has(name) || tryParseAddress(name) !== undefined)) {
      return {
        status: 403,
        code: "unknown-host",
        title: "This name is not known",
        message: `${this.#what} is open without a login (console.access), so it rejects requests for the host name ${quote(host)}`,
        remedy: `use localhost or the broker's IP address. If the name is yours, ${this.#describeSetting(host)}`,
      };
    }
    if (!this.#refusesProxies || !PROXY_HEADERS.some((header) => headers.has(header))) return undefined;
    return {
      status: 403,
      code: "unknown-proxy",
      title: "The console is not open to a proxy",
      message: `with console.access=auto ${this.#what} is open only to this machine, and this request came through a proxy`,
      remedy: "set console.access=login, or name the proxy in console.hosts if it checks its users itself",
    };
  }

  #checkOrigin({ method, url, headers }: Request): Refusal | undefined {
    // Static files under /assets/ are served to every origin, because browsers also send the Origin header when they load a script. These
    // files hold no data. Without them, the console could not even show that an API request was rejected.
    if (this.#hasAssets && method === "GET" && new URL(url).pathname.startsWith("/assets/")) return undefined;
    const [site, origin] = [headers.get("sec-fetch-site"), headers.get("origin")];
    const isLink = method === "GET" && headers.get("sec-fetch-mode") === "navigate" && headers.get("sec-fetch-dest") === "document";
    const isOwnSite = site === null || site === "same-origin" || site === "none";
    const host = URL.parse(origin ?? "")?.host;
    const isOwnOrigin = origin === null || (!!host && (host === headers.get("host")?.toLowerCase() || this.#hosts.includes(host)));
    if (isLink || (isOwnSite && isOwnOrigin)) return undefined;
    // The rejection tells the operator to add the page's host to `console.hosts`. It does not name that host if the browser says, in
    // Sec-Fetch-Site, that the page belongs to another site.
    const setting = this.#describeSetting(isOwnSite ? (host ?? "") : "");
    return {
      status: 403,
      code: "foreign-origin",
      title: "Another site sent this request",
      message: `${this.#what} takes no requests from other web pages${origin === null ? "" : `, such as ${quote(origin)}`}`,
      remedy: `if that is the console's own address behind a proxy, ${setting}`,
    };
  }
}
