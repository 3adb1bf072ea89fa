/**
 * A coordinator's host is lost while it holds the JoinGroup requests of consumers. `request.timeout.ms` and `socket.timeout.ms` do not
 * apply to that request, and the client sends nothing that could fail. All consumers have their library's timeouts of 5 s.
 *
 *   bun test/chaos/hosts/open-join.ts    prints how long each consumer waits. It takes six minutes.
 */
import { describeGroupsApi, newDescribeGroupsRequest } from "../../../src/protocol/messages/describe-groups.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { mustRunTool } from "../../support/tools.ts";
import { waitUntil } from "../cluster/stage.ts";
import { Application, franzGo, java, type Library, librdkafka } from "./applications.ts";
import { Hosts } from "./hosts.ts";

export interface Joiner {
  readonly library: Library;
  readonly args?: readonly string[];
  /** Its machine has `KEEPALIVE`. Otherwise it has the defaults of Linux. */
  readonly hasKeepalive?: boolean;
}

/** As docs/production.md recommends them. */
export const KEEPALIVE = { tcp_keepalive_time: 5, tcp_keepalive_intvl: 2, tcp_keepalive_probes: 3 };
const LINUX_DEFAULTS = { tcp_keepalive_time: 7200, tcp_keepalive_intvl: 75, tcp_keepalive_probes: 9 };
const HOUR_MS = 3_600_000;

/** Resolves with the time from the loss until each consumer has read a new record of every partition. Throws if one does not. */
export async function loseCoordinator(joiners: readonly Joiner[], limitMs?: number): Promise<number[]> {
  for (const library of new Set(joiners.map((joiner) => joiner.library))) await library.build?.();
  await using hosts = await Hosts.create({ wal: "s3" });
  const [victim, survivor, plain, tuned] = await Promise.all([hosts.add(), hosts.add(), hosts.add(), hosts.add()]);
  for (const [machine, values] of [[plain, LINUX_DEFAULTS] as const, [tuned, KEEPALIVE] as const]) {
    const writes = Object.entries(values).map(([name, value]) => `echo ${value} > /proc/sys/net/ipv4/${name}`);
    await mustRunTool([...machine.wrapper, "sh", "-ec", writes.join("\n")]);
  }
  // Only the victim holds the first JoinGroup of a group.
  await Promise.all([
    victim.start({ settings: { "group.initial.rebalance.delay.ms": `${HOUR_MS}` } }),
    survivor.start({ settings: { "group.initial.rebalance.delay.ms": "0" } }),
  ]);
  using connection = await KafkaConnection.open(await victim.forward());
  const applications: Application[] = [];
  const topics: string[] = [];
  let tries = 0;
  for (const { library, args = [], hasKeepalive } of joiners) {
    await waitUntil("the victim coordinates a group", async () => {
      const request = newFindCoordinatorRequest({ key: `joiner-${++tries}-consumer` });
      return (await connection.request(findCoordinatorApi, 3, request)).host === victim.address;
    });
    const topic = `joiner-${tries}`;
    const options = { title: topic, topic, intervalMs: 1000, machine: hasKeepalive === true ? tuned : plain };
    applications.push(await Application.start(hosts, library, { ...options, args: [...library.shortTimeouts, ...args] }));
    topics.push(topic);
  }
  // A member with the consumer protocol sends no JoinGroup, so it works already.
  const isClassic = (index: number): boolean => joiners[index]?.args?.includes("group.protocol=consumer") !== true;
  await Promise.all(applications.filter((_, index) => !isClassic(index)).map((application) => application.waitWorking()));
  await waitUntil("the victim holds every JoinGroup", async () => {
    const names = topics.filter((_, index) => isClassic(index)).map((topic) => `${topic}-consumer`);
    const { groups } = await connection.request(describeGroupsApi, 5, newDescribeGroupsRequest({ groups: names }));
    return groups.every(({ groupState, members }) => groupState === "PreparingRebalance" && members.length === 1);
  });
  await victim.lose();
  for (const application of applications) application.begin();
  const measure = async (application: Application, index: number): Promise<number> => {
    await application.waitWorking(0, limitMs).catch((error: unknown) => {
      throw new Error(`${describe(joiners[index]!)}: ${error}`);
    });
    return Math.max(...application.progress.get("consumer")!.firstMs.values());
  };
  return await Promise.all(applications.map(measure));
}

function describe({ library, args = [], hasKeepalive }: Joiner): string {
  return [library.name, ...args, ...(hasKeepalive === true ? ["the kernel's short keepalive"] : [])].join(", ");
}

if (import.meta.main) {
  const joiners: readonly Joiner[] = [
    { library: java },
    { library: java, hasKeepalive: true },
    { library: java, args: ["group.protocol=consumer"] },
    { library: franzGo },
    { library: franzGo, hasKeepalive: true },
    { library: librdkafka },
    { library: librdkafka, args: ["socket.keepalive.enable=true"] },
    { library: librdkafka, args: ["socket.keepalive.enable=true"], hasKeepalive: true },
    { library: librdkafka, args: ["coordinator.query.interval.ms=5000"] },
    { library: librdkafka, args: ["group.protocol=consumer"] },
    { library: librdkafka, args: ["max.poll.interval.ms=60000"] },
  ];
  const waitsMs = await loseCoordinator(joiners, 420_000);
  for (const [index, joiner] of joiners.entries()) console.log(`${(waitsMs[index]! / 1000).toFixed(1).padStart(6)} s  ${describe(joiner)}`);
}
