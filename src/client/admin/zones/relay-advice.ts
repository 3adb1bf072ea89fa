/** The part of `weir cluster cost` that says why clients bypass relays, and what an operator can do about it. */
import { addPaths, getRemoteBytes, type RecordPathFields } from "../../../protocol/cost-report.ts";
import type { RelayReport } from "./relay-savings.ts";
import { feeOf, LEAST_ADVISED_DOLLARS, sumOf } from "./zone-reports.ts";

/** Clients get no advice if they have a smaller share of all records. An operator's own commands often have no zone. */
const LEAST_SHARE = 0.05;
const NAME_ZONES = "set zone.subnets, or add zone=NAME to their client ids";

const listPaths = ({ zones }: RelayReport): readonly RecordPathFields[] =>
  zones.topics.map(({ produced, fetched, shareFetched }) => addPaths(addPaths(produced, fetched), shareFetched));
const countUnknownBytes = (report: RelayReport): number => sumOf(listPaths(report), ({ unknown }) => unknown);

/** Returns the steps in their order. `wouldPay` says whether relays would save enough for the records that bypass them. */
export function adviseRelaying(reports: readonly RelayReport[], wouldPay: boolean): readonly string[] {
  const paths = reports.flatMap(listPaths);
  const leastBytes = LEAST_SHARE * sumOf(paths, (each) => each.local + getRemoteBytes(each) + each.unknown);
  const advice = wouldPay ? listMissingSettings(reports) : [];
  if (wouldPay && sumOf(reports, ({ zones }) => zones.relaying.rackOnlyBytes) > leastBytes)
    advice.push(`clients whose zone is known only by client.rack get no relay: ${NAME_ZONES}`);
  const unknownFee = sumOf(reports, (report) => feeOf(countUnknownBytes(report), report));
  if (unknownFee >= LEAST_ADVISED_DOLLARS && sumOf(reports, countUnknownBytes) > leastBytes)
    advice.push(`clients whose zone is unknown get no relay, and their fees are not counted: ${NAME_ZONES}`);
  return advice;
}

function listMissingSettings(reports: readonly RelayReport[]): string[] {
  const byZone = [...Map.groupBy(reports, ({ zones }) => zones.zone)].map(([zone, ofZone]) => {
    const states = ofZone.map(({ zones }) => zones.relaying);
    const withPorts = states.filter(({ hasPorts }) => hasPorts);
    const isTurnedOff = (withPorts.length > 0 ? withPorts : states).every((state) => state.isTurnedOff);
    return { zone, lacksPorts: withPorts.length === 0, isTurnedOff };
  });
  const listZones = (fact: "lacksPorts" | "isTurnedOff"): string =>
    byZone
      .flatMap((each) => (each[fact] ? [each.zone] : []))
      .sort()
      .join(", ");
  const [withoutPorts, turnedOff] = [listZones("lacksPorts"), listZones("isTurnedOff")];
  const format = reports.find(({ zones }) => zones.relaying.neededFormat !== undefined)?.zones.relaying.neededFormat;
  const steps = [
    withoutPorts !== "" && `set zone.relay.ports on the brokers in ${withoutPorts}, and let clients reach those ports`,
    format !== undefined && `when all brokers are upgraded and you need no rollback, run: weir features upgrade weir.format=${format}`,
    turnedOff !== "" && `the brokers in ${turnedOff} have zone.relay=none: set it to all`,
  ];
  return steps.filter((step) => step !== false);
}
