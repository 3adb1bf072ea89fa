/**
 * The streaming mode of the REST Proxy's API v3. Records arrive while the request is open, and their delivery reports are sent in the same
 * order. The records that arrive during one write form the next write. An error that ends the whole stream is sent as the last report.
 */
import type { Clock } from "../../base/clock.ts";
import { GrowingBytes } from "../access/growing-bytes.ts";
import { waitBeforeStep } from "../access/long-steps.ts";
import { STOPPING } from "../access/refusal.ts";
import { estimateWork, READS_PER_ITERATION } from "../access/request-body.ts";
import { ApiProblem } from "../api/problems.ts";
import { ObjectCutter } from "./object-cutter.ts";
import { printReports, produceObjects, type Target } from "./produce-v3.ts";
import type { ProxyCall } from "./proxy-call.ts";
import { ProxyCodes, ProxyError, toProxyError } from "./proxy-errors.ts";

const READ_AHEAD_BYTES = 256 * 1024;
const RECORDS_OF_A_WRITE = 2000;

export interface StreamBounds {
  readonly maxRecordBytes: number;
  /** Aborts when the client has disconnected, or the broker stops. */
  readonly signal: AbortSignal;
  /** Called when the stream ends. It may be called more than once. */
  onEnd(): void;
}

/**
 * Buffers the body of a streaming produce request. It keeps reading from the connection while earlier records are being written, up to
 * READ_AHEAD_BYTES.
 */
class ReadAhead {
  readonly #reader: { read(): Promise<{ readonly value?: Uint8Array | undefined }>; cancel(): Promise<void> };
  readonly #clock: Clock;
  readonly #bytes = new GrowingBytes();
  #reads = 0;
  #isOver = false;
  #reading: Promise<void> | undefined;

  constructor(body: ReadableStream<Uint8Array>, clock: Clock) {
    this.#clock = clock;
    this.#reader = body.getReader();
  }

  /**
   * Returns the buffered bytes of the request body, and waits if there are none yet. Returns undefined once the body has ended or broken
   * off.
   */
  async take(): Promise<Buffer | undefined> {
    while (this.#bytes.length === 0 && !this.#isOver) await this.#read();
    const taken = this.#bytes.length === 0 ? undefined : this.#bytes.take();
    if (!this.#isOver) void this.#read();
    return taken;
  }

  cancel(): void {
    this.#reader.cancel().catch(() => {});
  }

  #read(): Promise<void> {
    this.#reading ??= this.#reader
      .read()
      .catch(() => undefined)
      .then(async (read) => {
        // Yields to the event loop now and then, as `readBody` does, so that the runtime joins tiny chunks meanwhile.
        if (++this.#reads % READS_PER_ITERATION === 0) await new Promise<void>((resolve) => this.#clock.defer(resolve));
        this.#reading = undefined;
        this.#isOver = read?.value === undefined;
        if (read?.value === undefined) return;
        this.#bytes.add(read.value);
        if (this.#bytes.length < READ_AHEAD_BYTES) void this.#read();
      });
    return this.#reading;
  }
}

export function produceStream(call: ProxyCall, target: Target, body: ReadableStream<Uint8Array>, bounds: StreamBounds): Response {
  const input = new ReadAhead(body, call.services.clock);
  const reports = listReports(call, target, input, bounds);
  const stop = (): void => input.cancel();
  const end = (): void => {
    bounds.signal.removeEventListener("abort", stop);
    stop();
    bounds.onEnd();
  };
  bounds.signal.addEventListener("abort", stop);
  let isCancelled = false;
  const output = new ReadableStream<Uint8Array>({
    async pull(controller) {
      const { value } = await reports.next();
      if (isCancelled) return;
      if (value !== undefined) return controller.enqueue(Buffer.from(value));
      end();
      controller.close();
    },
    cancel() {
      isCancelled = true;
      end();
    },
  });
  return new Response(output, { headers: { "x-accel-buffering": "no" } });
}

async function* listReports(call: ProxyCall, target: Target, input: ReadAhead, bounds: StreamBounds): AsyncGenerator<string, undefined> {
  const { services, limits, user } = call;
  const cutter = new ObjectCutter();
  const expectOpen = (): void => {
    if (bounds.signal.aborted) throw new ApiProblem(STOPPING.status, STOPPING.code, STOPPING.message, { remedy: STOPPING.remedy });
    if (!user.isValid()) throw new ApiProblem(401, "login-required", "the login of this stream is no longer valid");
  };
  const write = async (objects: readonly Buffer[]): Promise<string> => {
    const throttleMs = limits.getThrottleMs(user.principal);
    if (throttleMs > 0) await services.clock.sleep(throttleMs);
    const sizeBytes = objects.reduce((sum, { length }) => sum + length, 0);
    await user.memory.reserve("body", estimateWork(sizeBytes, objects.length, target.clusterId.length));
    expectOpen();
    return printReports(await produceObjects(call, target, objects));
  };
  const objects: Buffer[] = [];
  try {
    expectOpen();
    for (let bytes = await input.take(); bytes !== undefined; bytes = await input.take()) {
      user.memory.addBody(bytes.length);
      try {
        await waitBeforeStep(services.clock, bytes.length);
        for (const object of cutter.cutInSteps(bytes)) {
          if (object === undefined) await waitBeforeStep(services.clock, bytes.length);
          else if (objects.push(object) === RECORDS_OF_A_WRITE) yield await write(objects.splice(0));
        }
      } finally {
        // The complete records are written even if a syntax error follows them, so that they get their delivery reports.
        if (objects.length > 0) yield await write(objects.splice(0));
      }
      if (cutter.heldBytes > bounds.maxRecordBytes)
        throw new ProxyError(ProxyCodes.TOO_LARGE, `a record may have at most ${bounds.maxRecordBytes} bytes of JSON`);
      user.memory.releaseBody();
      user.memory.addBody(cutter.heldBytes);
    }
    expectOpen();
    cutter.expectEnd();
  } catch (error) {
    yield printReports([toProxyError(error, services)]);
  }
}
