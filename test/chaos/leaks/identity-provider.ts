/** The least of an OpenID provider that a single sign-on needs. It has no login page: the code of a login is that login's nonce. */
import { TokenMint } from "../../support/token-issuer.ts";

export const OIDC_CLIENT = { id: "console", secret: "the secret of the console" };

export async function startIdentityProvider() {
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request): Promise<Response> {
      const { pathname } = new URL(request.url);
      if (pathname === "/keys") return Response.json(JSON.parse(mint.keySet));
      if (pathname !== "/token") {
        const pages = { authorization_endpoint: `${issuer}/login`, token_endpoint: `${issuer}/token`, jwks_uri: `${issuer}/keys` };
        return Response.json({ issuer, ...pages, id_token_signing_alg_values_supported: ["ES256"] });
      }
      const nonce = new URLSearchParams(await request.text()).get("code");
      const token = await mint.issue({ sub: "visitor", aud: OIDC_CLIENT.id, nonce });
      return Response.json({ access_token: token, id_token: token, token_type: "Bearer" });
    },
  });
  const issuer: string = server.url.origin;
  const mint = new TokenMint(issuer);
  await mint.addKey("ES256");
  return { issuer, [Symbol.asyncDispose]: () => server.stop(true) };
}
