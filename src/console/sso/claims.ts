/** The claims of an OpenID Connect provider about an account, and the check for a verified e-mail address. */

export type Claims = Readonly<Record<string, unknown>>;

/**
 * Returns undefined if the provider does not say. Microsoft Entra ID never sends `email_verified`. Its optional claim `xms_edov` says that
 * the owner of the address's domain has verified it. Some providers send a flag as text.
 */
export function isEmailVerified(claims: Claims): boolean | undefined {
  const flag = claims.email_verified ?? claims.xms_edov;
  return flag === undefined ? undefined : flag === true || flag === "true" || flag === "1";
}
