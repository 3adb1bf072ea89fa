/** Parses the settings `console.connect.*`, which name the Kafka Connect cluster that the web console shows. */
import { mistake } from "../../base/trouble.ts";
import type { Config } from "../config.ts";
import type { TlsConfig } from "./listener-security.ts";

export interface ConnectSettings {
  /** The REST addresses of the workers, without credentials and without a slash at the end. */
  readonly urls: readonly string[];
  /** The value of the header Authorization. Never to be logged or shown. */
  readonly authorization: string | undefined;
  readonly truststore: TlsConfig["truststore"];
}

const URLS = "console.connect.urls";
const TRUSTSTORE = "console.connect.truststore.location";

/** Reads the settings `console.connect.*`. Returns undefined if `console.connect.urls` is empty. Throws the error "config-bad-value". */
export function readConnectSettings(config: Pick<Config, "get" | "getList">, source = "configuration"): ConnectSettings | undefined {
  const texts = config.getList(URLS);
  if (texts.length === 0) return undefined;
  // Error messages never quote the setting's value, because a URL may contain a password.
  const reject = (fault: string, remedy: string) => mistake("config-bad-value", `invalid setting ${URLS} (${source}): ${fault}`, remedy);
  if (texts.some((text) => text.includes("@")))
    throw reject("a URL has credentials", "put them into console.connect.username and console.connect.password");
  const urls = texts.map((text, index) => {
    const url = /^https?:\/\/[^\s;]+$/i.test(text) ? URL.parse(text) : null;
    if (url !== null && url.href === url.origin + url.pathname) return url.href.replace(/\/+$/, "");
    throw reject(
      `entry ${index + 1} is not the URL of a worker`,
      "list URLs without a query, such as http://connect-1:8083,http://connect-2:8083",
    );
  });
  const [username, password] = [config.get("console.connect.username"), config.get("console.connect.password")];
  if ((username === "") !== (password === "") || username.includes(":")) {
    const fault = "console.connect.username and console.connect.password are not valid for basic authentication";
    throw mistake("config-bad-value", fault, "set both or neither, and use a name without a colon");
  }
  return {
    urls: [...new Set(urls)],
    authorization: username === "" ? undefined : `Basic ${Buffer.from(`${username}:${password}`).toString("base64")}`,
    truststore: {
      location: config.get(TRUSTSTORE) || undefined,
      password: config.get("console.connect.truststore.password") || undefined,
      certificates: undefined,
      names: { location: TRUSTSTORE },
    },
  };
}
