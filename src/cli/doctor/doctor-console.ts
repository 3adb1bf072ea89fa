/** `weir doctor`: who can use the console and the schema registry, and whether the console reaches its OpenID provider and Kafka Connect. */
import type { World } from "../../broker/world.ts";
import type { Config } from "../../config/config.ts";
import { readConnectSettings } from "../../config/security/connect-settings.ts";
import { describeConsole, readConsoleAccess } from "../../config/security/console-access.ts";
import { listHttpListeners } from "../../config/security/http-listeners.ts";
import { isSafeUrl, limitsStrangers, readOidcSettings } from "../../config/security/oidc-settings.ts";
import { isLoopbackHost } from "../../config/values.ts";
import { counted } from "../output.ts";
import { type Check, failedBy, ok, warning } from "./doctor-rows.ts";

const CONNECT_ROW = "Kafka Connect";
const SSO_ROW = "single sign-on";

/** Returns a row for each HTTP listener. `httpPort` is the port on which the running broker actually listens. */
export function checkConsole(config: Config, httpPort?: number): readonly Check[] {
  return listHttpListeners(config).map(({ name, host, port }) => {
    const [row, detail] = [
      name === "http" ? "console" : "schema registry",
      describeConsole(config, name === "http" ? (httpPort ?? port) : port, name),
    ];
    if (readConsoleAccess(config, name).mode !== "open" || isLoopbackHost(host)) return ok(row, detail);
    return warning(row, `${detail} to everybody who reaches the port`, "set console.access=login, unless the network protects it");
  });
}

/** Checks that the OpenID provider responds, and accepts this client. Returns no row without `console.oidc.issuer`. */
export async function checkSingleSignOn(config: Config, { sendHttp }: Pick<World, "sendHttp">): Promise<readonly Check[]> {
  const settings = readOidcSettings(config);
  if (settings === undefined) return [];
  const { OpenIdProvider } = await import("../../console/sso/openid-provider.ts");
  try {
    await new OpenIdProvider(settings, sendHttp).check();
  } catch (error) {
    return [failedBy(SSO_ROW, error, "check the settings console.oidc.*")];
  }
  const detail = `${settings.issuer} responds. It must allow the redirect URI ${settings.redirectUrl}`;
  if (!settings.takesOthers || limitsStrangers(config)) return [ok(SSO_ROW, detail)];
  return [
    warning(
      SSO_ROW,
      `${detail}. No ACLs limit its accounts`,
      "list those who may log in in console.oidc.users, or limit them at the provider",
    ),
  ];
}

/** Returns a row for each of `console.connect.urls`. A broker works without Connect, so a failure is only a warning. */
export async function checkConnect(config: Config, world: Pick<World, "sendHttp" | "clock">): Promise<readonly Check[]> {
  const settings = readConnectSettings(config);
  if (settings === undefined) return [];
  const { ConnectClient } = await import("../../console/api/connect/connect-client.ts");
  const check = async (url: string): Promise<Check> => {
    try {
      const { length } = await new ConnectClient({ ...settings, urls: [url] }, world).readConnectors();
      const detail = `${url} has ${counted(length, "connector")}`;
      if (settings.authorization === undefined || isSafeUrl(new URL(url))) return ok(CONNECT_ROW, detail);
      return warning(CONNECT_ROW, `${detail}. The password is sent without encryption`, "use https: in console.connect.urls");
    } catch (error) {
      return { ...failedBy(CONNECT_ROW, error, "check the settings console.connect.*"), verdict: "warning" };
    }
  };
  return Promise.all(settings.urls.map(check));
}
