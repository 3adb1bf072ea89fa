/** The columns of `weir cluster brokers` that show a broker's WAL replicas, and why the broker is cordoned. */
import type { BrokerReportFields, SideReport, WaitingWal, WalReport } from "../../protocol/broker-report.ts";
import type { Takeover } from "../../protocol/report-schemas.ts";
import { tryWordWait } from "../../protocol/waits/wal-wait-texts.ts";
import type { Cell } from "../output.ts";

const MARK_NOTES: Readonly<Record<string, string>> = {
  operator: "kept empty",
  notice: "avoided after a cloud termination notice",
  unwritable: "unwritable: it could not write to the object store",
  unreadable: "unreadable: it could not read segment objects",
  unproven: "unproven: clients may not reach its address yet",
  unreachable: "unreachable: clients cannot reach it",
  keyless: "keyless: it has no keys for OAUTHBEARER",
};

/** The cells are empty for Apache Kafka. Unless `isWide`, they leave out what a healthy broker need not tell. */
export function renderWalCells(
  report: Partial<WalReport> & Pick<BrokerReportFields, "id" | "marks">,
  isWide: boolean,
): Readonly<Record<"sides" | "survives" | "note", Cell>> {
  const { id, sides = [], survives, caveat, degraded, reason, obstacle, takeover, waiting = [], marks } = report;
  const notes = [
    ...marks.map((mark) => MARK_NOTES[mark] ?? mark),
    ...(takeover ? [renderTakeover(takeover)] : []),
    ...waiting.map((wal) => renderWaiting(id, wal)),
    ...(degraded ? [`degraded: ${degraded}`] : []),
    ...(caveat ? [caveat] : []),
    ...(obstacle ? [obstacle] : reason && isWide ? [`auto: ${reason}`] : []),
  ];
  return { sides: sides.map(isWide ? renderSide : nameSide).join(" + "), survives: survives?.replace("-", " "), note: notes.join("; ") };
}

function renderWaiting(nodeId: number, { walId, partitions, wait }: WaitingWal): string {
  const note = tryWordWait(wait, { nodeId, walId })?.note;
  return `${partitions === 1 ? "1 partition waits" : `${partitions} partitions wait`} for WAL ${walId}${note ? `: ${note}` : ""}`;
}

const nameSide = (side: SideReport): string => (side.kind === "peer" ? `broker ${side.holder}` : side.kind);

function renderSide(side: SideReport): string {
  if (side.kind === "device") return "device";
  if (side.kind === "bucket") return `#${side.number} in ${side.place}`;
  return `#${side.number} on broker ${side.holder}${side.holderRack === null ? "" : ` (${side.holderRack})`}`;
}

function renderTakeover({ phase, by, attempt }: Takeover): string {
  const who = by === null ? "a starting broker or a command" : `broker ${by}`;
  return phase === "suspected" ? `suspected by ${who}` : `being taken over by ${who}${attempt > 1 ? ` (attempt ${attempt})` : ""}`;
}
