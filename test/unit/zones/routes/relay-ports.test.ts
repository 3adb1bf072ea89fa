import { expect, test } from "bun:test";
import type { ConnectionEvents, TransportConnection } from "../../../../src/base/transport.ts";
import { Trouble } from "../../../../src/base/trouble.ts";
import { type PortUse, RelayPorts } from "../../../../src/zones/routes/relay-ports.ts";
import { FakeSocket } from "../../server/fakes.ts";

const RANGE = { from: 100, to: 103 };
const use = (owner: number, listenerName = "A"): PortUse => ({ owner, listenerName });
const known = (port: number, owner: number, listenerName = "A") => ({ name: "", host: "h", port, owner, listenerName });

/** Other processes of the machine have the ports in `taken`. */
function setUp(taken: readonly number[] = []) {
  const bound = new Map<number, (socket: TransportConnection) => unknown>();
  const accepted: PortUse[] = [];
  const ports = new RelayPorts({
    listenBeside(_, port, accept) {
      if (taken.includes(port) || bound.has(port)) throw new Trouble({ code: "listen-port-in-use", message: "in use", retryable: false });
      bound.set(port, accept);
      return { close: () => bound.delete(port) };
    },
    accept: (each) => accepted.push(each) as unknown as ConnectionEvents,
  });
  return { ports, bound, accepted };
}

test("each listener of each owner gets a free port of its own, until there is none", () => {
  const { ports, bound, accepted } = setUp([101]);
  const uses = [use(2), use(2, "B"), use(2), use(3), use(4)];
  expect(uses.map((each) => ports.tryOpenAny(each, RANGE, []))).toEqual([100, 102, 100, 103, undefined]);
  bound.get(102)!(new FakeSocket());
  expect(accepted).toEqual([use(2, "B")]);
});

test("a port that clients may know is taken again for the same use, and never for another", () => {
  const former = [known(100, 3), known(101, 2, "B"), known(103, 2)];
  const { ports } = setUp();
  expect([use(2), use(4), use(5)].map((each) => ports.tryOpenAny(each, RANGE, former))).toEqual([103, 102, undefined]);
});

test("a known port is left if the range no longer has it, or another process does", () => {
  expect(setUp([103]).ports.tryOpenAny(use(2), RANGE, [known(99, 2), known(103, 2)])).toBe(100);
});

test("an open port has one use until it is closed", () => {
  const { ports, bound } = setUp();
  expect([use(2), use(2), use(3)].map((each) => ports.tryOpen(each, 100))).toEqual([true, true, false]);
  ports.close(100);
  expect([ports.list(), bound.size, ports.tryOpen(use(3), 100)]).toEqual([[], 0, true]);
});
