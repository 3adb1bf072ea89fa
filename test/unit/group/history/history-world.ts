/** The history of one group "g", whose members come and go at the test's word. Each change is a rebalance that ends at once. */
import { describeHistoryFinding } from "../../../../src/client/admin/findings/describe-history-findings.ts";
import { GroupHistory } from "../../../../src/group/history/group-history.ts";
import type { HistoryGroup, HistoryMember } from "../../../../src/group/history/history-types.ts";
import type { RebalanceCause } from "../../../../src/protocol/groups/group-history.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { RecordingLogger } from "../../support/recording-telemetry.ts";

export const MINUTE_MS = 60_000;
export const SESSION_MS = 45_000;
export const POLL_INTERVAL_MS = 5 * MINUTE_MS;

export class HistoryWorld implements HistoryGroup {
  groupId = "g";
  protocolType = "consumer";
  readonly clock = new ManualClock();
  readonly history = new GroupHistory({ clock: this.clock, logger: new RecordingLogger(), partitionOf: (groupId) => groupId.length });
  readonly #members = new Set<HistoryMember>();
  #joins = 0;

  get size(): number {
    return this.#members.size;
  }

  isSubscribedTo = (topic: string): boolean => topic === "t";
  hasMemberBefore = (timeMs: number): boolean => [...this.#members].some(({ membership }) => membership!.joinedMs < timeMs);
  findAwaited = (): undefined => undefined;

  get messages(): string[] {
    return this.history.listFindings().map((finding) => describeHistoryFinding(finding).message);
  }

  get patterns(): string[] {
    return this.history.listFindings().map((finding) => (finding.kind === "rebalances" ? finding.pattern : finding.kind));
  }

  /** By default each member has a connection of its own. */
  join(clientId = "app", connectionId = 1000 + this.#joins): HistoryMember {
    const timeouts = { sessionTimeoutMs: SESSION_MS, rebalanceTimeoutMs: POLL_INTERVAL_MS };
    const joining = { memberId: `m${this.#joins++}`, clientId, clientHost: "/10.0.0.1", ...timeouts };
    const member = { ...joining, membership: this.history.noteJoin(this, joining, { connectionId }) };
    this.#members.add(member);
    this.history.noteSettled(this, member);
    return member;
  }

  rejoin(member: HistoryMember): void {
    this.history.noteRejoin(this, member, "rejoined");
    this.history.noteSettled(this, member);
  }

  commit(member: HistoryMember | undefined, topic = "t"): void {
    this.history.noteCommit(this.groupId, member?.membership, [{ topic, partition: 0 }]);
  }

  remove(member: HistoryMember, cause: RebalanceCause = "left", reason?: string): void {
    this.history.noteDeparture(this, member, cause, reason);
    this.#members.delete(member);
    this.history.noteSettled(this, undefined);
  }

  /** A member joins, and is removed after `forMs`. */
  async visit(forMs: number, cause: RebalanceCause = "left", reason?: string): Promise<void> {
    const member = this.join();
    await this.clock.advance(forMs);
    this.remove(member, cause, reason);
  }
}
