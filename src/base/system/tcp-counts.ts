/** What the kernel has counted for one TCP socket (`TCP_INFO`, linux/tcp.h). The runtime does not offer it. */
import { dlopen, FFIType, ptr } from "bun:ffi";
import type { PeerState, TcpCounts, TcpMovement } from "../transport.ts";

const IPPROTO_TCP = 6;
const TCP_INFO = 11;
const TCP_ESTABLISHED = 1;
const STATE_AT = 0;
/** Offsets in struct tcp_info. `tcpi_bytes_sent` exists from Linux 4.19 on. */
const [SND_MSS_AT, BYTES_RECEIVED_AT, SEGS_OUT_AT, SEGS_IN_AT, BYTES_SENT_AT] = [16, 128, 136, 140, 200] as const;

const [UNACKED_AT, LAST_DATA_AT, LAST_ACK_AT, BYTES_ACKED_AT, UNSENT_AT] = [24, 52, 56, 120, 144] as const;
const [CONGESTION_STATE_AT, RTT_AT] = [1, 68] as const;
/** TCP_CA_Open: no segment is lost or out of order. */
const UNDISTURBED = 0;
/**
 * The round-trip time from which a delay is attributed to the network, and not to the receiver. It is above the 40 ms or so by which a
 * receiver that does not read delays its acknowledgements.
 */
const QUEUED_RTT_MICROSECONDS = 100_000;

const info = new DataView(new ArrayBuffer(BYTES_SENT_AT + 8));
const length = new Uint32Array(1);

const openLibc = () =>
  dlopen("libc.so.6", { getsockopt: { args: [FFIType.i32, FFIType.i32, FFIType.i32, FFIType.ptr, FFIType.ptr], returns: FFIType.i32 } });
/** Opened at the first use, because most commands never need it. */
let libc: ReturnType<typeof openLibc> | undefined;

/** Returns undefined if the socket is closed, or if this kernel lacks the counters. */
export function readTcpCounts(descriptor: number): TcpCounts | undefined {
  if (!readInfo(descriptor)) return undefined;
  return {
    sentBytes: Number(info.getBigUint64(BYTES_SENT_AT, true)),
    sentSegments: info.getUint32(SEGS_OUT_AT, true),
    receivedBytes: Number(info.getBigUint64(BYTES_RECEIVED_AT, true)),
    receivedSegments: info.getUint32(SEGS_IN_AT, true),
    segmentBytes: info.getUint32(SND_MSS_AT, true),
  };
}

/**
 * Reads how many bytes a TCP socket has transferred, and when it last did. Returns undefined if the socket is closed, or if this kernel
 * lacks the counters.
 */
export function readTcpMovement(descriptor: number): TcpMovement | undefined {
  if (!readInfo(descriptor)) return undefined;
  return {
    bytes: Number(info.getBigUint64(BYTES_ACKED_AT, true) + info.getBigUint64(BYTES_RECEIVED_AT, true)),
    agoMs: Math.min(info.getUint32(LAST_DATA_AT, true), info.getUint32(LAST_ACK_AT, true)),
    isSending: info.getUint32(UNSENT_AT, true) > 0 || info.getUint32(UNACKED_AT, true) > 1,
    waitsForReceiver: waitsForReceiver(),
  };
}

/**
 * Returns whether sending is held up by the receiving process, and not by the network. A process that is short of CPU reads its socket
 * late. Its kernel then delays acknowledgements, and finally closes the TCP receive window.
 */
function waitsForReceiver(): boolean {
  if (info.getUint8(CONGESTION_STATE_AT) !== UNDISTURBED) return false;
  if (info.getUint32(UNSENT_AT, true) > 0) return info.getUint32(UNACKED_AT, true) === 0;
  return info.getUint32(RTT_AT, true) < QUEUED_RTT_MICROSECONDS;
}

/**
 * Returns how long ago the last data arrived, if the peer has sent data and then closed or reset the connection. Otherwise it returns
 * undefined.
 */
export function readAbandonedMs(descriptor: number): number | undefined {
  if (!readInfo(descriptor) || info.getUint8(STATE_AT) === TCP_ESTABLISHED) return undefined;
  // The kernel counts the peer's FIN as one received byte. So the peer has sent data only if the count is above 1.
  return info.getBigUint64(BYTES_RECEIVED_AT, true) > 1n ? info.getUint32(LAST_DATA_AT, true) : undefined;
}

export function readPeerState(descriptor: number): PeerState | undefined {
  if (!readInfo(descriptor)) return undefined;
  if (info.getUint8(STATE_AT) !== TCP_ESTABLISHED) return "closed";
  return info.getUint32(UNACKED_AT, true) > 0 ? "awaited" : "open";
}

function readInfo(descriptor: number): boolean {
  if (descriptor < 0) return false;
  libc ??= openLibc();
  length[0] = info.byteLength;
  if (libc.symbols.getsockopt(descriptor, IPPROTO_TCP, TCP_INFO, ptr(info), ptr(length)) !== 0) return false;
  // Some container sandboxes answer `TCP_INFO` with all zeros. That is detected by the count of received segments, which for a connected
  // socket includes at least the handshake.
  return length[0] === info.byteLength && info.getUint32(SEGS_IN_AT, true) > 0;
}
