/** Shows a failed broker on the machine on which it ran, although its registration has been replaced or removed. */
import { hasFailed, type ListedBroker } from "../../../client/admin/cluster-events.ts";
import { recallMachine } from "../../../metadata/machines.ts";
import type { ConfigSource } from "../../../metadata/maps/metadata-map.ts";

/** Returns a function that gives a failed broker the machine on which it ran, and leaves other brokers as they are. */
export function placeFailedBrokers(listed: readonly ListedBroker[], image: ConfigSource): (broker: ListedBroker) => ListedBroker {
  const serving = listed.filter(({ state }) => state === "serving");
  const machines = new Map(serving.map(({ id, machine, machineId }) => [id, { id: machineId ?? undefined, name: machine ?? undefined }]));
  return (broker) => {
    const machine = hasFailed(broker) ? recallMachine(image, broker.id, machines) : undefined;
    if (machine === undefined) return broker;
    const isAsRegistered = machine.id === undefined && machine.name === broker.machine;
    return isAsRegistered ? broker : { ...broker, machine: machine.name ?? null, machineId: machine.id ?? null };
  };
}
