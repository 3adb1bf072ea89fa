/** Opens a listening socket. If that fails, the error says why in an operator's terms, such as a port that is in use. */
import { codeOf, Trouble } from "./trouble.ts";

/**
 * Calls `bind` to listen on the host and port. An empty host means all interfaces, with IPv6 if the machine has it. On failure it throws a
 * Trouble whose code begins with "listen-", and whose message names `setting`.
 */
export function listenOn<Listener>(
  setting: string,
  { host, port }: { readonly host: string; readonly port: number },
  bind: (place: { readonly hostname: string; readonly port: number }) => Listener,
): Listener {
  try {
    if (host !== "") return bind({ hostname: host, port });
    try {
      return bind({ hostname: "::", port });
    } catch (error) {
      if (codeOf(error) === "EADDRINUSE") throw error;
      return bind({ hostname: "0.0.0.0", port });
    }
  } catch (error) {
    throw listenTrouble(setting, host, port, error);
  }
}

function listenTrouble(setting: string, host: string, port: number, error: unknown): Trouble {
  const code = codeOf(error);
  const place = `${host === "" ? "*" : host}:${port}`;
  if (code === "EADDRINUSE") {
    return new Trouble({
      code: "listen-port-in-use",
      message: `${setting}: cannot listen on ${place}: the port is in use`,
      remedy: "stop what listens there, or set another port",
      retryable: true,
      cause: error,
    });
  }
  if (code === "EACCES") {
    return new Trouble({
      code: "listen-failed",
      message: `${setting}: cannot listen on ${place}: this user may not open the port`,
      remedy: "take a port above 1023, or give the process the permission to it",
      retryable: false,
      cause: error,
    });
  }
  return new Trouble({
    code: "listen-bad-address",
    message: `${setting}: cannot listen on ${place}: ${code === undefined || code === "ENOTFOUND" ? "the address does not resolve" : code}`,
    remedy: "name an address of this machine",
    retryable: false,
    cause: error,
  });
}
