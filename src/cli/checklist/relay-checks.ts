/** The rows of the checklist about relays: whether each zone has them, and whether this machine reaches their ports. */
import { nameBrokers } from "../../client/admin/machines.ts";
import { findFormatObstacle, NO_RELAY_PORTS } from "../../cluster/relay-obstacles.ts";
import { type Check, failed, ok, unknown, warning } from "../doctor/doctor-rows.ts";
import { type BrokerFacts, type ClusterFacts, pickSettings, Unread } from "./facts.ts";
import { describeByBroker, unread } from "./rows.ts";

const [RELAYS, PORTS] = ["relays", "relay ports"];
const MOST_NAMED_FAULTS = 3;

export function checkRelays({ brokers, formatLevel, relayFaults }: ClusterFacts): readonly Check[] {
  if (brokers instanceof Unread) return [unread(RELAYS, brokers), unread(PORTS, brokers)];
  const serving = brokers.filter(({ report }) => report.state === "serving");
  return [checkRoutes(serving, formatLevel), checkPorts(serving, relayFaults)];
}

function checkRoutes(brokers: readonly BrokerFacts[], formatLevel: ClusterFacts["formatLevel"]): Check {
  const zones = [...new Set(brokers.flatMap(({ report }) => report.rack || []))].sort();
  if (zones.length < 2) return ok(RELAYS, "brokers in one zone need no relay");
  const gaps = zones.flatMap((zone) => {
    const lacking = brokers.filter(
      ({ report: { rack, relays = [] } }) => rack && rack !== zone && !relays.some((each) => each.zone === zone),
    );
    return lacking.length === 0 ? [] : [{ zone, text: `${zone} has no relay for ${nameBrokers(lacking.map(({ report }) => report.id))}` }];
  });
  if (gaps.length === 0) return ok(RELAYS, "each zone has a relay for each broker of the other zones");

  const settings = brokers.flatMap((broker) => {
    const [mode, ports] = [pickSettings(broker, "zone.relay"), pickSettings(broker, "zone.relay.ports")];
    const hasPorts = ports instanceof Unread || ports[0] !== "";
    return mode instanceof Unread ? [] : { id: broker.report.id, rack: broker.report.rack, isOn: mode[0].trim() !== "none", hasPorts };
  });
  const detail = gaps.map(({ text }) => text).join("; ");
  const isWanted = settings.some(({ isOn }) => isOn);
  if (!isWanted && settings.length < brokers.length) return unknown(RELAYS, `${detail}, and zone.relay is not known for all brokers`, null);
  if (formatLevel instanceof Unread) return unread(RELAYS, formatLevel);
  const ofFormat = findFormatObstacle(formatLevel);
  if (!isWanted) {
    const remedy = ofFormat?.remedy ?? "to lower the fees between zones, set zone.relay.ports, and remove zone.relay=none";
    return warning(RELAYS, "zone.relay is none, so clients connect to brokers of other zones directly", remedy);
  }
  if (ofFormat !== undefined) return failed(RELAYS, ofFormat.text, ofFormat.remedy);
  const unwilling = settings.filter(({ rack, isOn, hasPorts }) => gaps.some(({ zone }) => zone === rack) && !(isOn && hasPorts));
  if (unwilling.length === 0)
    return failed(RELAYS, detail, "repeat the command, and look for relay.no-port, relay.unreached or zone.relay-off in that zone's logs");
  const causes = unwilling.map(({ id, hasPorts }) => ({ id, text: hasPorts ? "zone.relay is none" : NO_RELAY_PORTS.text }));
  const remedy = unwilling.every(({ hasPorts }) => hasPorts) ? "remove zone.relay=none" : NO_RELAY_PORTS.remedy;
  return failed(RELAYS, `${detail}; ${describeByBroker(causes)}`, remedy);
}

function checkPorts(brokers: readonly BrokerFacts[], faults: ClusterFacts["relayFaults"]): Check {
  const relays = brokers.flatMap(({ report }) => report.relays ?? []);
  if (relays.length === 0) return ok(PORTS, "there is no relay");
  const tried = relays.filter(({ port }) => port !== null).length;
  if (tried === 0)
    return warning(PORTS, "the listener that this command uses has no relay ports", "repeat the command on the listener of your clients");
  if (faults instanceof Unread) return unread(PORTS, faults);
  if (faults.length === 0) return ok(PORTS, `from this machine, each port leads to its broker (${tried} tried)`);
  const more = faults.length > MOST_NAMED_FAULTS ? `; and ${faults.length - MOST_NAMED_FAULTS} more` : "";
  const remedy = "open zone.relay.ports to clients and to this machine; a relay's certificate must name its advertised host";
  return failed(PORTS, `${faults.slice(0, MOST_NAMED_FAULTS).join("; ")}${more}`, remedy);
}
