/**
 * The messages that explain why the partitions of an unavailable broker's WAL have no leader, whether that ends by itself, and when. The
 * log, the command line and the console all use them. If the situation ends by itself, the message never tells the operator to attach a
 * volume or to run `weir wal abandon`.
 */
import { showElapsed } from "../../base/text/elapsed.ts";
import type { TroubleReport } from "../../base/trouble.ts";
import type { WalWait } from "./wal-wait.ts";

export interface WaitText {
  /**
   * Why the partitions have no leader, in whole sentences. If it quotes an error message from another process, that comes last, after a
   * colon. A bug report can then remove the quoted text by cutting there.
   */
  readonly reason: string;
  /** How and when the wait ends, in whole sentences. */
  readonly outlook: string;
  /** A summary of a few words, for a table cell. */
  readonly note: string;
  /** Whether the wait ends by itself. Otherwise it lasts until a broker, a volume or a bucket returns, or an operator acts. */
  readonly endsByItself: boolean;
}

/** The WAL that a message is about, and the broker that it belongs to. */
interface Subject {
  readonly nodeId: number;
  readonly walId: string;
}

const NOT_BY_ITSELF = "This does not end by itself.";

const showLeft = (leftMs: number): string => showElapsed(Math.max(1, Math.ceil(leftMs / 1_000)) * 1_000);
const byDevice = (volume: string): string => `attach ${volume} to another machine and run \`weir wal evacuate --device PATH\` there`;
const abandon = (walId: string): string => `\`weir wal abandon ${walId}\` gives up the records that were not uploaded`;
const passing = (reason: string, outlook: string, note: string): WaitText => ({ reason, outlook, note, endsByItself: true });
const lasting = (reason: string, outlook: string, note: string): WaitText => ({ reason, outlook, note, endsByItself: false });

/** Returns the texts that explain why a WAL's partitions have no leader. Returns undefined for an unknown cause from a later release. */
export function tryWordWait(wait: WalWait, subject: Subject): WaitText | undefined {
  const { nodeId } = subject;
  switch (wait.cause) {
    case "silent":
      return passing(
        `Broker ${nodeId} does not respond to the broker that was asked, and is not known to have failed.`,
        "If it has failed, its takeover begins by itself within seconds. If this stays, it runs and the network between the brokers is at fault.",
        "its broker is not known to have failed",
      );
    case "starting":
      return passing(`Broker ${nodeId} is starting.`, "This ends by itself when it has opened its WAL.", "its broker is starting");
    case "suspicion":
      return passing(
        `Broker ${nodeId} still has time to show that it is alive.`,
        `Otherwise broker ${wait.by} begins its takeover by itself in ${showLeft(wait.leftMs)}.`,
        `the takeover begins in ${showLeft(wait.leftMs)}`,
      );
    case "due":
      return passing(
        `Broker ${wait.by} is about to take it over.`,
        `The takeover begins by itself in ${showLeft(wait.leftMs)}.`,
        `the takeover begins in ${showLeft(wait.leftMs)}`,
      );
    case "recovering":
      return passing(
        `${nameActor(wait.by, nodeId)} is recovering its WAL.`,
        "This ends by itself when its records are uploaded, usually within seconds.",
        "it is being recovered",
      );
    case "second-side":
      return wordSecondSide(wait, subject);
    case "failed":
      return wordFailure(wait, subject);
    case "unassigned":
      return passing(
        `Broker ${nodeId} has stopped with all records uploaded.`,
        "This ends by itself within 15 s, when the running brokers receive its partitions.",
        "its partitions are reassigned within 15 s",
      );
    case "unreported":
      return passing(
        `${wait.by === null ? "Another broker" : `Broker ${wait.by}`} is responsible for the takeover, and has not said how far it is.`,
        `The takeover is repeated until it succeeds. The log of ${wait.by === null ? "that broker" : `broker ${wait.by}`} has its steps.`,
        "the takeover is repeated until it succeeds",
      );
    default:
      return tryWordObstacle(wait, subject);
  }
}

function tryWordObstacle(wait: WalWait, { nodeId, walId }: Subject): WaitText | undefined {
  switch (wait.cause) {
    case "store-unavailable":
      return lasting(
        `A takeover needs the cluster's bucket, which is unavailable to broker ${wait.by}.`,
        "Restore the access to that bucket. The takeover begins by itself about 10 s later.",
        "the takeover waits for the cluster's bucket",
      );
    case "unwritable":
      return lasting(
        `Broker ${wait.by} could take it over, but cannot write to the object store.`,
        `Run \`weir doctor\` on the machine of broker ${wait.by}. The takeover begins by itself when that broker can write again.`,
        `broker ${wait.by} cannot write, so it cannot take over`,
      );
    case "refused":
      return lasting(
        `Broker ${wait.by} may not take it over: ${wait.trouble.message}.`,
        `${NOT_BY_ITSELF} Start broker ${nodeId} again.${showRemedy(wait.trouble)}`,
        "the takeover is refused, so start its broker",
      );
    case "holder-down":
      return lasting(
        `Broker ${wait.holder}, which stores its WAL replica, is down too.`,
        `This lasts until one of the two starts with its volume. If neither can, ${byDevice("either volume")}. If both volumes are lost, ${abandon(walId)}.`,
        `start its broker or broker ${wait.holder}`,
      );
    case "device-only":
      return lasting(
        "Its WAL has no remote replica, so only its device has the newest records.",
        `This lasts until broker ${nodeId} returns with its volume. If it cannot, ${byDevice("that volume")}. If the volume is lost, ${abandon(walId)}.`,
        "only its device has the records, so start its broker",
      );
    case "process-alive":
      return lasting(
        `Its WAL has no remote replica, and the process of broker ${nodeId} still runs.`,
        "This lasts until that process responds or ends. If it hangs, kill it. Another broker of its machine then takes over.",
        "its process still runs, so kill it if it hangs",
      );
    case "wal-missing":
      return lasting(
        `Broker ${nodeId} has started without that WAL.`,
        `${NOT_BY_ITSELF} Start broker ${nodeId} with its former volume. If that volume is lost, ${abandon(walId)}.`,
        "start its broker with the former volume",
      );
    default:
      return undefined;
  }
}

function wordSecondSide({ by, missing, isTorn, leftMs }: Extract<WalWait, { cause: "second-side" }>, { nodeId }: Subject): WaitText {
  const [found, awaited] = missing === "device" ? ["replica", `the volume of broker ${nodeId}`] : ["device", "the remote replica"];
  const doubt = isTorn ? "ends with a torn or damaged write" : "could be an old snapshot";
  return passing(
    `${nameActor(by, nodeId)} has the ${found} of its WAL, and waits for ${awaited}, because the ${found} ${doubt}.`,
    `This ends by itself in at most ${showLeft(leftMs)} (takeover.side.wait.ms), and the partitions continue with the one copy. It ends at once if the other copy returns.`,
    `the wait for its ${missing} ends by itself in at most ${showLeft(leftMs)}`,
  );
}

function wordFailure({ by, trouble, leftMs }: Extract<WalWait, { cause: "failed" }>, { nodeId, walId }: Subject): WaitText {
  const failed = `${nameActor(by, nodeId)} has failed to recover its WAL`;
  const when = leftMs === null ? "within 30 s" : leftMs > 0 ? `in about ${showLeft(leftMs)}` : "now";
  const [retry, note] = [
    `The recovery is retried ${when}`,
    `its recovery has failed${trouble ? ` (${trouble.code})` : ""}, and is retried ${when}`,
  ];
  if (trouble === null) return passing(`${failed}.`, `${retry}. If it keeps failing, read the log of that process.`, note);
  const reason = `${failed}: ${trouble.message}.`;
  if (trouble.isRetryable)
    return passing(reason, `${retry}, and succeeds by itself once the cause has passed.${showRemedy(trouble)}`, note);
  const lastResort = `If no copy of the WAL can be read any more, ${abandon(walId)}.`;
  return lasting(reason, `${retry}, and fails until the cause is fixed.${showRemedy(trouble)} ${lastResort}`, note);
}

function nameActor(by: number | null, nodeId: number): string {
  if (by === null) return "A starting broker or a command";
  return by === nodeId ? `The start of broker ${by}` : `Broker ${by}`;
}

function showRemedy({ remedy }: TroubleReport): string {
  return remedy === null ? "" : ` ${remedy.replace(/\.$/, "").replace(/^[a-z](?=[a-z]* )/, (first) => first.toUpperCase())}.`;
}
