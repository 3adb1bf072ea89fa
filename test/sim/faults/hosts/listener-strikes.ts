/** Clients cannot reach one host, and a busy partition is moved to it. Brokers and buckets reach it. */
import { isFaulty } from "../../../../src/metadata/balance/marks.ts";
import {
  alterPartitionReassignmentsApi,
  newAlterPartitionReassignmentsRequest,
  newReassignablePartition,
  newReassignableTopic,
} from "../../../../src/protocol/messages/alter-partition-reassignments.ts";
import type { LogModel } from "../../checkers/history.ts";
import { insist } from "../../workloads/sim-clients.ts";
import type { SimProcess } from "../../world/process.ts";
import type { SimHost } from "../../world/sim-hosts.ts";
import { expectService, hasFitOther, isFit, startWriter } from "./half-working.ts";
import type { Stage, Strike } from "./stage.ts";

/** Clients count as steady after 10 s. */
const STEADY_MS = 13_000;
/** A broker's patience follows from the pauses of the last minute, so the check must know all of them. */
const REMEMBERED_MS = 62_000;
const MOVE_WITHIN_MS = 5_000;
/** A calm cluster needs 15 s. */
const WITHIN = { leastMs: 55_000, pauses: 4 };
/** A broker does not blame itself while another one is suspected. Its next check leaves out that broker's partitions for 90 s. */
const NEXT_CHECK_MS = 90_000;

export const LISTENER_STRIKES = {
  "clients-shut-out": async (stage, host) => {
    const { hosts, network, random, clients } = stage;
    const verdict = stage.openVerdict("clients-shut-out");
    const writer = startWriter(stage);
    if (clients.scenario.hosts?.takesTurns === true) await stage.sleep(REMEMBERED_MS - STEADY_MS);
    const leaderEpochOf = ({ topic, partition }: LogModel): number =>
      stage.image.getPartition(stage.image.getTopic(topic)!.topicId, partition)!.leaderEpoch;
    const leaderEpochsBefore = writer.logs.map(leaderEpochOf);
    await stage.sleep(STEADY_MS);
    const unserved = writer.listUnserved(stage.nowMs - 1_000);
    const steady = writer.logs.filter((log, index) => leaderEpochOf(log) === leaderEpochsBefore[index] && !unserved.includes(log));
    const log = steady.find((each) => hosts.tryFindOwner(each) !== host);
    const { address, current } = host;
    if (log !== undefined && isFit(stage, host) && hasFitOther(stage, host)) {
      // The operator may move the partition on, or end the marks. A restart ends them too.
      const countCommands = (): number => ["reassign", "mark"].reduce((sum, name) => sum + (clients.history.operations.get(name) ?? 0), 0);
      const commandCount = countCommands();
      const movedLeaderEpoch = leaderEpochOf(log) + 1;
      // If no other broker has clients, the victim cannot tell a broken listener from the end of the load.
      const getsAllClients = writer.logs.every((each) => each === log || hosts.tryFindOwner(each) === host);
      const findExcuse = (wasServed: boolean): string | undefined => {
        if (getsAllClients) return "no other broker has clients";
        if (host.current !== current) return "the victim has restarted";
        // A victim that has marked itself has raised the leader epoch too, by giving the partition up. That is no command's doing.
        const broker = hosts.tryGetRegistration(host);
        if (wasServed && broker !== undefined && isFaulty(stage.image, broker)) return undefined;
        return countCommands() > commandCount && leaderEpochOf(log) > movedLeaderEpoch ? "the operator has given a command" : undefined;
      };
      const withinMs = Math.round(WITHIN.leastMs + WITHIN.pauses * writer.getLongestPauseMs(log));
      network.shutOutClients(address, random.pick(["refuse", "drop"]));
      let wasUnclear = false;
      const noteUnclear = (process: SimProcess, event: string): void => {
        wasUnclear ||= process.host === address && event === "broker.clients-returned";
      };
      hosts.launcher.eventListeners.add(noteUnclear);
      const getExtraMs = (): number => (wasUnclear ? NEXT_CHECK_MS : 0);
      if (await move(stage, log, host)) await expectService(stage, { host, writer, withinMs, getExtraMs, verdict, findExcuse });
      else verdict.end("the partition has not moved to the victim");
      hosts.launcher.eventListeners.delete(noteUnclear);
      network.admitClients(address);
      // As an operator would after correcting a listener.
      hosts.drain(host);
    } else verdict.end(log === undefined ? "no other broker has a log with steady clients" : "the victim or all others are unfit");
    writer.stop();
  },
} satisfies Record<string, Strike>;

async function move(stage: Stage, log: LogModel, to: SimHost): Promise<boolean> {
  const { hosts, clients } = stage;
  const partitions = [newReassignablePartition({ partitionIndex: log.partition, replicas: [hosts.tryGetRegistration(to)!.nodeId] })];
  const topics = [newReassignableTopic({ name: log.topic, partitions })];
  const request = newAlterPartitionReassignmentsRequest({ topics, timeoutMs: 4_000 });
  const asking = insist(clients.place("mover"), (connection) => connection.request(alterPartitionReassignmentsApi, 0, request), log);
  clients.begin(
    `mover-${stage.nowMs}`,
    asking.then(() => {}),
  );
  return stage.until(() => hosts.tryFindOwner(log) === to, MOVE_WITHIN_MS);
}
