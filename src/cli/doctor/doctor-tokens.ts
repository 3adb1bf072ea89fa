/** `weir doctor`: whether the key set (JWKS) that verifies OAUTHBEARER tokens can be read. */
import type { World } from "../../broker/world.ts";
import type { Config } from "../../config/config.ts";
import { readKeySet } from "../../security/sasl/signing-keys.ts";
import { type Check, failedBy, ok } from "./doctor-rows.ts";

const REMEDY =
  "check sasl.oauthbearer.jwks.endpoint.url; for a private authority, set ssl.truststore.location in listener.name.NAME.oauthbearer.sasl.jaas.config";

/** Returns one row for each listener with OAUTHBEARER. */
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
      rows.push(failedBy(name, error, REMEDY));
    }
  }
  return rows;
}
