/** One life of a member of a share group. It joins, works on its partitions, and then leaves, dies or hangs. */
import { newShareGroupHeartbeatRequest, shareGroupHeartbeatApi } from "../../../../src/protocol/messages/share-group-heartbeat.ts";
import { Acknowledge, type Job, type Queue } from "../../checkers/share-model.ts";
import { pickWeighted } from "../../faults/nemesis.ts";
import { ConnectionLost, nameAddress, SimConnection } from "../sim-client.ts";
import type { ClientPlace } from "../sim-clients.ts";
import type { HostAndPort } from "../sim-routes.ts";
import { TxnChannel } from "../transactions/txn-channel.ts";
import { ShareLine } from "./share-line.ts";

const LEAVE_EPOCH = -1;
/** UNKNOWN_MEMBER_ID, GROUP_ID_NOT_FOUND, FENCED_MEMBER_EPOCH. */
const JOINS_AGAIN: ReadonlySet<number> = new Set([25, 69, 110]);
/** Every job whose id is a multiple of it fails at each delivery. */
const POISON_EVERY = 41;
const DECISIONS = { ACCEPT: 80, RELEASE: 5, REJECT: 3, RENEW: 2, keep: 8, forget: 1 };
const POISON_DECISIONS = { RELEASE: 8, forget: 1 };
const ENDINGS = { leaves: 4, dies: 2, diesInRequest: 2, hangs: 2 };
/** The member does nothing for about as long as a lock lasts, and then acknowledges what it has. */
const STALL_PERCENT = 1.5;
const RETRY_MS = 200;

export interface MemberParts {
  readonly place: ClientPlace;
  readonly memberId: string;
  /** All of its group. */
  readonly queues: readonly Queue[];
  readonly jobs: readonly Job[];
  /** The faults have healed, and every record is accepted. */
  isDraining(): boolean;
}

class Ended extends Error {}

export class ShareMember {
  readonly #parts: MemberParts;
  readonly #coordinator: TxnChannel;
  readonly #version: 1 | 2;
  readonly #isRecordLimit: boolean;
  /** By host. */
  readonly #lines = new Map<string, ShareLine>();
  readonly #leaders = new Map<Queue, HostAndPort>();
  #assigned: readonly Queue[] = [];
  #epoch = 0;
  #isEnding = false;

  constructor(parts: MemberParts) {
    const { random } = parts.place.process;
    this.#parts = parts;
    this.#coordinator = new TxnChannel(parts.place);
    this.#version = random.chance(20) ? 1 : 2;
    this.#isRecordLimit = this.#version === 2 && random.chance(50);
  }

  async run(isOver: () => boolean): Promise<void> {
    const { place, queues, isDraining } = this.#parts;
    const { random, clock } = place.process;
    const { lockMs } = queues[0]!.rules;
    const beating = this.#beat();
    while (!isOver()) {
      await (isDraining() ? clock.sleep(RETRY_MS) : place.pace.next());
      await this.#step();
      if (!isDraining() && random.nextFloat() * 100 < STALL_PERCENT) await clock.sleep(lockMs * (0.5 + random.nextFloat()));
    }
    this.#isEnding = true;
    const ending = isDraining() ? "leaves" : pickWeighted(random, ENDINGS);
    if (ending === "leaves") await Promise.all([...this.#lines.values()].map((line) => line.close()));
    if (ending === "diesInRequest") await Promise.all([this.#step(), clock.sleep(random.nextFloat() * 5).then(() => this.#dropLines())]);
    // Its connections outlast it.
    if (ending === "hangs") clock.schedule(random.nextFloat() * 4 * lockMs, () => this.#dropLines());
    else this.#dropLines();
    await beating;
    if (ending === "leaves") await this.#heartbeat(LEAVE_EPOCH);
    this.#coordinator.close();
  }

  #dropLines(): void {
    for (const line of this.#lines.values()) line.drop();
  }

  async #beat(): Promise<void> {
    const { place, queues, memberId } = this.#parts;
    try {
      for (;;) {
        const { errorCode, errorMessage, memberEpoch, assignment, heartbeatIntervalMs } = await this.#heartbeat(this.#epoch);
        if (errorCode !== 0 && !JOINS_AGAIN.has(errorCode))
          place.history.find("unexpected-error", `the heartbeat of ${memberId} got error ${errorCode} (${errorMessage})`);
        this.#epoch = errorCode === 0 ? memberEpoch : 0;
        const topics = errorCode === 0 ? assignment?.topicPartitions : [];
        if (topics !== undefined)
          this.#assigned = queues.filter(({ log }) =>
            topics.some((own) => own.topicId === log.topicId && own.partitions.includes(log.partition)),
          );
        await place.process.clock.sleep(this.#assigned.length === 0 ? 2 * RETRY_MS : heartbeatIntervalMs);
      }
    } catch (error) {
      if (!(error instanceof Ended)) throw error;
    }
  }

  async #heartbeat(memberEpoch: number) {
    const { queues, memberId } = this.#parts;
    const { groupId } = queues[0]!.rules;
    const request = newShareGroupHeartbeatRequest({ groupId, memberId, memberEpoch });
    let tries = 0;
    const onTry = (): void => {
      if (this.#isEnding && memberEpoch !== LEAVE_EPOCH) throw new Ended();
      // As Java's, it sends all fields after a failure.
      if (memberEpoch === 0 || tries++ > 0) request.subscribedTopicNames = [...new Set(queues.map(({ log }) => log.topic))];
    };
    const codesOf = ({ errorCode }: { readonly errorCode: number }): number[] => [errorCode];
    return (await this.#coordinator.ask({ groupId }, "share-heartbeat", shareGroupHeartbeatApi, 1, request, codesOf, onTry)).answer;
  }

  /** One request to each broker. */
  async #step(): Promise<void> {
    const { place } = this.#parts;
    const wanted = new Map<string, Queue[]>();
    let anyBroker: HostAndPort | undefined;
    for (const [address, line] of this.#lines) {
      if (line.isOpen) continue;
      line.drop();
      this.#lines.delete(address);
    }
    for (const queue of this.#assigned) {
      anyBroker ??= place.pickHost();
      const leader = this.#leaders.get(queue) ?? (place.routes === undefined ? anyBroker : await place.routes.tryFind(queue.log));
      if (leader === undefined || !(this.#lines.has(nameAddress(leader)) || (await this.#connect(leader)))) this.#leaders.delete(queue);
      else {
        this.#leaders.set(queue, leader);
        wanted.set(nameAddress(leader), [...(wanted.get(nameAddress(leader)) ?? []), queue]);
      }
    }
    await Promise.all([...this.#lines].map(([address, line]) => (wanted.has(address) ? line.step(wanted.get(address)!) : line.close())));
    if (this.#assigned.length === 0 || this.#assigned.some((queue) => !this.#leaders.has(queue))) await place.process.clock.sleep(RETRY_MS);
  }

  async #connect(leader: HostAndPort): Promise<boolean> {
    const { place, queues, memberId, jobs } = this.#parts;
    try {
      const connection = await SimConnection.open(place.process, place.network, leader);
      place.routes?.adopt(connection);
      const line = new ShareLine({
        ...{ place, connection, memberId, jobs, groupId: queues[0]!.rules.groupId },
        version: this.#version,
        isRecordLimit: this.#isRecordLimit,
        decide: (queue, offset) => this.#decide(queue.log.jobs.get(offset)),
        onRefused: (queue) => this.#leaders.delete(queue),
      });
      this.#lines.set(nameAddress(leader), line);
      return true;
    } catch (error) {
      if (!(error instanceof ConnectionLost)) throw error;
      return false;
    }
  }

  #decide(job: Job | undefined): Acknowledge | "keep" | "forget" {
    if (job === undefined || this.#parts.isDraining()) return Acknowledge.ACCEPT;
    const { random } = this.#parts.place.process;
    const name = (job.id % POISON_EVERY === 0 ? pickWeighted(random, POISON_DECISIONS) : pickWeighted(random, DECISIONS)) ?? "keep";
    return name === "keep" || name === "forget" ? name : Acknowledge[name];
  }
}
