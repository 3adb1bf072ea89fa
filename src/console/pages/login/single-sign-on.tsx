/** The button that leads to the OpenID provider. The provider sends the browser back to the login page, which then finishes the login. */
import { useEffect } from "preact/hooks";
import type { ProviderSession, SingleSignOnInfo } from "../../api/session/session-schemas.ts";
import { api, Button, ErrorNotice, Notice, toBrowserUrl, useAction, withQuery } from "../kit/kit.ts";
import { storeLogoutTicket } from "./logout-ticket.ts";
import { findReturnUrl } from "./return-url.ts";

/** The sessionStorage key for the page that the user wanted to open. It survives the visit to the identity provider's pages. */
const NEXT = "weir-next";

const query = new URLSearchParams(location.search);
const isBackFromProvider = query.has("state") && (query.has("code") || query.has("error"));

async function begin({ loginUrl }: SingleSignOnInfo): Promise<void> {
  const next = isBackFromProvider ? sessionStorage.getItem(NEXT) : query.get("next");
  // The login must start at `console.url`. The provider redirects back only to that address, so the cookie must be set there.
  if (toBrowserUrl("/login") !== loginUrl) return location.assign(withQuery(loginUrl, { next }));
  sessionStorage.setItem(NEXT, next ?? "/");
  location.assign((await api<{ url: string }>("/session/sso", { method: "POST" })).url);
}

async function finish(): Promise<void> {
  // The authorization code is removed from the URL, because it can be used only once, and should not stay in the browser's history.
  history.replaceState(null, "", toBrowserUrl("/login"));
  const { logoutTicket } = await api<ProviderSession>("/session/sso/finish", { body: { query: query.toString() } });
  storeLogoutTicket(logoutTicket);
  location.replace(findReturnUrl(toBrowserUrl("/"), sessionStorage.getItem(NEXT)));
}

export function SingleSignOn({ info }: { info: SingleSignOnInfo }) {
  const { run, isBusy, error } = useAction();
  useEffect(() => {
    if (isBackFromProvider) void run(finish);
  }, []);
  return (
    <div class="stack login-form">
      <ErrorNotice error={error} />
      {query.get("provider") === "kept" && !error && (
        <Notice tone="warning">You have left the console, but may still be logged in at your login provider. Log out there too.</Notice>
      )}
      <Button kind="primary" busy={isBusy} onClick={() => run(() => begin(info))}>
        Log in with single sign-on
      </Button>
    </div>
  );
}
