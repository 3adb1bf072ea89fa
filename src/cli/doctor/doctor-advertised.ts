/** The check of `weir doctor` that this broker, and no other, responds at its advertised addresses. The request needs no authentication. */
import type { Transport } from "../../base/transport.ts";
import { messageOf } from "../../base/trouble.ts";
import { type Asker, askListeners } from "../../broker/start/peer-check.ts";
import { formatPlace } from "../../client/client-connection.ts";
import type { Config, ListenerConfig } from "../../config/config.ts";
import { type Check, failed, ok, unknown, warning } from "./doctor-rows.ts";

const WITHIN_MS = 3_000;
const REACH_REMEDY = "check advertised.listeners, name resolution and firewalls, here and on a client's machine";

interface Expected {
  /** Undefined if the cluster id cannot be read from the bucket. */
  readonly clusterId: string | undefined;
  /** Whether the broker is running. If it is not, an advertised address that does not respond is only a warning. */
  readonly isRunning: boolean;
}

export function checkAdvertised(
  { listeners, advertisedListeners, nodeId }: Pick<Config, "listeners" | "advertisedListeners" | "nodeId">,
  { clusterId, isRunning }: Expected,
  { transport, clock }: Asker,
): Promise<readonly Check[]> {
  const check = async (listener: ListenerConfig): Promise<Check> => {
    const [name, place] = [`advertised ${listener.name}`, formatPlace(listener)];
    if (listener.port === 0) return ok(name, "port 0: the port is chosen when the broker starts");
    let cause: string | undefined;
    const connect: Transport["connect"] = (...words) =>
      transport.connect(...words).catch((error: unknown) => {
        cause ??= messageOf(error);
        throw error;
      });
    const identity = { clusterId: clusterId ?? "", nodeId, listeners: [listener] };
    const state = (await askListeners(identity, { transport: { connect }, clock }, WITHIN_MS))[0]?.state;
    if (state === "same-node") return ok(name, `${place} is a broker of cluster ${clusterId}, with node.id=${nodeId}`);
    const needsCertificate = listeners.find((own) => own.name === listener.name)?.security?.tls?.clientAuth === "required";
    if (state === "tls-rejected" && needsCertificate) return ok(name, `${place} speaks TLS, and rejects a client without a certificate`);
    if (state === "other-node") {
      if (clusterId === undefined)
        return unknown(name, `${place} is a broker, and object.store does not tell whether it is this one`, null);
      return failed(
        name,
        `${place} responds as another broker, and not as node.id=${nodeId} of this cluster`,
        "correct advertised.listeners",
      );
    }
    const problem = state === "unreachable" ? "cannot be reached" : "accepts connections, but does not respond as a broker";
    const detail = `${place} ${problem}${cause === undefined ? "" : `: ${cause}`}`;
    return isRunning ? failed(name, detail, REACH_REMEDY) : warning(name, detail, "start the broker and run this again");
  };
  return Promise.all(advertisedListeners.map(check));
}
