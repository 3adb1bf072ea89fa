/**
 * Counts the bytes of one connection as a network interface would, including packet headers and acknowledgements. For small messages those
 * are most of the traffic, and only the kernel sees them. So the kernel's counters are read periodically. They cannot be read when the
 * connection ends, because the socket is gone by then. The traffic after the last reading is estimated from the bytes written and read.
 */
import type { ConnectionMeter, TransportConnection } from "../base/transport.ts";

/** The header bytes of a packet: Ethernet, IP, and TCP with timestamps. */
const IPV4_HEADER_BYTES = 14 + 20 + 32;
const IPV6_HEADER_BYTES = 14 + 40 + 32;
const ETHERNET_SEGMENT_BYTES = 1448;
/**
 * A connection's TCP counters are read from the kernel once per this many socket writes and received chunks. That adds one system call to
 * every 32.
 */
const READING_INTERVAL = 32;
/** The number of segments that closing adds: a FIN, and the acknowledgement of the other side's FIN. */
const CLOSING_SEGMENTS = 2;

class Direction {
  /** The bytes that this process has written or read, without TLS overhead. */
  #ownBytes = 0;
  #callsSinceReading = 0;
  #kernelBytes = 0;
  #segments = 0;
  #takenBytes = 0;

  note(bytes: number): void {
    this.#ownBytes += bytes;
    this.#callsSinceReading++;
  }

  /** Stores a reading of the kernel's counters for this direction: the total bytes and TCP segments. The segment counter wraps at 2^32. */
  update(bytes: number, segments: number): void {
    this.#kernelBytes = bytes;
    this.#segments += (segments - this.#segments) >>> 0;
    this.#callsSinceReading = 0;
  }

  /** Estimates the bytes since the last reading, for a socket whose counters cannot be read any more. */
  estimateRest(segmentBytes: number): void {
    const restBytes = Math.max(0, this.#ownBytes - this.#kernelBytes);
    const segments = Math.max(this.#callsSinceReading, Math.ceil(restBytes / segmentBytes));
    this.update(this.#kernelBytes + restBytes, this.#segments + segments);
  }

  noteClosing(): void {
    this.#segments += CLOSING_SEGMENTS;
  }

  take(headerBytes: number): number {
    const bytes = Math.max(0, this.#kernelBytes + this.#segments * headerBytes - this.#takenBytes);
    this.#takenBytes += bytes;
    return bytes;
  }
}

export class WireMeter implements ConnectionMeter {
  #connection: Pick<TransportConnection, "readTcpCounts">;
  readonly #headerBytes: number;
  readonly #sent = new Direction();
  readonly #received = new Direction();
  /**
   * How many more socket writes and received chunks pass before the kernel's TCP counters are read again. It starts at 1, so that the first
   * reading comes early and captures the TCP and TLS handshakes.
   */
  #callsToReading = 1;
  #segmentBytes = ETHERNET_SEGMENT_BYTES;
  readonly #onEnded: () => void;

  constructor(connection: Pick<TransportConnection, "remoteAddress" | "readTcpCounts">, onEnded: () => void) {
    this.#connection = connection;
    this.#headerBytes = connection.remoteAddress.startsWith("[") ? IPV6_HEADER_BYTES : IPV4_HEADER_BYTES;
    this.#onEnded = onEnded;
  }

  noteSent(bytes: number): void {
    this.#sent.note(bytes);
    if (--this.#callsToReading === 0) this.#read();
  }

  noteReceived(bytes: number): void {
    this.#received.note(bytes);
    if (--this.#callsToReading === 0) this.#read();
  }

  /**
   * Records that the connection has ended. Its byte counts are not read from the kernel again, because another socket may reuse the file
   * descriptor.
   */
  ended(): void {
    this.#connection = {};
    this.#sent.noteClosing();
    this.#received.noteClosing();
    this.#onEnded();
  }

  /** Returns the bytes that the connection has sent and received since the last call, including packet headers. */
  take(): { readonly sentBytes: number; readonly receivedBytes: number } {
    if (!this.#read()) for (const direction of [this.#sent, this.#received]) direction.estimateRest(this.#segmentBytes);
    return { sentBytes: this.#sent.take(this.#headerBytes), receivedBytes: this.#received.take(this.#headerBytes) };
  }

  #read(): boolean {
    this.#callsToReading = READING_INTERVAL;
    const counts = this.#connection.readTcpCounts?.();
    if (counts === undefined) return false;
    this.#sent.update(counts.sentBytes, counts.sentSegments);
    this.#received.update(counts.receivedBytes, counts.receivedSegments);
    this.#segmentBytes = counts.segmentBytes || ETHERNET_SEGMENT_BYTES;
    return true;
  }
}
