/** A consumer group whose members commit after each poll, and can restart with another address. */
import { createInterface } from "node:readline";
import { type MemberEvent, type MemberKind, MemberProcess } from "../../conformance/kafka/groups/groups-members.ts";
import type { ServerKind } from "../cluster/brokers.ts";
import type { Log } from "./check-records.ts";
import { nowMs, type Sides } from "./sides.ts";

const SESSION_MS = "45000";
/** Ten polls and commits a second at most. */
const PACE = ["poll=5000", "work=100"];
/** How the members print what their library has passed on to them. */
const APPLICATION_ERROR = /^(commit:|poll:|member \d+ ends:)/;

export class MovingGroup {
  readonly name: string;
  readonly kinds: readonly MemberKind[];
  readonly reads: (MemberEvent & { readonly side: ServerKind })[] = [];
  /** When the last member was told to leave. */
  lastStopMs = 0;
  readonly #sides: Sides;
  readonly #topic: string;
  readonly #members = new Map<MemberKind, MemberProcess>();
  /** By side and partition. */
  readonly #committed = new Map<string, number>();

  constructor(sides: Sides, name: string, topic: string, kinds: readonly MemberKind[]) {
    this.name = name;
    this.kinds = kinds;
    this.#sides = sides;
    this.#topic = topic;
    sides.stack.defer(async () => void (await Promise.all(this.#members.values().map((member) => member.kill()))));
  }

  start(kind: MemberKind, side: ServerKind): void {
    const { clusters, findings, logs } = this.#sides;
    const name = `${kind.client}-of-${this.name}-at-${side}`;
    const member = new MemberProcess(kind, name, [clusters[side].bootstrap, this.#topic, this.name, "-", SESSION_MS, ...PACE], (event) => {
      const key = `${side} ${event.partition}`;
      if (event.kind === "R") this.reads.push({ ...event, side });
      if (event.kind === "C") this.#committed.set(key, Math.max(event.offset, this.#committed.get(key) ?? 0));
    });
    createInterface(member.child.stderr!).on("line", (line) => APPLICATION_ERROR.test(line) && findings.push(`${name}: ${line}`));
    logs.set(name, () => member.stderr);
    this.#members.set(kind, member);
  }

  async stop(kind: MemberKind): Promise<void> {
    const member = this.#members.get(kind)!;
    if (!member.isRunning) this.#sides.findings.push(`${member.name} has ended by itself: ${member.stderr}`);
    this.lastStopMs = nowMs();
    await member.leave();
  }

  countReaders(side: ServerKind): number {
    return new Set(this.reads.filter((read) => read.side === side).map(({ member }) => member)).size;
  }

  hasCommitted(side: ServerKind, ends: readonly number[]): boolean {
    return ends.every((end, partition) => (this.#committed.get(`${side} ${partition}`) ?? 0) >= end);
  }

  findFirstReadMs(side: ServerKind): number | undefined {
    const first = this.reads.find((read) => read.side === side);
    return first === undefined ? undefined : first.atUs / 1000;
  }

  /** The records of each partition, in the order of their processing. */
  listRecords(logs: Readonly<Record<ServerKind, Log>>): string[][] {
    const records = logs.weir.map((): string[] => []);
    for (const { side, partition, offset } of this.reads.toSorted((a, b) => a.atUs - b.atUs))
      records[partition]!.push(logs[side][partition]!.get(offset) ?? "");
    return records;
  }
}
