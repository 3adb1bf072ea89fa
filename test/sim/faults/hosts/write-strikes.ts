/** The PUTs of one host fail or hang, for all keys or for one folder. Its reads and its pings work. */
import { hasRegions } from "../../world/sim-hosts.ts";
import { isOfSegment, isOfSide, isPut, type StoreFate, type StoreRequest } from "../../world/store-rules.ts";
import { NO_VICTIM, tryPickVictim } from "./aiming.ts";
import { expectService, hasFitOther, isFit, startWriter } from "./half-working.ts";
import type { Strike } from "./stage.ts";

/** A calm cluster needs 20 s and 50 s. Lost requests and half-open connections can make it begin again. */
const WITHIN_MS = { wal: 90_000, uploads: 150_000 };
const FATES: readonly StoreFate[] = [{ kind: "refuse" }, { kind: "refuse" }, { kind: "hold-request" }, { kind: "hold-reply" }];

export const WRITE_STRIKES = {
  "writes-fail": async (stage) => {
    const { random, hosts } = stage;
    const verdict = stage.openVerdict("writes-fail");
    const victim = await tryPickVictim(stage, (host) => isFit(stage, host) && hasFitOther(stage, host));
    if (victim === undefined) return verdict.end(NO_VICTIM);
    const { host } = victim;
    const isOnPeer = hosts.tryFindHolder(host) !== undefined;
    const folder = random.pick(isOnPeer ? ["all", "all", "data"] : ["all", "all", "all", "wal", "wal", "data"]);
    const isHit = (request: StoreRequest): boolean =>
      isPut(request) && (folder === "all" || (folder === "wal" ? isOfSide(request) : isOfSegment(request)));
    const writer = startWriter(stage);
    // A mirror may find a holder, and needs the folder of WALs no more.
    const needsNoSide = (): boolean => folder === "wal" && hosts.tryFindHolder(host) !== undefined;
    const withinMs = WITHIN_MS[folder === "data" || hasRegions(host.kind) ? "uploads" : "wal"];
    // A failed WAL device may end another broker meanwhile. If the victim holds its replica, that takeover needs the victim's writes.
    const blocksTakeover = (): boolean =>
      stage.listOthers(host).some((other) => other.current?.broker === undefined && hosts.tryFindHolder(other) === host);
    const findExcuse = (): string | undefined => {
      if (needsNoSide()) return "the victim has found a holder";
      return blocksTakeover() ? "another takeover needs the victim's writes" : undefined;
    };
    const served = expectService(stage, { host, writer, withinMs, verdict, findExcuse });
    // Sometimes its next process meets the fault too.
    const end = served.then(() => stage.sleep(random.chance(50) ? 0 : stage.seconds(2, 10)));
    await stage.cutFromStore(host, random.pick(FATES), end, isHit);
    writer.stop();
  },
} satisfies Record<string, Strike>;
