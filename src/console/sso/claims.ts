/** The claims of an OpenID Connect provider about an account, and the check for a verified e-mail address. */

export type Claims = Readonly<Record<string, unknown>>;

/**
 * Returns whether the identity provider has verified the account's e-mail address, or undefined if the claims do not say. Microsoft Entra
 * ID never sends `email_verified`. Its optional claim `xms_edov` says instead that the owner of the address's domain has verified the
 * address. Some providers send these flags as text.
 */
export function isEmailVerified(claims: Claims): boolean | undefined {
  const flag = claims.email_verified ?? claims.xms_edov;
  return flag === undefined ? undefined : flag === true || flag === "true" || flag === "1";
}
