/** Describes how query engines reach the Iceberg tables of this cluster, for `table-request.ts`. */
import type { Config } from "../../config/config.ts";
import { readAuthorizerSettings } from "../../config/security/authorizer-settings.ts";
import { readConsoleAccess } from "../../config/security/console-access.ts";
import type { OutsideCatalogConfig } from "../../config/tables/table-config.ts";
import type { ConfigSource } from "../../metadata/maps/metadata-map.ts";
import type { CatalogLogin, TableReading } from "../../protocol/tables/table-calls.ts";
import { CREDENTIALS } from "../../security/credential-store.ts";

export function describeReading(config: Config, image: ConfigSource, principal: string): TableReading {
  const { catalog, store, credentialsRole } = config.table;
  if (catalog !== undefined) {
    return { outside: { uri: catalog.uri, warehouse: catalog.warehouse }, login: toOutsideLogin(catalog), files: "vended" };
  }
  const isBucket = store.keptIn === "region";
  return {
    outside: null,
    login: chooseLogin(config, image, principal),
    files: credentialsRole ? "vended" : isBucket ? store.access : "folder",
    ...(isBucket ? { scheme: store.uri.slice(0, store.uri.indexOf(":")) } : {}),
  };
}

function toOutsideLogin({ auth, oauth2Uri, oauth2Scope, signingName }: OutsideCatalogConfig): CatalogLogin {
  if (auth === "oauth2") return { kind: auth, uri: oauth2Uri, scope: oauth2Scope };
  return auth === "sigv4" ? { kind: auth, signingName } : { kind: auth === "bearer" ? "token" : "none" };
}

/**
 * Returns how a query engine should log in to the built-in Iceberg catalog. An HTTP listener that needs no login accepts one only if the
 * cluster has an authorizer.
 */
function chooseLogin(config: Config, image: ConfigSource, principal: string): CatalogLogin {
  const user = principal.replace(/^User:/, "");
  const isOpen = readConsoleAccess(config).mode === "open";
  if (isOpen && (user === "ANONYMOUS" || readAuthorizerSettings(config) === undefined)) return { kind: "none" };
  if (!config.getBoolean("http.passwords.enable")) return { kind: "token" };
  if (CREDENTIALS.getTexts(image, user).size > 0) return { kind: "password", user };
  return { kind: config.listeners.some(({ security }) => security?.sasl?.oauth !== undefined) ? "token" : "password" };
}
