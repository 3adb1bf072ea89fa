/** Joins the SASL authentication of `login.ts` to its connection: who is told of a success or a failure, and when the connection closes. */
import type { ClientActivity } from "../api/applications/client-activity.ts";
import { type ListenerLogin, Login } from "./login.ts";
import type { CloseCause, ServerShared } from "./server-shared.ts";

interface LoginConnection {
  readonly listenerName: string;
  readonly remoteAddress: string;
  readonly host: string;
  readonly activity: ClientActivity;
  readonly usesStoredNames: boolean;
  groups?: readonly string[] | undefined;
}

interface LoginOutcomes {
  loggedIn(principal: string): void;
  /** Closes the connection without a response to the request in progress. */
  end(cause: CloseCause): void;
}

export function makeLogin<Connection extends LoginConnection>(
  asked: ListenerLogin,
  connection: Connection,
  shared: ServerShared<Connection>,
  { loggedIn, end }: LoginOutcomes,
): Login {
  const { listenerName: listener, remoteAddress: remote, host, activity } = connection;
  return new Login(asked, { listener, host, isTls: asked.isTls }, shared.logins, {
    done(principal) {
      loggedIn(principal);
      shared.admit?.(connection);
    },
    // If the user's tenant has too many connections, Weir's CLI gets an authentication error that says so. Other clients are only
    // disconnected, because they would not retry after a failed authentication.
    findObjection: (principal) => (connection.usesStoredNames ? shared.findCrowding?.(principal, listener) : undefined),
    authenticated(groups) {
      connection.groups = groups;
      activity.checkPassword();
    },
    failed({ reason, fault, user, advice }) {
      activity.noteFailedLogin({ reason, fault, remedy: advice?.remedy }, user);
      shared.logins.failures.note({ remote, listener, reason, user, ...advice });
    },
    // Weir's CLI gets the error here too, because its cause tells it to retry.
    undecided(message) {
      if (!connection.usesStoredNames) end({ reason: "login", message, fault: "keys-unavailable", clientId: null });
    },
  });
}
