/**
 * Lists the brokers for `/metrics/targets`, in the format of Prometheus' HTTP service discovery.
 *
 * A broker that cannot be scraped is still listed, so that the alert `WeirFenced` reports it. A failed broker also stays listed after its
 * failover, for as long as `weir cluster` reports it as lost. Every broker returns the same labels for a given target, so Prometheus
 * scrapes the target only once even if it asks several brokers.
 */
import { formatHostAndPort } from "../base/ip-address.ts";
import { isLoopbackHost } from "../config/values.ts";
import { hasLeft, isRunning } from "../metadata/broker-status.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { HTTP_NOTES } from "../metadata/maps/broker-notes.ts";
import { checkFailure, FAILURES, listFailures, RECENT_MS } from "../metadata/maps/event-maps.ts";

export interface ScrapeTarget {
  readonly targets: readonly [string];
  readonly labels: { readonly broker_id: string; readonly rack: string; readonly machine: string };
}

type Image = Pick<ClusterImage, "brokers" | "getBroker" | "getConfigs" | "configuredResources">;

export interface TargetsRequest {
  /** The node id of the broker that serves this request for the list of targets. */
  readonly nodeId: number;
  readonly nowMs: number;
  /** The address from which Prometheus has connected. */
  readonly callerHost: string;
}

const EVERY_INTERFACE: ReadonlySet<string> = new Set(["", "0.0.0.0", "::"]);

export function listScrapeTargets(image: Image, { nodeId: ownId, nowMs, callerHost }: TargetsRequest): readonly ScrapeTarget[] {
  const own = HTTP_NOTES.get(image, ownId);
  const targets: ScrapeTarget[] = [];
  for (const nodeId of listExpected(image, nowMs)) {
    const broker = image.getBroker(nodeId);
    const runs = broker !== undefined && isRunning(broker);
    // A broker without a stored address gets a host name that never resolves, so that the alert reports it too.
    const { machine, host, port } = HTTP_NOTES.get(image, nodeId) ?? {
      machine: `broker-${nodeId}.invalid`,
      host: "",
      port: own?.port ?? 0,
    };
    if (port === 0) continue;
    // A loopback address is listed only if Prometheus runs on the same machine. Elsewhere, 127.0.0.1:8080 would be some other program.
    const isUsable = isLoopbackHost(host) ? isLoopbackHost(callerHost) && machine === own?.machine : !EVERY_INTERFACE.has(host);
    const address = formatHostAndPort(isUsable ? host : machine, port);
    // A stopped broker is left out if its address is already listed, because a broker with another node id may have taken over that
    // address.
    if (!runs && targets.some((target) => target.targets[0] === address)) continue;
    const rack = broker?.rack ?? FAILURES.get(image, nodeId)?.rack ?? "";
    targets.push({ targets: [address], labels: { broker_id: String(nodeId), rack, machine } });
  }
  return targets;
}

/**
 * Returns the node ids of the brokers that Prometheus should scrape: those that have not left the cluster, and those that were recently
 * lost in a failure. Running brokers come first.
 */
function listExpected(image: Image, nowMs: number): ReadonlySet<number> {
  const members = image.brokers().filter((broker) => !hasLeft(broker));
  const lost = listFailures(image).filter(
    ([nodeId, failure]) => checkFailure(failure, image.getBroker(nodeId))?.status === "lost" && nowMs - failure.atMs < RECENT_MS,
  );
  return new Set([...[...members.filter(isRunning), ...members].map(({ nodeId }) => nodeId), ...lost.map(([nodeId]) => nodeId)]);
}
