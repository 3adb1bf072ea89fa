/** `weir doctor`: whether the console's OpenID provider responds, and accepts this client. */
import type { World } from "../../broker/world.ts";
import type { Config } from "../../config/config.ts";
import { limitsStrangers, readOidcSettings } from "../../config/security/oidc-settings.ts";
import { type Check, failedBy, ok, warning } from "./doctor-rows.ts";

const ROW = "single sign-on";

/** Returns no row without `console.oidc.issuer`. */
export async function checkSingleSignOn(config: Config, { sendHttp }: Pick<World, "sendHttp">): Promise<readonly Check[]> {
  const settings = readOidcSettings(config);
  if (settings === undefined) return [];
  const { OpenIdProvider } = await import("../../console/sso/openid-provider.ts");
  try {
    await new OpenIdProvider(settings, sendHttp).check();
  } catch (error) {
    return [failedBy(ROW, error, "check the settings console.oidc.*")];
  }
  const detail = `${settings.issuer} responds. It must allow the redirect URI ${settings.redirectUrl}`;
  if (!settings.takesOthers || limitsStrangers(config)) return [ok(ROW, detail)];
  return [
    warning(ROW, `${detail}. No ACLs limit its accounts`, "list those who may log in in console.oidc.users, or limit them at the provider"),
  ];
}
