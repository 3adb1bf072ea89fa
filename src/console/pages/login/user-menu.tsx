/** Shows the logged-in user at the end of the navigation bar. */
import type { ProviderLogout, Session } from "../../api/session/session-schemas.ts";
import { api, goToLogin, Icon, leaveSession, toast, toBrowserUrl, toSentence, UserText } from "../kit/kit.ts";
import { forgetLogoutTicket, getLogoutTicket } from "./logout-ticket.ts";
import "./login.css";

const KEPT_AT_PROVIDER = "/login?provider=kept";

/** Ends the session, and returns the page that follows. */
async function endSession({ singleSignOn }: Session): Promise<string> {
  if (singleSignOn !== null) {
    const headers = { "weir-logout-ticket": getLogoutTicket() };
    // This fails if the provider is unavailable. The console's own session must end anyway.
    const ended = await api<ProviderLogout>("/session/sso", { method: "DELETE", headers }).catch(() => undefined);
    if (ended !== undefined) return ended.url ?? toBrowserUrl(ended.staysAtProvider ? KEPT_AT_PROVIDER : "/login");
  }
  await api("/session", { method: "DELETE" });
  return toBrowserUrl(singleSignOn === null ? "/login" : KEPT_AT_PROVIDER);
}

async function logOut(session: Session): Promise<void> {
  try {
    await leaveSession(async () => {
      const next = await endSession(session);
      forgetLogoutTicket();
      return next;
    });
  } catch (error) {
    toast(`You are still logged in. ${toSentence((error as Error).message)}`, "danger");
  }
}

export function UserMenu({ session }: { session: Session | undefined }) {
  if (session?.takesLogins !== true) return null;
  if (session.principal === null) {
    return (
      <button type="button" class="nav-item" onClick={goToLogin}>
        <Icon name="user" />
        <span class="nav-wide">Log in</span>
      </button>
    );
  }
  return (
    <>
      <div class="nav-item login-user">
        <Icon name="user" />
        <span class="visually-hidden">Logged in as</span>
        <UserText truncate text={session.principal.replace(/^User:/, "")} />
      </div>
      {session.by === "cookie" && (
        <button type="button" class="nav-item" onClick={() => logOut(session)}>
          <Icon name="logout" />
          <span class="nav-wide">Log out</span>
        </button>
      )}
    </>
  );
}
