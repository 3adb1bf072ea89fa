/** Provides the operating system's Kerberos library (GSSAPI) to brokers and CLI commands. Its code is loaded only on first use. */
import type { Gssapi } from "../base/gssapi.ts";
import { readProcessEnvironment } from "../base/system/process-environment.ts";
import { SystemClock } from "../base/system/system-clock.ts";
import { readSystemProperties } from "../config/security/java-options.ts";
import { KRB5_PROPERTY } from "../config/security/kerberos-settings.ts";

let gssapi: Gssapi | undefined;

/** Returns the system's Kerberos (GSSAPI) library. It is a singleton, because the library has one configuration for the whole process. */
export function getSystemGssapi(): Gssapi {
  if (gssapi !== undefined) return gssapi;
  const { SystemGssapi }: typeof import("../native/system-gssapi.ts") = require("../native/system-gssapi.ts");
  const environment = readProcessEnvironment();
  const configPath = readSystemProperties(environment).get(KRB5_PROPERTY)?.value || undefined;
  gssapi = new SystemGssapi(new SystemClock(), configPath, environment.KRB5RCACHENAME || undefined);
  return gssapi;
}
