/**
 * The receiving end of WAL replication between brokers. It passes the WAL commits of the sending broker (the owner) to the replica's
 * writer, and acknowledges them. While the writer's buffer is full, the connection is not read, so further commits wait in the owner's
 * memory.
 *
 * Invariant: once the method `refuse` was called, nothing more is written, acknowledged as durable or confirmed.
 */
import { assert } from "../../base/assert.ts";
import type { Clock, TimerHandle } from "../../base/clock.ts";
import type { ConnectionEvents, TransportConnection } from "../../base/transport.ts";
import { DamagedBytes } from "../../metadata/byte-codec.ts";
import { FrameSender } from "../../peer/frame-sender.ts";
import type { ReplicaWriter } from "../../storage/wal/regions/replica-writer.ts";
import type { HeldReplica, ReplicaOwner } from "./held-replica.ts";
import { encodeReplicaMessage, type ReplicaFrame, ReplicaFrameReader, type ReplicaMessage } from "./replica-frames.ts";
import { REPLICA_FAILURES } from "./replicas.ts";

export interface OwnerStreamOptions {
  readonly connection: TransportConnection;
  readonly clock: Clock;
  /**
   * Creates a replica on this broker's device, from the header that the WAL's broker has sent. Returns undefined if the request was
   * rejected.
   */
  readonly begin: (headerBlock: Uint8Array, owner: ReplicaOwner) => HeldReplica | undefined;
  readonly discard: (walId: string, numbers: readonly number[]) => void;
}

/** A replication connection without any data for this long is closed. The WAL's broker sends something every second. */
const SILENCE_MS = 30_000;
/** The maximum number of responses that the WAL's broker may leave unread. Above it, the connection is closed. */
const WAITING_ANSWERS_MAX = 4096;

export class OwnerStream implements ConnectionEvents, ReplicaOwner {
  readonly #options: OwnerStreamOptions;
  readonly #sender = new FrameSender();
  readonly #reader: ReplicaFrameReader;
  #replica: HeldReplica | undefined;
  #writer: ReplicaWriter | undefined;
  #answeredLsn = 0;
  #isPaused = false;
  #isRefused = false;
  #hasHeard = false;
  #timer: TimerHandle;

  constructor(options: OwnerStreamOptions) {
    const { connection } = options;
    this.#options = options;
    this.#reader = new ReplicaFrameReader((chunk) => connection.recycle?.(chunk));
    this.#sender.attach(connection);
    this.#timer = this.#watchSilence();
  }

  data(chunk: Uint8Array): void {
    if (this.#isRefused) return;
    this.#hasHeard = true;
    this.#reader.push(chunk);
    this.#read();
  }

  drained(): void {
    this.#sender.flush();
  }

  ended(): void {
    this.#hangUp("the connection from the WAL's broker was closed");
  }

  begun(writer: ReplicaWriter): void {
    assert(this.#writer === undefined && !this.#isRefused, "a stream begins a second replica, or one after its refusal");
    this.#writer = writer;
    this.#answeredLsn = writer.durableLsn;
    this.#send({ type: "begun" });
  }

  progressed(): void {
    const lsn = this.#writer?.durableLsn ?? 0;
    assert(!this.#isRefused, "a replica makes progress after its seal", lsn);
    assert(lsn >= this.#answeredLsn, "a replica takes back a confirmation", lsn, this.#answeredLsn);
    if (lsn > this.#answeredLsn) this.#send({ type: "durable", lsn });
    this.#answeredLsn = lsn;
    if (this.#isPaused) this.#read();
  }

  askToMove(): void {
    this.#send({ type: "move" });
  }

  /**
   * Sends an error to the WAL's broker, and stops the replication. That broker closes the connection when it has read the error. Data that
   * it sends until then is dropped.
   */
  refuse(code: string, reason: string): void {
    this.#send({ type: "refused", code, reason });
    this.#isRefused = true;
    this.#setPaused(false);
  }

  #read(): void {
    try {
      while (!this.#isRefused && this.#writer?.roomBytes !== 0) {
        const frame = this.#reader.next(this.#writer?.roomBytes ?? 1);
        if (frame === undefined) break;
        this.#take(frame);
      }
    } catch (error) {
      if (!(error instanceof DamagedBytes)) throw error;
      this.#close(`the WAL's broker has sent ${error.message}`);
    }
    this.#writer?.flush();
    this.#setPaused(!this.#isRefused && this.#writer?.roomBytes === 0);
  }

  #take(frame: ReplicaFrame): void {
    const writer = this.#writer;
    let fault: string | undefined;
    if (frame.type === "entries" && writer !== undefined) fault = writer.add(frame.bytes);
    else if (frame.type === "commit" && writer !== undefined) fault = writer.begin(frame.header, frame.bytes);
    else if (frame.type === "confirm" && writer !== undefined) this.#send({ type: "confirmed" });
    else if (frame.type === "begin" && this.#replica === undefined) this.#replica = this.#options.begin(frame.header, this);
    else if (frame.type === "discard") this.#options.discard(frame.walId, frame.numbers);
    else fault = `the WAL's broker has sent an unexpected frame "${frame.type}"`;
    if (fault !== undefined) this.#close(fault);
  }

  #send(message: ReplicaMessage): void {
    if (this.#isRefused) return;
    this.#sender.send(encodeReplicaMessage(message));
    if (this.#sender.waitingFrames > WAITING_ANSWERS_MAX) this.#hangUp("the WAL's broker does not read the responses");
  }

  #setPaused(isPaused: boolean): void {
    if (isPaused === this.#isPaused) return;
    this.#isPaused = isPaused;
    if (isPaused) this.#options.connection.pause();
    else this.#options.connection.resume();
  }

  #watchSilence(): TimerHandle {
    this.#hasHeard = false;
    return this.#options.clock.schedule(SILENCE_MS, () => {
      if (this.#hasHeard) this.#timer = this.#watchSilence();
      else this.#hangUp(`the WAL's broker has sent nothing for ${SILENCE_MS} ms`);
    });
  }

  #close(reason: string): void {
    if (this.#replica === undefined) this.refuse(REPLICA_FAILURES.closed, reason);
    else void this.#replica.close(REPLICA_FAILURES.closed, reason);
  }

  #hangUp(reason: string): void {
    this.#timer.cancel();
    this.#isRefused = true;
    this.#isPaused = false;
    this.#close(reason);
    this.#sender.close();
  }
}
