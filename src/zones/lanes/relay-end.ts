/** The relay's end of one relayed connection. It copies bytes between the client's socket and the lane, and keeps no session. */
import { freeIfLarge } from "../../base/buffer-pool.ts";
import type { ConnectionMeter, TransportConnection } from "../../base/transport.ts";
import type { ParcelReader } from "../parcels/parcel-reader.ts";
import type { ParcelWriter } from "../parcels/parcel-writer.ts";
import type { WayChoice } from "../way-choice.ts";
import type { Lane, LaneConnection } from "./lane.ts";
import type { LaneMessage, Reference } from "./lane-messages.ts";
import { LanePipe } from "./lane-pipe.ts";
import { RequestRuns, type RunKind } from "./request-runs.ts";
import { StoredReader, type StoredReaderOptions } from "./stored-batches.ts";

/** The values of the label `way`. `peer` is the lane for bytes that should have taken the bucket. */
export type CountedWay = "parcel" | "segment" | "lane" | "peer";

export interface RelayEndOptions extends StoredReaderOptions {
  readonly writer: Pick<ParcelWriter, "add">;
  readonly reader: Pick<ParcelReader, "read">;
  readonly way: Pick<WayChoice, "noteProduced" | "usesParcels">;
  readonly count: (api: "Produce" | "Fetch", way: CountedWay, bytes: number) => void;
  /** Called with bytes of records that this broker has copied, so that they count towards its load. */
  readonly countWork: (bytes: number) => void;
  readonly onBug: (error: unknown) => void;
}

export interface RelayedClient {
  readonly owner: number;
  readonly socket: TransportConnection;
  readonly meter: ConnectionMeter | undefined;
}

export class RelayEnd implements LaneConnection {
  /** True once the owner has closed the connection, and the socket has taken its last bytes. */
  isFinished = false;
  readonly #options: RelayEndOptions;
  readonly #client: RelayedClient;
  readonly #lane: Lane;
  readonly #number: number;
  readonly #pipe: LanePipe;
  readonly #runs = new RequestRuns();
  #stored: StoredReader | undefined;
  #allowsParcels = false;
  #isReading = true;
  #isGone = false;

  constructor(lane: Lane, number: number, client: RelayedClient, options: RelayEndOptions) {
    this.#options = options;
    this.#client = client;
    this.#lane = lane;
    this.#number = number;
    this.#pipe = new LanePipe(lane, number, {
      take: (bytes) => this.#write(bytes),
      reached: (message) => this.#follow(message),
      read: (reference, target) => this.#read(reference, target),
      credited: () => this.regulate(),
      onBug: options.onBug,
    });
    lane.connections.set(number, this);
    this.regulate();
  }

  /** Takes bytes from the client's socket. */
  data(chunk: Uint8Array): void {
    if (this.isFinished) return;
    // Clients without a login must not make the lane overfull, because that would stop all others.
    if (this.#pipe.tenant === undefined && chunk.length > Math.max(this.#pipe.roomBytes, this.#lane.freeBytes)) {
      this.isFinished = true;
      this.#client.socket.terminate();
      return;
    }
    this.#runs.split(chunk, this.#send);
    this.regulate();
  }

  drained(): void {
    this.#pipe.isPaused = false;
    this.#pipe.deliver();
  }

  /** The client's socket has closed. Its last bytes still reach the owner, which then drops the connection. */
  ended(): void {
    this.#isGone = true;
    this.#pipe.stopReceiving();
    if (!this.#lane.connections.has(this.#number)) return;
    this.#pipe.tell({ type: "client", state: "closed" });
    this.#pipe.send({ type: "close", way: "close" });
  }

  /** Reads the socket only while the connection has room on the lane. */
  regulate(): void {
    const isReading = this.isFinished || (this.#pipe.roomBytes > 0 && !this.#lane.isOverfull);
    if (isReading === this.#isReading || this.#isGone) return;
    this.#isReading = isReading;
    if (isReading) this.#client.socket.resume();
    else this.#client.socket.pause();
  }

  leave(): void {
    this.#pipe.tell({ type: "leave" });
  }

  receive(message: LaneMessage): void {
    if (message.type === "records" || "sizeBytes" in message)
      this.#options.countWork("bytes" in message ? message.bytes.length : message.sizeBytes);
    if (message.type === "login") [this.#pipe.tenant, this.#allowsParcels] = [message.tenant, message.allowsParcels];
    else if (message.type === "ask" && this.#client.socket.readPeer?.() === "closed") this.#pipe.tell({ type: "client", state: "closed" });
    else if (message.type === "drop") {
      this.#pipe.deliver();
      this.lost();
    } else this.#pipe.receive(message);
  }

  deliver(): void {
    this.#pipe.deliver();
  }

  lost(): void {
    this.isFinished = true;
    this.#lane.connections.delete(this.#number);
    this.#pipe.stopSending();
    this.#pipe.stopReceiving();
    if (!this.#isGone) this.#client.socket.terminate();
  }

  readonly #send = (kind: RunKind, bytes: Uint8Array): void => {
    const { way, writer, count, countWork } = this.#options;
    const { owner } = this.#client;
    const mayTakeParcel = kind === "produce" && this.#allowsParcels;
    if (kind === "produce") countWork(bytes.length);
    if (mayTakeParcel) way.noteProduced(owner, bytes.length);
    const wantsParcel = mayTakeParcel && way.usesParcels;
    if (!wantsParcel || this.#lane.avoidsBucket) {
      if (kind === "produce") count("Produce", wantsParcel ? "peer" : "lane", bytes.length);
      this.#pipe.send({ type: "data", bytes }, kind === "secret");
      return;
    }
    const reference = writer.add(owner, bytes).then((place) => {
      if (place !== undefined) count("Produce", "parcel", bytes.length);
      return place && ({ type: "parcel", ...place } as const);
    });
    this.#pipe.refer(bytes, reference, () => count("Produce", "peer", bytes.length));
  };

  #write(bytes: Uint8Array): number {
    const takenBytes = this.#client.socket.write(bytes);
    this.#client.meter?.noteSent(takenBytes);
    if (takenBytes === bytes.length) freeIfLarge(bytes);
    else this.#pipe.isPaused = true;
    return takenBytes;
  }

  #follow(message: LaneMessage): void {
    const { socket } = this.#client;
    if (message.type === "ask") this.#pipe.tell({ type: "client", state: socket.readPeer?.() ?? "open" });
    if (message.type !== "close") return;
    this.isFinished = true;
    this.regulate();
    if (socket[message.way] === undefined) socket.close();
    else socket[message.way]?.();
  }

  #read(reference: Reference, target: Uint8Array): Promise<boolean> {
    if (reference.type === "parcel") return this.#options.reader.read(reference, target);
    this.#stored ??= new StoredReader(this.#options);
    return this.#stored.read(reference, target);
  }
}
