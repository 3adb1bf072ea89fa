/**
 * The least that a server on Bun's sockets does for the producers of `rawload`. It copies each request once, and acknowledges the requests
 * at the WAL's usual pace. It checks nothing and writes nothing. It prints "listening PORT".
 */
import type { Socket } from "bun";

const PACE_MS = 1;
const PRODUCE_VERSION = 7;
/** Offsets in a frame of `rawload`, which has one topic and no client id. */
const AT = { version: 6, correlationId: 8, topics: 22 };
/** The index, the error code and three offsets, which may all be zero. */
const PARTITION_RESPONSE_BYTES = 30;

interface Client {
  received: Buffer;
  receivedBytes: number;
  responses: Buffer[];
}

const waiting = new Set<Socket<Client>>();

function makeResponse(frame: Buffer): Buffer {
  const isProduce = frame.readInt32BE(AT.version - 2) === PRODUCE_VERSION;
  const topic = frame.subarray(AT.topics, isProduce ? AT.topics + 10 + frame.readInt16BE(AT.topics + 4) : AT.topics);
  const response = Buffer.alloc(isProduce ? 12 + topic.length + PARTITION_RESPONSE_BYTES * topic.readInt32BE(topic.length - 4) : 8);
  response.writeInt32BE(response.length - 4);
  response.writeInt32BE(frame.readInt32BE(AT.correlationId), 4);
  topic.copy(response, 8);
  return response;
}

function respond(): void {
  for (const socket of waiting) {
    const bytes = Buffer.concat(socket.data.responses.splice(0));
    if (socket.write(bytes) < bytes.length) socket.terminate();
  }
  waiting.clear();
}

function receive(socket: Socket<Client>, chunk: Buffer): void {
  const client = socket.data;
  if (client.receivedBytes + chunk.length > client.received.length) client.received = Buffer.concat([client.received, chunk]);
  const { received } = client;
  const end = client.receivedBytes + chunk.copy(received, client.receivedBytes);
  let start = 0;
  for (; start + 4 <= end && start + 4 + received.readInt32BE(start) <= end; start += 4 + received.readInt32BE(start)) {
    client.responses.push(makeResponse(received.subarray(start, end)));
    if (waiting.size === 0) setTimeout(respond, PACE_MS);
    waiting.add(socket);
  }
  if (start > 0) received.copyWithin(0, start, end);
  client.receivedBytes = end - start;
}

function open(socket: Socket<Client>): void {
  socket.data = { received: Buffer.alloc(0), receivedBytes: 0, responses: [] };
  socket.setNoDelay(true);
}

console.log(`listening ${Bun.listen<Client>({ hostname: "127.0.0.1", port: 0, socket: { open, data: receive } }).port}`);
