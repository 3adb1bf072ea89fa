/**
 * A stand-in for the Docker Engine API, with the requests that Testcontainers' Kafka modules send. It has one image, and runs one container
 * on a host. Ports are published on the loopback interface of the clients' machine. It serves a Unix socket on that machine's disk.
 */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { waitUntil } from "../../chaos/cluster/stage.ts";
import { createContainer } from "../../chaos/deployment/container.ts";
import type { Image } from "../../chaos/deployment/image.ts";
import type { Host } from "../../chaos/hosts/host.ts";
import { DISK, type Machine } from "../../chaos/hosts/machine.ts";
import { readChildren } from "../../chaos/hosts/namespaces.ts";
import { startService } from "../../chaos/hosts/service.ts";
import { mustRunTool } from "../tools.ts";

const SOCKET = "engine.socket";
const ID = "c0ffee".padEnd(64, "0");
const VERSION = { ApiVersion: "1.47", MinAPIVersion: "1.24", Version: "27.5.1", Os: "linux", Arch: "amd64" };
const INFO = { ServerVersion: VERSION.Version, OperatingSystem: "stand-in", OSType: "linux", NCPU: 2, MemTotal: 2 ** 32, Labels: [] };
const LOG_POLL_MS = 25;

/** The fields of a request to create a container that have an effect here. */
interface ContainerConfig {
  readonly Image: string;
  readonly Entrypoint?: readonly string[] | null;
  readonly Cmd?: readonly string[] | null;
  readonly Env?: readonly string[] | null;
  readonly ExposedPorts?: Readonly<Record<string, unknown>>;
}

export interface EngineOptions {
  readonly image: Image;
  /** NAME:TAG */
  readonly imageName: string;
  readonly host: Host;
  readonly clients: Machine;
}

export class DockerEngine {
  /** DOCKER_HOST on the clients' machine. */
  readonly url = `unix://${DISK}/${SOCKET}`;
  /** The requests that were unknown or failed. A library may hide their errors. */
  readonly failures: string[] = [];
  /** "9093/tcp" -> the port on the clients' machine. */
  readonly ports = new Map<string, number>();
  readonly #options: EngineOptions;
  readonly #server: { stop(closeConnections: boolean): Promise<void> };
  #config: ContainerConfig | undefined;

  constructor(options: EngineOptions) {
    this.#options = options;
    this.#server = Bun.serve({
      unix: join(options.clients.diskPath, SOCKET),
      fetch: (request, server) => {
        server.timeout(request, 0);
        return this.#respond(request).catch((error) => {
          this.failures.push(`${request.method} ${request.url}: ${error}`);
          return Response.json({ message: `${error}` }, { status: 500 });
        });
      },
    });
  }

  /** Whether a container was created and not removed. */
  get hasContainer(): boolean {
    return this.#config !== undefined;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#server.stop(true);
  }

  async #respond(request: Request): Promise<Response> {
    const { pathname, searchParams } = new URL(request.url);
    const path = decodeURIComponent(pathname).replace(/^\/v[\d.]+\//, "/");
    const done = new Response(null, { status: 204 });
    switch (`${request.method} ${path.replace(ID, "ID")}`) {
      case "HEAD /_ping":
      case "GET /_ping":
        return new Response("OK", { headers: { "Api-Version": VERSION.ApiVersion } });
      case "GET /version":
        return Response.json(VERSION);
      case "GET /info":
        return Response.json(INFO);
      case `GET /images/${this.#options.imageName}/json`:
        return Response.json({ Id: `sha256:${ID}`, Os: VERSION.Os, Architecture: VERSION.Arch, Config: this.#options.image.config });
      // The module for Node asks whether Ryuk runs, also if that is disabled.
      case "GET /containers/json":
        return Response.json([]);
      case "GET /networks":
        return Response.json([{ Name: "bridge" }]);
      case "POST /containers/create":
        this.#config = (await request.json()) as ContainerConfig;
        return Response.json({ Id: ID, Warnings: [] }, { status: 201 });
      case "POST /containers/ID/start":
        await this.#start();
        return done;
      case "GET /containers/ID/json":
        return Response.json(this.#inspect());
      case "GET /containers/ID/logs":
        return new Response(this.#readLog(["1", "true"].includes(searchParams.get("follow") ?? "")));
      case "PUT /containers/ID/archive":
        await this.#extract(await request.bytes(), searchParams.get("path") ?? "/");
        return new Response();
      case "POST /containers/ID/stop":
        await this.#kill();
        return done;
      case "DELETE /containers/ID":
        await this.#kill();
        this.#config = undefined;
        return done;
      default:
        throw new Error("the stand-in does not know this request");
    }
  }

  /** The container's first process, as the test numbers it. */
  get #pid(): number | undefined {
    return readChildren(this.#options.host.pid ?? 0)[0];
  }

  async #start(): Promise<void> {
    const { image, imageName, host, clients } = this.#options;
    if (this.#config?.Image !== imageName) throw new Error(`there is no container of ${imageName}`);
    const { Entrypoint, Cmd, Env, ExposedPorts = {} } = this.#config;
    // Below the ports that the kernel chooses. Nothing else listens there on the clients' machine.
    const first = 20_000 + Math.floor(Math.random() * 10_000);
    for (const port of Object.keys(ExposedPorts)) this.ports.set(port, first + this.ports.size);
    const pairs = [...this.ports].map(([port, published]) => `127.0.0.1:${published}=${host.address}:${Number.parseInt(port, 10)}`);
    await startService(clients, "../deployment/relay-server.ts", pairs);
    const config = {
      ...image.config,
      Entrypoint: Entrypoint ?? image.config.Entrypoint,
      Env: [...(image.config.Env ?? []), ...(Env ?? [])],
    };
    host.launch({ executable: createContainer(host, { ...image, config }, { args: Cmd ?? undefined }) });
    // The user changes after the root folder.
    const user = new RegExp(`^Uid:\\t${Number.parseInt(config.User, 10)}\\t`, "m");
    await waitUntil("the container runs", async () => user.test(readFileSync(`/proc/${this.#pid}/status`, "utf8")));
  }

  #inspect(): unknown {
    const { host } = this.#options;
    const Running = this.#pid !== undefined;
    const Status = Running ? "running" : this.ports.size === 0 ? "created" : "exited";
    const never = "0001-01-01T00:00:00Z";
    const Ports = Object.fromEntries([...this.ports].map(([port, published]) => [port, [{ HostIp: "0.0.0.0", HostPort: `${published}` }]]));
    return {
      Id: ID,
      Name: "/weir",
      State: { Status, Running, ExitCode: host.exitCodes.at(-1) ?? 0, StartedAt: never, FinishedAt: never },
      Config: { ...this.#config, Hostname: host.name, Tty: false },
      HostConfig: { NetworkMode: "bridge", PortBindings: Ports },
      NetworkSettings: { Ports, Networks: { bridge: { IPAddress: host.address } } },
    };
  }

  /** A frame for each line: 1 for stdout, three zeros, the length in four bytes, and the text. */
  async *#readLog(follows: boolean): AsyncGenerator<Uint8Array> {
    for (let sent = 0, isLast = false; !isLast; await Bun.sleep(LOG_POLL_MS)) {
      isLast = !follows || this.#pid === undefined;
      for (const line of this.#options.host.log().split("\n").slice(sent, -1)) {
        const frame = Buffer.from(`\x01${"\0".repeat(7)}${line}\n`);
        frame.writeUInt32BE(frame.length - 8, 4);
        sent++;
        yield frame;
      }
    }
  }

  /** As root, and with the missing folders, as Docker does it. A file appears whole, because the container polls for it. */
  async #extract(archive: Uint8Array, folder: string): Promise<void> {
    const root = `/proc/${this.#pid}/root`;
    const [file, staged] = [join(this.#options.host.diskPath, "archive"), mkdtempSync(`${root}/archive-`)];
    await Bun.write(file, archive);
    await mustRunTool(["tar", "-xpf", file, "-C", staged]);
    for (const name of readdirSync(staged, { recursive: true, encoding: "utf8" })) {
      if (statSync(join(staged, name)).isDirectory()) continue;
      mkdirSync(dirname(join(root, folder, name)), { recursive: true, mode: 0o755 });
      renameSync(join(staged, name), join(root, folder, name));
    }
  }

  /** The other processes of the container end with the first. */
  async #kill(): Promise<void> {
    const pid = this.#pid;
    if (pid !== undefined) process.kill(pid, "SIGKILL");
    await this.#options.host.waitExit();
  }
}
