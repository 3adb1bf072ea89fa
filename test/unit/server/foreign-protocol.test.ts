import { expect, test } from "bun:test";
import { describeFrameSize } from "../../../src/server/foreign-protocol.ts";

const sizeOf = (start: string | readonly number[]) =>
  (typeof start === "string" ? Buffer.from(start, "latin1") : Buffer.from(start)).readInt32BE();

test("a client of another protocol is told apart from one whose request is too large", () => {
  for (const hello of [
    [0x16, 3, 1, 2],
    [0x16, 3, 3, 0],
  ])
    expect(describeFrameSize(sizeOf(hello), 100)).toEqual({ reason: expect.stringContaining("TLS"), fault: "speaks-tls" });
  for (const method of ["GET /", "POST /", "PRI * HTTP/2.0"])
    expect(describeFrameSize(sizeOf(method), 100)).toEqual({ reason: expect.stringContaining("HTTP"), fault: "speaks-http" });
  for (const size of [101, 2 ** 31 - 1, -1, -(2 ** 31)]) {
    expect(describeFrameSize(size, 100)).toEqual({
      reason: `a request of ${size} bytes is too large (socket.request.max.bytes=100)`,
      fault: "request-too-large",
    });
  }
});
