/**
 * Guards against environment variables with which the JavaScript runtime would weaken TLS. Weir's own connections set their certificate
 * checks explicitly (`base/tls-options.ts`). But the AWS SDK opens connections of its own to get credentials, so these variables must have
 * no effect anywhere in the process.
 */
import { mistake } from "../../base/trouble.ts";

export const NO_CHECK_VARIABLE = "NODE_TLS_REJECT_UNAUTHORIZED";

/**
 * Matches the runtime options that log TLS keys or allow TLS 1.0 or 1.1. The runtime applies them before the program starts, so the program
 * can only refuse to run.
 */
const UNSAFE_OPTION = /^--tls-(keylog|min-v1\.[01])(?==|$)/;

/**
 * Throws an error with the code "config-security-ignored" if an option of the JavaScript runtime would weaken TLS. The runtime takes
 * `options` from the environment variable BUN_OPTIONS.
 */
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
 * Returns the warning that NODE_TLS_REJECT_UNAUTHORIZED is ignored. Its list `names` has the variable's name only if the variable tries to
 * turn certificate checks off. If the list is empty, the caller drops the warning.
 */
export function warnOfNoCheckVariable(environment: Readonly<Record<string, string | undefined>>) {
  return {
    message:
      "this environment variable is ignored, and certificates are always checked. For a private certificate authority, set AWS_CA_BUNDLE " +
      "(S3), ssl.truststore.location in the sasl.jaas.config of OAUTHBEARER (JWKS), or NODE_EXTRA_CA_CERTS (both)",
    names: /^(0|false)$/i.test(environment[NO_CHECK_VARIABLE]?.trim() ?? "") ? [NO_CHECK_VARIABLE] : [],
  };
}
