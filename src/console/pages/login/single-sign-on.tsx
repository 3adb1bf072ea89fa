/** The button that leads to the OpenID provider. The provider sends the browser back to the login page, which then finishes the login. */
import { useEffect } from "preact/hooks";
import type { SingleSignOnInfo } from "../../api/session/session-schemas.ts";
import { api, Button, ErrorNotice, toBrowserUrl, useAction, withQuery } from "../kit/kit.ts";
import { findReturnUrl } from "./return-url.ts";

/** Where the user wanted to go. It stays in this tab while the provider's pages are shown. */
const NEXT = "weir-next";

const query = new URLSearchParams(location.search);
const isBackFromProvider = query.has("state") && (query.has("code") || query.has("error"));

async function begin({ loginUrl }: SingleSignOnInfo): Promise<void> {
  const next = isBackFromProvider ? sessionStorage.getItem(NEXT) : query.get("next");
  // The provider returns only to console.url, and the cookie must be set there.
  if (toBrowserUrl("/login") !== loginUrl) return location.assign(withQuery(loginUrl, { next }));
  sessionStorage.setItem(NEXT, next ?? "/");
  location.assign((await api<{ url: string }>("/session/sso", { method: "POST" })).url);
}

async function finish(): Promise<void> {
  // The code is used once, and does not belong into the history.
  history.replaceState(null, "", toBrowserUrl("/login"));
  await api("/session/sso/finish", { body: { query: query.toString() } });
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
      <Button kind="primary" busy={isBusy} onClick={() => run(() => begin(info))}>
        Log in with single sign-on
      </Button>
    </div>
  );
}
