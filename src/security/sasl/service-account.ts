/**
 * Recognizes the OAuth token of a service account, which a client has obtained for itself and not for a person. A client id in the token
 * does not prove that, because a person's token has one too.
 */

/** Returns the client's id, or undefined if the token may be a person's. */
export function tryReadServiceAccount(claims: Readonly<Record<string, unknown>>): string | undefined {
  const read = (...names: readonly string[]): string[] => names.map((name) => claims[name]).filter((id) => typeof id === "string");
  // Keycloak puts the claim `azp` into every token, but `client_id` or `clientId` only into the tokens of service accounts. It names their
  // users `service-account-` followed by the client id in lower case.
  const ofKeycloak = read("client_id", "clientId").find((id) => claims.preferred_username === `service-account-${id.toLowerCase()}`);
  // In a token that was not issued for a person, the subject is the client id (RFC 9068, section 2.2).
  return ofKeycloak ?? read("client_id", "cid", "azp").find((id) => claims.sub === id);
}
