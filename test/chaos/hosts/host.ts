/** A machine that runs `weir start` as a service. The log is kept outside of its disk, so that it outlives the machine. */
import { type ChildProcess, spawn } from "node:child_process";
import { appendFileSync, closeSync, openSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { cleanEnvironment, sumMetric, weirExecutable } from "../../support/weir-process.ts";
import { BUCKET_ENVIRONMENT } from "./bucket.ts";
import type { Gateway } from "./gateway.ts";
import { Machine, type MachineState } from "./machine.ts";
import { readChildren, trySignal } from "./namespaces.ts";
import type { Network } from "./network.ts";

export const KAFKA_PORT = 9092;
export const HTTP_PORT = 8080;
export const RELAY_PORTS = "19100-19199";

const READY_POLL_MS = 25;
const READY_TIMEOUT_MS = 120_000;
const STOP_TIMEOUT_MS = 120_000;
const RESTART_DELAY_MS = 1000;

/** `undefined` removes a setting that the hosts have by default. */
export type Settings = Readonly<Record<string, string | undefined>>;

export interface BrokerOptions {
  readonly settings?: Settings;
  readonly executable?: string;
  /** Put before the whole command. It must replace itself with that command. */
  readonly wrapper?: readonly string[];
  /** A broker that ends with an error is started again after a second, as by a service manager. */
  readonly restarts?: boolean;
}

export interface HostPlace {
  readonly member: number;
  readonly zone: string;
  readonly network: Network;
  readonly gateway: Gateway;
  readonly folder: string;
  /** What `start` uses where it is given nothing else. */
  readonly defaults: BrokerOptions;
}

export class Host extends Machine {
  readonly zone: string;
  readonly logPath: string;
  /** The exit code of each broker that ended while the machine ran. -1 stands for a signal. */
  readonly exitCodes: number[] = [];
  /** The setting `wal` of its last start. */
  wal: string | undefined;
  /** The setting `brokers` of its last start. Their ports count up. */
  brokerCount = 1;
  /** For an HTTP listener with TLS and logins: the PEM of who has signed its certificate, and USER:PASSWORD. */
  https: { readonly ca: string; readonly login: string } | undefined;
  readonly #gateway: Gateway;
  readonly #defaults: BrokerOptions;
  #broker: { readonly wrapper: ChildProcess; readonly exited: Promise<number> } | undefined;
  #isReady = false;
  #restartTimer: Timer | undefined;
  #mayRestart = false;

  constructor({ member, zone, network, gateway, folder, defaults }: HostPlace) {
    super(`host-${member}`, member, network, folder);
    this.zone = zone;
    this.logPath = join(folder, `${this.name}.log`);
    this.#gateway = gateway;
    this.#defaults = defaults;
    appendFileSync(this.logPath, "");
  }

  /** Whether its broker has become ready, and has not ended since. */
  get isReady(): boolean {
    return this.#isReady && this.state === "running";
  }

  /** The process of `weir start`, as the test numbers it. */
  get pid(): number | undefined {
    return this.#broker === undefined ? undefined : readChildren(this.#broker.wrapper.pid ?? 0)[0];
  }

  /** Starts the broker, and resolves when /readyz succeeds. */
  async start(options: BrokerOptions = {}): Promise<void> {
    this.launch(options);
    await this.waitReady();
  }

  /** Starts the broker without waiting. */
  launch(options: BrokerOptions = {}): void {
    if (this.#broker !== undefined) throw new Error(`the broker of ${this.name} runs already`);
    const { executable = weirExecutable, restarts = false, wrapper: outer = [] } = { ...this.#defaults, ...options };
    const settings = Object.entries({ "broker.rack": this.zone, ...this.#defaults.settings, ...options.settings });
    this.wal = new Map(settings).get("wal");
    this.brokerCount = Number(new Map(settings).get("brokers") ?? 1);
    const overrides = settings.flatMap(([key, value]) => (value === undefined ? [] : ["--override", `${key}=${value}`]));
    const [program = "", ...args] = [...outer, ...this.wrapper, executable, "start", ...overrides];
    const log = openSync(this.logPath, "a");
    // The bucket tells the hosts apart by their access keys.
    const env = { ...cleanEnvironment(), ...BUCKET_ENVIRONMENT, AWS_ACCESS_KEY_ID: this.name };
    const wrapper = spawn(program, args, { env, stdio: ["ignore", log, log] });
    closeSync(log);
    const exited = new Promise<number>((resolve) => {
      wrapper.on("exit", (code) => {
        this.#onExit(code ?? -1, options);
        resolve(code ?? -1);
      });
    });
    this.#broker = { wrapper, exited };
    this.#mayRestart = restarts;
    void this.#watchReadiness(wrapper);
  }

  /** Throws with the end of the log if the broker ends for good, or is not ready in time. */
  async waitReady(timeoutMs = READY_TIMEOUT_MS): Promise<void> {
    const deadline = performance.now() + timeoutMs;
    while (!this.isReady) {
      const hasEnded = this.#broker === undefined && this.#restartTimer === undefined;
      if (hasEnded || performance.now() > deadline) {
        throw new Error(`the broker of ${this.name} ${hasEnded ? "has ended" : "is not ready"}:\n${this.log().slice(-3000)}`);
      }
      await Bun.sleep(5);
    }
  }

  /** Signals the broker alone, not its child processes. */
  signal(name: NodeJS.Signals): void {
    const { pid } = this;
    if (pid !== undefined) trySignal(pid, name);
    // `nsenter` stops itself when its child stops.
    if (name === "SIGCONT" || name === "SIGKILL") this.#broker?.wrapper.kill("SIGCONT");
  }

  /** For a broker that leaves by itself. The load balancer sends it no more clients. */
  markLeaving(): void {
    this.#setReady(false);
  }

  /** SIGTERM. Resolves with the exit code. */
  async stop(): Promise<number> {
    this.#cancelRestart();
    this.#setReady(false);
    this.signal("SIGTERM");
    const timer = setTimeout(() => this.signal("SIGKILL"), STOP_TIMEOUT_MS);
    return await this.waitExit().finally(() => clearTimeout(timer));
  }

  /** SIGKILL for the broker alone. It is not started again, and its end is not counted in `exitCodes`. */
  async kill(): Promise<void> {
    this.#cancelRestart();
    this.signal("SIGKILL");
    await this.waitExit();
    this.exitCodes.pop();
  }

  /** Resolves with the exit code of the broker that runs, or of the last one. */
  async waitExit(): Promise<number> {
    return (await this.#broker?.exited) ?? this.exitCodes.at(-1) ?? -1;
  }

  override async crash(): Promise<void> {
    await super.crash();
    await this.#broker?.exited;
  }

  /** All that its brokers have written. */
  log(): string {
    return readFileSync(this.logPath, "utf8");
  }

  /** A port on the test's loopback interface that leads to `port` of this host. */
  forward(port = KAFKA_PORT): Promise<number> {
    return this.#gateway.forward(this.address, port);
  }

  /** Asks the HTTP listener of the first broker, or of the one with this index. */
  async get(path: string, index = 0): Promise<{ readonly status: number; readonly text: string }> {
    const { https } = this;
    const url = `${https === undefined ? "http" : "https"}://127.0.0.1:${await this.forward(HTTP_PORT + index)}${path}`;
    const secured = https && { tls: { ca: https.ca }, headers: { authorization: `Basic ${btoa(https.login)}` } };
    const answer = await fetch(url, { signal: AbortSignal.timeout(5000), keepalive: false, ...secured });
    return { status: answer.status, text: await answer.text() };
  }

  /** Asks each of its brokers. */
  getAll(path: string): Promise<readonly { readonly status: number; readonly text: string }[]> {
    return Promise.all(Array.from({ length: this.brokerCount }, (_, index) => this.get(path, index)));
  }

  /** The sum of a metric's samples. Throws if it has none. */
  async readMetric(name: string): Promise<number> {
    const value = sumMetric((await this.get("/metrics")).text, name);
    if (value === undefined) throw new Error(`${this.name} has no metric ${name}`);
    return value;
  }

  protected override setState(state: MachineState): void {
    super.setState(state);
    if (state === "off" || state === "lost") this.#cancelRestart();
    this.#setReady(this.#isReady);
  }

  async #watchReadiness(wrapper: ChildProcess): Promise<void> {
    while (this.#broker?.wrapper === wrapper) {
      const answers = await this.getAll("/readyz").catch(() => undefined);
      if (answers?.every(({ status }) => status === 200) === true && this.#broker?.wrapper === wrapper) return this.#setReady(true);
      await Bun.sleep(READY_POLL_MS);
    }
  }

  #onExit(code: number, options: BrokerOptions): void {
    this.#broker = undefined;
    this.#setReady(false);
    if (this.state === "off" || this.state === "lost") return;
    this.exitCodes.push(code);
    if (code === 0 || !this.#mayRestart) return;
    this.#restartTimer = setTimeout(() => {
      this.#restartTimer = undefined;
      this.launch(options);
    }, RESTART_DELAY_MS);
  }

  #cancelRestart(): void {
    this.#mayRestart = false;
    clearTimeout(this.#restartTimer);
    this.#restartTimer = undefined;
  }

  #setReady(isReady: boolean): void {
    this.#isReady = isReady;
    this.#gateway.setTarget(`${this.address}:${KAFKA_PORT}`, this.isReady);
  }
}
