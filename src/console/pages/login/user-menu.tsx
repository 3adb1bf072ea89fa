/** Shows the logged-in user at the end of the navigation bar. */
import type { Session } from "../../api/session/session-schemas.ts";
import { api, goToLogin, Icon, toast, toBrowserUrl, toSentence, UserText } from "../kit/kit.ts";
import "./login.css";

async function logOut(): Promise<void> {
  try {
    await api("/session", { method: "DELETE" });
    location.assign(toBrowserUrl("/login"));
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
        <button type="button" class="nav-item" onClick={logOut}>
          <Icon name="logout" />
          <span class="nav-wide">Log out</span>
        </button>
      )}
    </>
  );
}
