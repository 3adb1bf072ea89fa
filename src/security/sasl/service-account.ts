/** Recognizes a token that an OAuth client has received for itself. A person's token names a client too, so its id alone proves nothing. */

/** Returns the client's id, or undefined if the token may be a person's. */
export function tryReadServiceAccount(claims: Readonly<Record<string, unknown>>): string | undefined {
  const read = (...names: readonly string[]): string[] => names.map((name) => claims[name]).filter((id) => typeof id === "string");
  // Keycloak puts `azp` into every token, but these claims only into those of service accounts. Its user names have lower case.
  const ofKeycloak = read("client_id", "clientId").find((id) => claims.preferred_username === `service-account-${id.toLowerCase()}`);
  // Without a person, the subject is the client (RFC 9068, section 2.2).
  return ofKeycloak ?? read("client_id", "cid", "azp").find((id) => claims.sub === id);
}
