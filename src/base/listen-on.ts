/** Opens a listening socket of the runtime, and says in an operator's words why it cannot be opened. */
import { codeOf, Trouble } from "./trouble.ts";

/** An empty host means all interfaces, or only IPv4 if the machine has no IPv6. Throws a Trouble "listen-..." that names the setting. */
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
