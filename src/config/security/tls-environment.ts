/**
 * What the runtime would take from the environment to weaken TLS. Weir's own connections state their checks explicitly
 * (`base/tls-options.ts`). The AWS SDK also connects by itself for credentials, so the process as a whole must not obey these either.
 */
import { mistake } from "../../base/trouble.ts";

export const NO_CHECK_VARIABLE = "NODE_TLS_REJECT_UNAUTHORIZED";

/** The runtime reads these options before the program starts, so they can only be refused. */
const UNSAFE_OPTION = /^--tls-(keylog|min-v1\.[01])(?==|$)/;

/** `options` are the runtime's, which it takes from BUN_OPTIONS. Throws Trouble "config-security-ignored". */
export function refuseUnsafeRuntimeOptions(options: readonly string[]): void {
  for (const option of options) {
    const name = UNSAFE_OPTION.exec(option)?.[0];
    if (name === undefined) continue;
    throw mistake(
      "config-security-ignored",
      `the environment variable BUN_OPTIONS has ${name}, which would weaken TLS`,
      "remove the option from the variable",
    );
  }
}

/**
 * Returns the warning that NODE_TLS_REJECT_UNAUTHORIZED is ignored. Unless the variable turns certificate checks off, `names` is empty, and
 * the caller drops the warning.
 */
export function warnOfNoCheckVariable(environment: Readonly<Record<string, string | undefined>>) {
  return {
    message:
      "this environment variable is ignored, and certificates are always checked. For a private certificate authority, set AWS_CA_BUNDLE " +
      "(S3), ssl.truststore.location in the sasl.jaas.config of OAUTHBEARER (JWKS), or NODE_EXTRA_CA_CERTS (both)",
    names: /^(0|false)$/i.test(environment[NO_CHECK_VARIABLE]?.trim() ?? "") ? [NO_CHECK_VARIABLE] : [],
  };
}
