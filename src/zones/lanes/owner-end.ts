/** The owner's end of one relayed connection. To the server it is a socket, so the client is served by the code that serves all others. */
import { freeIfLarge } from "../../base/buffer-pool.ts";
import type { ByteSource } from "../../base/byte-source.ts";
import type { Clock } from "../../base/clock.ts";
import type { PeerState } from "../../base/transport.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import type { FetchedRecords, RelayedEvents, RelayedSocket, RelayedWay } from "../relayed-clients.ts";
import type { Lane, LaneConnection } from "./lane.ts";
import type { CloseWay, LaneClient, LaneMessage } from "./lane-messages.ts";
import { LanePipe } from "./lane-pipe.ts";
import { RecordWays, type RecordWaysOptions } from "./record-ways.ts";
import type { RelayEndOptions } from "./relay-end.ts";
import { RequestRuns, type RunKind } from "./request-runs.ts";

export interface OwnerEndOptions extends RecordWaysOptions, Pick<RelayEndOptions, "reader" | "onBug"> {
  readonly clock: Clock;
}

export class OwnerEnd implements RelayedSocket, LaneConnection {
  readonly relayId: number;
  readonly listenerName: string;
  readonly remoteAddress: string;
  readonly isTls: boolean;
  readonly peerSubject: string | undefined;
  isGone = false;
  readonly #clock: Clock;
  readonly #lane: Lane;
  readonly #number: number;
  readonly #pipe: LanePipe;
  readonly #ways: RecordWays;
  readonly #runs = new RequestRuns();
  /** True once the client has asked for a delegation token. Apart from records, its responses are then not compressed. */
  #hasSecrets = false;
  #events: RelayedEvents | undefined;
  #state: "open" | "closing" | "over" = "open";
  #isPaused = false;
  #isBlocked = false;
  #allowsParcels = false;
  /** The way of the last bytes that have arrived. */
  #arrivedBy: RelayedWay = "lane";
  /** The position up to which the client is known to have received the bytes, and the one that the relay is being asked about. */
  #confirmedBytes = 0;
  #askedBytes: number | undefined;

  constructor(relayId: number, lane: Lane, number: number, client: LaneClient, options: OwnerEndOptions) {
    this.relayId = relayId;
    this.listenerName = client.listenerName;
    this.remoteAddress = client.remoteAddress;
    this.isTls = client.isTls;
    this.peerSubject = client.peerSubject;
    this.#clock = options.clock;
    this.#lane = lane;
    this.#number = number;
    this.#pipe = new LanePipe(lane, number, {
      take: (bytes) => {
        const takenBytes = bytes.length;
        this.#runs.split(bytes, this.#noteRun);
        this.#events!.data(bytes);
        return takenBytes;
      },
      reached: () => this.terminate(),
      read: async (reference, target) => reference.type === "parcel" && options.reader.read(reference, target),
      credited: () => this.#unblock(),
      onBug: options.onBug,
    });
    this.#pipe.isPaused = true;
    this.#ways = new RecordWays(relayId, lane, this.#pipe, options);
    lane.connections.set(number, this);
    this.#pipe.tell({ type: "credit", position: 0 });
  }

  start(events: RelayedEvents): void {
    this.#events = events;
    if (this.isTls && this.#state === "open") events.secured?.();
    if (!this.#isPaused) this.resume();
  }

  noteLogin(tenant: string): void {
    this.#pipe.tenant = tenant;
    this.#pipe.tell({ type: "login", tenant, allowsParcels: this.#allowsParcels });
  }

  /** The relay writes no parcel for a client until one of its batches was appended. */
  noteProduced(topic: TopicView): RelayedWay {
    if (this.#ways.noteTopic(topic) !== this.#allowsParcels && this.#pipe.tenant !== undefined) {
      this.#allowsParcels = !this.#allowsParcels;
      this.noteLogin(this.#pipe.tenant);
    }
    return this.#arrivedBy;
  }

  planFetched(reads: readonly FetchedRecords[]): readonly RelayedWay[] {
    return this.#ways.plan(reads);
  }

  write(bytes: Uint8Array): number {
    if (this.isGone || this.#state !== "open") return bytes.length;
    const takenBytes = Math.max(0, Math.min(bytes.length, this.#pipe.roomBytes));
    const taken = takenBytes === bytes.length ? bytes : bytes.subarray(0, takenBytes);
    if (takenBytes > 0) this.#pipe.send({ type: "data", bytes: taken }, this.#hasSecrets);
    this.#isBlocked ||= takenBytes < bytes.length;
    return takenBytes;
  }

  writeRecords(source: ByteSource, from: number): number | undefined {
    if (this.isGone || this.#state !== "open") return source.sizeBytes - from;
    if (this.#pipe.roomBytes > 0) return this.#ways.write(source, from);
    this.#isBlocked = true;
    return 0;
  }

  pause(): void {
    this.#isPaused = true;
    this.#pipe.isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#clock.defer(() => {
      this.#pipe.isPaused = this.#isPaused;
      this.#pipe.deliver();
    });
  }

  recycle(chunk: Uint8Array): void {
    freeIfLarge(chunk);
  }

  /** The relay's kernel knows the answer. So it is the last one, and "awaited" until the relay has confirmed the latest bytes. */
  readPeer(): PeerState {
    if (this.isGone) return "closed";
    if (this.#askedBytes === undefined) this.#pipe.send({ type: "ask" });
    this.#askedBytes ??= this.#pipe.sentBytes;
    return this.#confirmedBytes < this.#pipe.sentBytes ? "awaited" : "open";
  }

  close(): void {
    this.#close("close");
  }

  closeAndReset(): void {
    this.#close("closeAndReset");
  }

  halfClose(): void {
    this.#close("halfClose");
  }

  terminate(): void {
    if (this.#state === "over") return;
    this.#state = "over";
    this.isGone = true;
    this.#lane.connections.delete(this.#number);
    this.#pipe.stopSending();
    this.#pipe.stopReceiving();
    this.#pipe.tell({ type: "drop" });
    this.#clock.defer(() => this.#events?.ended());
  }

  /** Closes the connection after its open responses. */
  drain(): void {
    if (this.#events?.drain === undefined) this.terminate();
    else this.#events.drain();
  }

  receive(message: LaneMessage): void {
    if (message.type === "leave") this.drain();
    else if (message.type === "client") this.#noteClient(message.state);
    else this.#pipe.receive(message);
    if (message.type === "data" || message.type === "wanted") this.#arrivedBy = "lane";
    if (message.type === "parcel") this.#arrivedBy = "bucket";
  }

  deliver(): void {
    this.#pipe.deliver();
  }

  lost(): void {
    // A client that has left retries nothing, so the requests that the server has are still finished.
    if (!this.isGone) this.#events?.terminate?.();
    this.terminate();
  }

  readonly #noteRun = (kind: RunKind): void => {
    this.#hasSecrets ||= kind === "token";
  };

  #noteClient(state: PeerState): void {
    if (state === "open") this.#confirmedBytes = this.#askedBytes ?? this.#confirmedBytes;
    this.#askedBytes = undefined;
    if (state !== "closed") return;
    this.isGone = true;
    this.#pipe.stopSending();
    if (this.#state === "closing" || this.#events === undefined) this.terminate();
    else this.#unblock();
  }

  #close(way: CloseWay): void {
    if (this.isGone) this.terminate();
    if (this.#state !== "open") return;
    this.#state = "closing";
    this.#pipe.stopReceiving();
    this.#pipe.send({ type: "close", way });
  }

  #unblock(): void {
    if (!this.#isBlocked) return;
    this.#isBlocked = false;
    this.#events?.drained();
  }
}
