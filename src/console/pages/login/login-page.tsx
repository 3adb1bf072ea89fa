/** The page "Log in". It also says why a login is needed, and what to do if the cluster has no users. */
import { useEffect, useState } from "preact/hooks";
import type { Session } from "../../api/session/session-schemas.ts";
import {
  api,
  Button,
  Card,
  Command,
  ErrorNotice,
  Loading,
  Logo,
  TextField,
  toBrowserUrl,
  useAction,
  useApi,
  useTitle,
} from "../kit/kit.ts";
import { findReturnUrl } from "./return-url.ts";
import { SingleSignOn } from "./single-sign-on.tsx";
import "./login.css";

/** Goes to the page that follows the login. The whole page is reloaded, so that no state of the previous user remains. */
function goOn(): void {
  location.replace(findReturnUrl(toBrowserUrl("/"), new URLSearchParams(location.search).get("next")));
}

/** The form for user and password. `isSecond` is true if the button for single sign-on is shown above it. */
function LoginForm({ isSecond = false }) {
  const [user, setUser] = useState("");
  const [password, setPassword] = useState("");
  const { run, isBusy, error } = useAction();
  const submit = async (event: Event) => {
    event.preventDefault();
    const isDone = await run(async () => {
      await api("/session", { body: { user, password } });
      if ((await api<Session>("/session")).by !== "cookie") throw new Error("the browser did not keep the cookie. Allow it for this site");
    });
    if (isDone) goOn();
    else setPassword("");
  };
  return (
    <form class="stack login-form" onSubmit={submit}>
      <ErrorNotice error={error} />
      <TextField label="User" value={user} onChange={setUser} autoComplete="username" required autoFocus={!isSecond} />
      <TextField label="Password" type="password" value={password} onChange={setPassword} autoComplete="current-password" required />
      <Button kind={isSecond ? undefined : "primary"} type="submit" busy={isBusy}>
        Log in
      </Button>
      {!isSecureContext && <p class="small muted">This connection has no TLS, so the password can be read on the network.</p>}
    </form>
  );
}

function NoUsers() {
  return (
    <div class="stack">
      <h2>This cluster has no users yet</h2>
      <p>
        Write a password to a file, and restart a broker with this option of <code>weir start</code>:
      </p>
      <Command text="--add-scram 'SCRAM-SHA-512=[name=admin,password-file=FILE]'" />
      <p class="muted">
        Or set <code>console.access=open</code>. Then everybody who reaches this port can use the console.
      </p>
    </div>
  );
}

function NoPasswords() {
  return (
    <div class="stack">
      <h2>This broker does not accept passwords</h2>
      <p>
        It has <code>http.passwords.enable=false</code>. Open the console with a client certificate, or through a proxy that sends a token.
      </p>
    </div>
  );
}

function Choices({ session }: { session: Session | undefined }) {
  if (!session?.singleSignOn) {
    return session?.takesPasswords === false ? <NoPasswords /> : session?.hasUsers === false ? <NoUsers /> : <LoginForm />;
  }
  return (
    <>
      <SingleSignOn info={session.singleSignOn} />
      {session.takesPasswords && session.hasUsers && (
        <>
          <p class="small muted login-or">or with a Kafka user</p>
          <LoginForm isSecond />
        </>
      )}
    </>
  );
}

export function LoginPage() {
  useTitle("Log in");
  const session = useApi<Session>("/session");
  useEffect(() => {
    if (session.data?.takesLogins === false) goOn();
  }, [session.data]);
  const { singleSignOn, takesPasswords, access, reason } = session.data ?? {};
  return (
    <>
      <div class="login-head">
        <Logo />
        <h1>Log in to Weir</h1>
        {singleSignOn ? (
          <p class="muted">Use your company account.</p>
        ) : (
          takesPasswords && <p class="muted">Use your Kafka user and password.</p>
        )}
      </div>
      <Card>{session.isLoading ? <Loading /> : <Choices session={session.data} />}</Card>
      {access === "login" && !singleSignOn && <p class="small muted login-reason">A login is needed because {reason}.</p>}
    </>
  );
}
