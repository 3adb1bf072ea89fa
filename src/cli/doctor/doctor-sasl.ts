/**
 * `weir doctor`: checks what SASL logins depend on outside the broker. GSSAPI needs the Kerberos library and a keytab. OAUTHBEARER needs
 * the keys that verify tokens.
 */
import type { World } from "../../broker/world.ts";
import type { Config } from "../../config/config.ts";
import { openKerberosService } from "../../security/sasl/gssapi-exchange.ts";
import { readKeySet } from "../../security/sasl/signing-keys.ts";
import { type Check, failedBy, ok, warning } from "./doctor-rows.ts";

const KEYS_REMEDY =
  "check sasl.oauthbearer.jwks.endpoint.url; for a private authority, set ssl.truststore.location in listener.name.NAME.oauthbearer.sasl.jaas.config";

/** Checks the library, the keytab and the principal of each listener with GSSAPI. The KDC is not asked, because a broker never does. */
export async function checkKerberos(
  config: Pick<Config, "listeners" | "advertisedListeners">,
  { getGssapi }: Pick<World, "getGssapi">,
): Promise<readonly Check[]> {
  const rows: Check[] = [];
  for (const { name: listener, security } of config.listeners) {
    const kerberos = security?.sasl?.kerberos;
    if (kerberos === undefined) continue;
    const name = `Kerberos ${listener}`;
    try {
      const { realm } = await openKerberosService(getGssapi(), listener, kerberos);
      const { principal, keytab = "the default keytab" } = kerberos;
      const [own = ""] = principal.split("@");
      const host = config.advertisedListeners.find((each) => each.name === listener)?.host ?? "";
      const [asked] = (await getGssapi().nameService(kerberos.serviceName ?? own.split("/")[0] ?? "", host)).split("@");
      const remedy = "advertise the host name of the principal, and give sasl.kerberos.service.name its first component";
      rows.push(
        asked === own
          ? ok(name, `${keytab} has a key of ${principal}, and the default realm is ${realm}`)
          : warning(name, `clients will ask for a ticket for ${asked}, but the broker is ${principal}`, remedy),
      );
    } catch (error) {
      rows.push(failedBy(name, error, "check the JAAS entry for GSSAPI"));
    }
  }
  return rows;
}

/** Checks for each listener with OAUTHBEARER that the key set (JWKS) that verifies its tokens can be read. */
export async function checkTokenKeys(config: Pick<Config, "listeners">, { askWeb }: Pick<World, "askWeb">): Promise<readonly Check[]> {
  const rows: Check[] = [];
  for (const { name: listener, security } of config.listeners) {
    const oauth = security?.sasl?.oauth;
    if (oauth === undefined) continue;
    const name = `token keys ${listener}`;
    try {
      const { keys } = (await readKeySet(oauth, askWeb)).jwks();
      rows.push(ok(name, `${keys.length} from ${oauth.shownKeysUrl}`));
    } catch (error) {
      rows.push(failedBy(name, error, KEYS_REMEDY));
    }
  }
  return rows;
}
