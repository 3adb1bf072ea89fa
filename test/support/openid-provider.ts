/** A real OpenID provider (npm's `oidc-provider`) on 127.0.0.1, with a certificate of a private authority. Its login page takes any name. */
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { createServer } from "node:https";
import { TestAuthority } from "./certificates.ts";
import { getFreePortRun } from "./ports.ts";

/** What is used of the package, which has no types. */
interface Provider {
  callback(): (request: IncomingMessage, response: ServerResponse) => void;
  interactionFinished(request: IncomingMessage, response: ServerResponse, result: object): Promise<void>;
  readonly Grant: new (who: object) => { addOIDCScope(scope: string): void; save(): Promise<string> };
}

export const CLIENT = { id: "weir-console", secret: "the secret of the console: 100%" };

/** Every account is in these groups. They fill the session cookie, and the ID token that lists them is larger than any cookie. */
const GROUPS = Array.from({ length: 50 }, (_, index) => `00000000-0000-4000-8000-${String(index).padStart(12, "0")}`);

/** The package's own pages would load a font from the internet. */
const PAGE = '<!doctype html><link rel="icon" href="data:,">';
const LOGIN_PAGE = `${PAGE}<form><label>Account <input name="account"></label><button>Continue</button>`;

/** Its name is localhost, so browsers take it for another site than 127.0.0.1. The account NAME has the address NAME@example.com. */
export async function startOpenIdProvider(redirectUrl: string) {
  const { Provider }: { Provider: new (issuer: string, settings: object) => Provider } = await import("oidc-provider" as string);
  const port = getFreePortRun(1);
  const issuer = `https://localhost:${port}`;
  const provider = new Provider(issuer, {
    clients: [{ client_id: CLIENT.id, client_secret: CLIENT.secret, redirect_uris: [redirectUrl] }],
    jwks: { keys: [generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" })] },
    cookies: { keys: ["the key of the provider's cookies"] },
    claims: { openid: ["sub", "groups", "note"], email: ["email", "email_verified"] },
    pkce: { required: () => true },
    features: {
      devInteractions: { enabled: false },
      rpInitiatedLogout: {
        logoutSource: (context: { body: string }, form: string) => {
          context.body = `${PAGE}${form}<button form="op.logoutForm" name="logout" value="yes">End the session</button>`;
        },
        postLogoutSuccessSource: (context: { body: string }) => {
          context.body = `${PAGE}<h1>The session has ended</h1>`;
        },
      },
    },
    ttl: { AccessToken: 600, Grant: 600, IdToken: 600, Interaction: 600, Session: 600 },
    findAccount: (_: unknown, sub: string) => ({
      accountId: sub,
      claims: () => ({ sub, email: `${sub}@example.com`, email_verified: true, groups: GROUPS, note: "x".repeat(1000) }),
    }),
  });
  const serve = provider.callback();
  const authority = new TestAuthority();
  const server = createServer(authority.issue("localhost"), async (request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? "", issuer);
    // Okta demands the ID token.
    if (pathname === "/session/end" && !searchParams.has("id_token_hint")) return void response.writeHead(400).end();
    if (!pathname.startsWith("/interaction/")) return serve(request, response);
    const accountId = searchParams.get("account");
    if (accountId === null) return void response.setHeader("content-type", "text/html").end(LOGIN_PAGE);
    const grant = new provider.Grant({ accountId, clientId: CLIENT.id });
    grant.addOIDCScope("openid profile email");
    await provider.interactionFinished(request, response, { login: { accountId }, consent: { grantId: await grant.save() } });
  });
  await once(server.listen(port, "127.0.0.1"), "listening");
  const stop = (): void => {
    server.close();
    server.closeAllConnections();
  };
  return { issuer, authority: authority.cert, stop, [Symbol.dispose]: stop };
}
