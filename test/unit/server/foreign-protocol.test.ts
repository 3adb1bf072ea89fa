import { expect, test } from "bun:test";
import { describeFrameSize } from "../../../src/server/foreign-protocol.ts";
import { FrameCutter } from "../../../src/server/frame-cutter.ts";
import { makeServer } from "./fakes.ts";

const sizeOf = (start: string | readonly number[]) =>
  (typeof start === "string" ? Buffer.from(start, "latin1") : Buffer.from(start)).readInt32BE();

test("a client of another protocol is told apart from one whose request is too large", () => {
  for (const hello of [
    [0x16, 3, 1, 2],
    [0x16, 3, 3, 0],
  ])
    expect(describeFrameSize(sizeOf(hello), 100)).toEqual({ reason: expect.stringContaining("TLS"), fault: "speaks-tls" });
  for (const method of ["GET /", "POST /", "OPTIONS /", "CONNECT a", "PRI * HTTP/2.0"])
    expect(describeFrameSize(sizeOf(method), 100)).toEqual({ reason: expect.stringContaining("HTTP"), fault: "speaks-http" });
  for (const size of [101, 2 ** 31 - 1]) {
    expect(describeFrameSize(size, 100)).toEqual({
      reason: `a request of ${size} bytes is too large (socket.request.max.bytes=100)`,
      fault: "request-too-large",
    });
  }
});

test.each([
  ["PROXY TCP4", "PROXY protocol (version 1)", "speaks-proxy"],
  ["\r\n\r\n\0\r\nQUIT\n", "PROXY protocol (version 2)", "speaks-proxy"],
  ["PING\r\n", "text instead of a Kafka request", "speaks-other"],
  ["\x80\x2e\x01\x03", "does not speak Kafka's protocol", "speaks-other"],
] as const)("a load balancer's %j is not blamed on the request's size", (start, reason, fault) => {
  for (const isBeforeLogin of [false, true])
    expect(describeFrameSize(sizeOf(start), 100, isBeforeLogin)).toEqual({ reason: expect.stringContaining(reason), fault });
});

test("before a login, the reason names the limit that applies then", () => {
  expect(describeFrameSize(101, 100, true)).toEqual({
    reason: expect.stringContaining("sasl.server.max.receive.size=100"),
    fault: "login-too-large",
  });
});

test.each(["PROX", "\r\n\r\n", "GET ", "\x16\x03\x01\x02"])("%j ends a new connection even if the limit allows that size", (start) => {
  const makeCutter = () => new FrameCutter(2 ** 31 - 1, makeServer([]).frameBuffers);
  expect(makeCutter().step(Buffer.from(start, "latin1"))).toEqual({ kind: "bad", sizeBytes: sizeOf(start) });
  // After a first request, the same bytes are a size.
  const [cutter, chunk] = [makeCutter(), Buffer.from(`\0\0\0\x01x${start}`, "latin1")];
  expect([cutter.step(chunk).kind, cutter.step(chunk).kind]).toEqual(["frame", "claim"]);
});
