/** What a client asks a process that stood still is looked at only when the broker knows what others have changed meanwhile. */
import { describe, expect, test } from "bun:test";
import type { ConnectionEvents, Transport } from "../../../src/base/transport.ts";
import { readAcceptLimits } from "../../../src/config/accept-limits.ts";
import { KafkaServer } from "../../../src/server/kafka-server.ts";
import { fakeConfig } from "../support/fake-config.ts";
import { ManualClock, settle } from "../support/manual-clock.ts";
import { NO_METRICS, RecordingLogger } from "../support/recording-telemetry.ts";
import { answersIn, FakeSocket, frameOf, SERIAL_KEY, serialHandler, TEST_LIMITS, TEST_LOGINS } from "./fakes.ts";

class Serving {
  readonly clock = new ManualClock();
  readonly socket = new FakeSocket();
  /** One for each time that the server asked to catch up. */
  readonly catchUps: PromiseWithResolvers<void>[] = [];
  readonly connection: ConnectionEvents;

  constructor() {
    let accept = (_: FakeSocket): ConnectionEvents => {
      throw new Error("nobody listens");
    };
    const transport: Transport = {
      listen: (_, events) => {
        accept = events.accept;
        return { port: 9092, close: () => {} };
      },
      connect: () => Promise.reject(new Error("not needed")),
    };
    const server = new KafkaServer({
      ...{ clock: this.clock, transport, logger: new RecordingLogger(), metrics: NO_METRICS, limits: TEST_LIMITS, logins: TEST_LOGINS },
      ...{ requestMemoryBytes: 1_000_000, backlog: 50, acceptLimits: readAcceptLimits(fakeConfig({})) },
      onBug: (error) => {
        throw error;
      },
    });
    server.open([{ name: "PLAINTEXT", securityProtocol: "PLAINTEXT", host: "127.0.0.1", port: 9092 }]);
    this.connection = accept(this.socket);
    server.startServing([serialHandler(({ payload }) => ({ records: Uint8Array.from(payload) }))], () => {
      const caughtUp = Promise.withResolvers<void>();
      this.catchUps.push(caughtUp);
      return caughtUp.promise;
    });
  }

  /** Correlation ids of all answers, after one more request. */
  async ask(id: number): Promise<readonly number[]> {
    this.connection.data(frameOf(SERIAL_KEY, 1, id, Buffer.from("x")));
    return this.listAnswered();
  }

  async listAnswered(): Promise<readonly number[]> {
    await this.clock.settle();
    return answersIn(this.socket.sent).map(({ correlationId }) => correlationId);
  }
}

describe("after a standstill", () => {
  const standstills: Readonly<Record<string, (serving: Serving) => unknown>> = {
    "a stopped process, which reads its sockets first": ({ clock }) => clock.standStill(5_000),
    "a stopped process, whose timers run first": async ({ clock }) => {
      clock.standStill(5_000);
      await clock.advance(0);
    },
    "a machine that slept, and its monotonic clock with it": ({ clock }) => {
      clock.wallOffsetMs += 3_600_000;
    },
  };
  for (const [name, standStill] of Object.entries(standstills)) {
    test(`requests wait until the broker has caught up: ${name}`, async () => {
      const serving = new Serving();
      expect(await serving.ask(1)).toEqual([1]);
      await standStill(serving);
      expect(await serving.ask(2)).toEqual([1]);
      expect(serving.catchUps).toHaveLength(1);
      serving.catchUps[0]?.resolve();
      await settle();
      expect(await serving.listAnswered()).toEqual([1, 2]);
      expect(await serving.ask(3)).toEqual([1, 2, 3]);
      expect(serving.catchUps).toHaveLength(1);
    });
  }

  test("nobody waits for a process that takes its turns", async () => {
    const serving = new Serving();
    for (let id = 1; id <= 5; id++) {
      await serving.clock.advance(900);
      expect((await serving.ask(id)).length).toBe(id);
    }
    expect(serving.catchUps).toEqual([]);
  });

  test("a request that was cut short by the standstill is not too slow", async () => {
    const serving = new Serving();
    const frame = frameOf(SERIAL_KEY, 1, 1, Buffer.from("payload"));
    const half = (from: number, to: number) => serving.connection.data(Uint8Array.from(frame.subarray(from, to)));
    half(0, 10);
    serving.clock.standStill(10 * TEST_LIMITS.progressTimeoutMs);
    await serving.clock.advance(0);
    half(10, frame.length);
    serving.catchUps[0]?.resolve();
    await settle();
    expect(serving.socket.state).toBe("open");
    expect(await serving.listAnswered()).toEqual([1]);
  });
});
