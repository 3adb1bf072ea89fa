/** `weir doctor`: whether each worker of Kafka Connect lists its connectors for the console. */

import type { World } from "../../broker/world.ts";
import type { Config } from "../../config/config.ts";
import { readConnectSettings } from "../../config/security/connect-settings.ts";
import { isSafeUrl } from "../../config/security/oidc-settings.ts";
import { counted } from "../output.ts";
import { type Check, failedBy, ok, warning } from "./doctor-rows.ts";

const ROW = "Kafka Connect";

/** Returns a row for each of `console.connect.urls`. A broker works without Connect, so a failure is only a warning. */
export async function checkConnect(config: Config, world: Pick<World, "sendHttp" | "clock">): Promise<readonly Check[]> {
  const settings = readConnectSettings(config);
  if (settings === undefined) return [];
  const { ConnectClient } = await import("../../console/api/connect/connect-client.ts");
  const check = async (url: string): Promise<Check> => {
    try {
      const { length } = await new ConnectClient({ ...settings, urls: [url] }, world).readConnectors();
      const detail = `${url} has ${counted(length, "connector")}`;
      if (settings.authorization === undefined || isSafeUrl(new URL(url))) return ok(ROW, detail);
      return warning(ROW, `${detail}. The password is sent without encryption`, "use https: in console.connect.urls");
    } catch (error) {
      return { ...failedBy(ROW, error, "check the settings console.connect.*"), verdict: "warning" };
    }
  };
  return Promise.all(settings.urls.map(check));
}
