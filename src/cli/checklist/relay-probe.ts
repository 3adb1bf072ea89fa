/** Tries one port of a relay. The request needs no login, and only the expected broker accepts it. */
import type { ClientTls, Transport } from "../../base/transport.ts";
import { messageOf } from "../../base/trouble.ts";
import { type Asker, askListeners, type PeerIdentity } from "../../broker/start/peer-check.ts";
import { formatPlace, type Place } from "../../client/client-connection.ts";

const WITHIN_MS = 5_000;

/** Returns what is wrong with the port, or undefined if it leads to `owner`. The certificate is verified as `tls` says. Never rejects. */
export async function findRelayFault(
  owner: Omit<PeerIdentity, "listeners">,
  place: Place,
  { transport, clock, tls }: Asker & { readonly tls?: ClientTls | undefined },
): Promise<string | undefined> {
  let cause: string | undefined;
  const connect: Transport["connect"] = (host, port, events) =>
    transport.connect(host, port, events, tls).catch((error: unknown) => {
      cause = messageOf(error);
      throw error;
    });
  // Without "SSL" here, a closed connection counts as a fault. A relay closes it if it cannot reach the owner.
  const listeners = [{ ...place, securityProtocol: "PLAINTEXT" }];
  const state = (await askListeners({ ...owner, listeners }, { transport: { connect }, clock }, WITHIN_MS))[0]?.state;
  if (state === "same-node") return undefined;
  if (state === "unreachable") return `${formatPlace(place)} cannot be reached${cause === undefined ? "" : ` (${cause})`}`;
  return `${formatPlace(place)} does not respond as broker ${owner.nodeId}`;
}
