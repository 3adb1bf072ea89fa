/** Parses Kafka's client settings for TLS and SASL from `--command-config`. */
import { hideSecrets } from "../../base/hide-secrets.ts";
import type { ClientTls } from "../../base/transport.ts";
import { usage } from "../../base/trouble.ts";
import { parseJaas } from "../../security/jaas.ts";
import { SCRAM_MECHANISMS } from "../../security/scram.ts";
import type { ClientLogin } from "../client-mechanisms.ts";
import { passwordLogin, tokenLogin } from "../client-mechanisms.ts";
import { readClientTls } from "./client-tls.ts";
import { tryReadIamLogin } from "./msk-iam.ts";
import { type LoginContext, readTokenSource } from "./token-source.ts";

export interface ClientSecurity {
  readonly tls?: ClientTls;
  readonly login?: ClientLogin;
}

const PROTOCOLS = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"];
const LOGIN_MODULES: Readonly<Record<string, readonly string[]>> = {
  PlainLoginModule: ["PLAIN"],
  ScramLoginModule: SCRAM_MECHANISMS,
  OAuthBearerLoginModule: ["OAUTHBEARER"],
  Krb5LoginModule: ["GSSAPI"],
};
const MECHANISMS = Object.values(LOGIN_MODULES).flat();
const KERBEROS_SIGNS = ["sasl.kerberos.service.name", "sasl.kerberos.keytab", "sasl.kerberos.principal"];

/** Returns the `security.protocol` of a client. */
export function getSecurityProtocol({ tls, login }: { readonly [Key in keyof ClientSecurity]?: ClientSecurity[Key] | undefined }): string {
  return `${login === undefined ? "" : "SASL_"}${tls === undefined ? "PLAINTEXT" : "SSL"}`;
}

/**
 * Parses a client's TLS and SASL settings. `take` returns a setting's value, and marks it as used. Throws the error "usage" or
 * "tls-bad-certificate", whose message never contains a password.
 */
export function readClientSecurity(take: (key: string) => string | undefined, context: LoginContext): ClientSecurity {
  const named = take("security.protocol") ?? "PLAINTEXT";
  const protocol = named.toUpperCase();
  if (!PROTOCOLS.includes(protocol))
    throw usage(`invalid client setting security.protocol=${hideSecrets(named)}`, `use one of ${PROTOCOLS.join(", ")}`);
  return {
    ...(protocol.endsWith("SSL") ? { tls: readClientTls(take, context.readFile) } : {}),
    ...(protocol.startsWith("SASL") ? { login: readLogin(take, context) } : {}),
  };
}

function readLogin(take: (key: string) => string | undefined, context: LoginContext): ClientLogin {
  const signs = new Map<string, string | undefined>();
  const peek = (key: string): string | undefined => signs.set(key, signs.get(key) ?? take(key)).get(key);
  const text = take("sasl.jaas.config");
  const entry = text === undefined ? undefined : parseJaas(text);
  const ofModule = LOGIN_MODULES[entry?.loginModule ?? ""] ?? [];
  // Kafka's clients default to the mechanism GSSAPI. Weir uses that default only if some setting points to Kerberos. Otherwise the user has
  // more likely forgotten to set `sasl.mechanism`.
  const hasKerberos = (): boolean => ofModule.includes("GSSAPI") || (entry === undefined && KERBEROS_SIGNS.some((key) => peek(key)));
  const mechanism = take("sasl.mechanism")?.toUpperCase() ?? (hasKerberos() ? "GSSAPI" : undefined);
  const iam = tryReadIamLogin(take, mechanism, entry?.options ?? new Map(), context);
  if (iam !== undefined) return iam;
  const example = `org.apache.kafka.common.security.scram.ScramLoginModule required username="USER" password="PASSWORD";`;
  if (mechanism === undefined || !MECHANISMS.includes(mechanism)) {
    throw usage(
      mechanism === undefined ? "sasl.mechanism is not set" : `Weir's client does not support sasl.mechanism=${hideSecrets(mechanism)}`,
      `use one of ${MECHANISMS.join(", ")}`,
    );
  }
  if (mechanism === "GSSAPI") {
    if (context.getGssapi === undefined) throw usage("sasl.mechanism=GSSAPI cannot be used here", "use another mechanism");
    const { readKerberosLogin }: typeof import("./kerberos-login.ts") = require("./kerberos-login.ts");
    return readKerberosLogin(peek, entry, context.getGssapi());
  }
  if (mechanism === "OAUTHBEARER") return tokenLogin(readTokenSource(take, entry?.options ?? new Map(), context));
  const [user, password] = ["username", "password"].map((option) => entry?.options.get(option));
  if (!user || !password || !ofModule.includes(mechanism)) {
    throw usage(
      `sasl.jaas.config ${text === undefined ? "is not set" : `has no name and password for ${mechanism}`}`,
      `write sasl.jaas.config=${example.replace("scram.Scram", mechanism === "PLAIN" ? "plain.Plain" : "scram.Scram")}`,
    );
  }
  const isToken = mechanism !== "PLAIN" && entry?.options.get("tokenauth")?.toLowerCase() === "true";
  return passwordLogin({ mechanism, user, password, isToken });
}
