/** The readers of the four clouds, with real requests to a stand-in on loopback. */
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { SystemClock } from "../../../src/base/system/system-clock.ts";
import { checkCloud } from "../../../src/cli/doctor/doctor-cloud.ts";
import { makeAzureSource } from "../../../src/cloud/azure-notices.ts";
import type { Cloud, CloudName, Notice } from "../../../src/cloud/cloud.ts";
import { tryFindCloud } from "../../../src/cloud/find-cloud.ts";
import type { AskMetadata, MetadataRequest } from "../../../src/cloud/metadata-service.ts";
import { SharedAzureReads } from "../../../src/cloud/shared-azure-reads.ts";
import { connectMetadataService, serveMetadata } from "../../../src/cloud/system-metadata-service.ts";
import { AZURE_MACHINE, MetadataService } from "../../support/metadata-service.ts";
import { runTool } from "../../support/tools.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { RecordingLogger } from "../support/recording-telemetry.ts";

const clock = new ManualClock();
const CLOUDS = ["aws", "gcp", "azure", "alibaba"] as const;
const inSeconds = (seconds: number): Date => new Date(clock.wallMs() + seconds * 1000);

let service: MetadataService;
beforeEach(() => {
  service = new MetadataService();
  service.getNowMs = () => clock.wallMs();
});
afterEach(() => service[Symbol.asyncDispose]());

function open(name: CloudName, change = (request: MetadataRequest): MetadataRequest => request): Cloud {
  const connect = (url: string): AskMetadata => {
    const ask = connectMetadataService(url);
    return (request) => ask(change(request));
  };
  return tryFindCloud(
    { get: (key) => (key === "cloud" ? name : service.url), isSet: () => true },
    { connect, clock, readTextFile: () => undefined },
  )!;
}

const read = async ({ sources }: Cloud): Promise<Notice[]> => (await Promise.all(sources.map((source) => source()))).flat();
const readBriefly = async (cloud: Cloud): Promise<unknown> => (await read(cloud)).map(({ kind, leftMs }) => [kind, leftMs]);
const impatient = (request: MetadataRequest): MetadataRequest => ({ ...request, timeoutMs: 30 });

function answerWith(pathEnd: string, body: string | object): void {
  const text = typeof body === "string" ? body : JSON.stringify(body);
  service.intercept = (request, answer) => (new URL(request.url).pathname.endsWith(pathEnd) ? new Response(text) : answer());
}

test.each([...CLOUDS])("%s: a notice comes and goes", async (name) => {
  const cloud = open(name);
  expect(await read(cloud)).toEqual([]);
  service.give("spot");
  expect(await read(cloud)).toMatchObject([{ kind: "spot" }]);
  service.withdraw();
  expect(await read(cloud)).toEqual([]);
});

test.each(["aws", "azure", "alibaba"] as const)(
  "%s: the time left is by the service's clock, if this machine's is days off",
  async (name) => {
    for (const days of [-8, 8]) {
      service.getNowMs = () => clock.wallMs() + days * 86_400_000;
      service.give("spot", 120);
      expect(await readBriefly(open(name))).toEqual([["spot", 120_000]]);
    }
  },
);

describe("AWS", () => {
  test.each([
    ["terminate", 120, [["spot", 120_000]]],
    ["stop", -5, [["spot", -5_000]]],
    ["hibernate", 120, [["spot", 0]]],
    ["terminate", -601, []],
  ])("%s in %d s", async (action, seconds, expected) => {
    answerWith("instance-action", { action, time: inSeconds(seconds) });
    expect(await readBriefly(open("aws"))).toEqual(expected);
  });

  test.each([
    ["InService", []],
    ["Detached", []],
    ["Standby", [["scale-in", 60_000]]],
    ["Terminated", [["scale-in", 60_000]]],
    ["Warmed:Stopped", [["scale-in", 60_000]]],
  ])("the lifecycle state %s", async (state, expected) => {
    answerWith("target-lifecycle-state", state);
    expect(await readBriefly(open("aws"))).toEqual(expected);
  });

  test("a recommendation holds for 30 minutes from its own time", async () => {
    answerWith("rebalance", { noticeTime: inSeconds(-600) });
    expect(await readBriefly(open("aws"))).toEqual([["rebalance", 1_200_000]]);
    answerWith("rebalance", { noticeTime: inSeconds(-1800) });
    expect(await read(open("aws"))).toEqual([]);
  });

  test("all paths share one token, and one new one after status 401", async () => {
    const cloud = open("aws");
    const countTokens = (): number => service.requests.filter((request) => request.startsWith("PUT")).length;
    await read(cloud);
    await read(cloud);
    expect(countTokens()).toBe(1);
    service.expireTokens();
    service.give("spot");
    expect([(await read(cloud)).length, countTokens()]).toEqual([1, 2]);
  });

  test("a token that has failed is asked for again", async () => {
    const cloud = open("aws");
    answerWith("token", "two\nlines");
    await expect(read(cloud)).rejects.toThrow("not a token");
    service.intercept = (_, answer) => answer();
    expect(await read(cloud)).toEqual([]);
  });
});

describe("Azure", () => {
  const eventOf = (EventType: string, Resources: unknown, NotBefore = inSeconds(300).toUTCString()) => ({
    EventType,
    Resources,
    NotBefore,
  });

  test("events of other machines are no notices, and no event is approved", async () => {
    service.otherAzureEvents.push(eventOf("Preempt", ["weir_1", `${AZURE_MACHINE}0`]), eventOf("Preempt", AZURE_MACHINE));
    const cloud = open("azure");
    expect(await read(cloud)).toEqual([]);
    service.otherAzureEvents.push(eventOf("Reboot", ["weir_1", AZURE_MACHINE.toUpperCase()]));
    expect(await readBriefly(cloud)).toEqual([["maintenance", 300_000]]);
    expect(service.requests.filter((request) => !request.startsWith("GET"))).toEqual([]);
  });

  test("a freeze is a pause, an event that has started has no time left, and an unknown one is left out", async () => {
    const own = [AZURE_MACHINE];
    service.otherAzureEvents.push(eventOf("Freeze", own), eventOf("Redeploy", own, ""), eventOf("Repaint", own));
    expect(await readBriefly(open("azure"))).toEqual([
      ["pause", 300_000],
      ["maintenance", 0],
    ]);
  });

  test("a freeze that has started, or that interrupts nothing, keeps no broker away", async () => {
    service.otherAzureEvents.push(eventOf("Freeze", [AZURE_MACHINE], ""), { ...eventOf("Freeze", [AZURE_MACHINE]), DurationInSeconds: 0 });
    expect(await read(open("azure"))).toEqual([]);
  });

  test("brokers that read through their supervisor cost two requests a second, and reach no other path", async () => {
    const ownClock = new ManualClock();
    const reads = new SharedAzureReads(connectMetadataService(service.url), ownClock, new RecordingLogger());
    const { url, close } = serveMetadata((path) => reads.get(path));
    const ask = connectMetadataService(url);
    const sources = Array.from({ length: 8 }, () => makeAzureSource(ask, clock));
    expect(await read({ name: "azure", sources })).toEqual([]);
    service.give("spot", 30);
    await ownClock.advance(500);
    expect(await readBriefly({ name: "azure", sources })).toEqual(Array(8).fill(["spot", 30_000]));
    expect((await ask({ path: "/metadata/identity/oauth2/token", headers: {} })).status).toBe(404);
    expect(service.requests).toEqual(["GET /metadata/instance/compute/name", ...Array(2).fill("GET /metadata/scheduledevents")]);
    service.intercept = () => new Response("", { status: 429 });
    await ownClock.advance(500);
    await expect(sources[0]!()).rejects.toThrow("status 429");
    close();
  });

  test("a request for events gets 130 s until the first one was answered", async () => {
    const timeouts: (number | undefined)[] = [];
    const cloud = open("azure", (request) => {
      if (request.path.includes("scheduledevents")) timeouts.push(request.timeoutMs);
      return request;
    });
    answerWith("scheduledevents", "not yet");
    await expect(read(cloud)).rejects.toThrow();
    answerWith("scheduledevents", { Events: [] });
    await read(cloud);
    await read(cloud);
    expect(timeouts).toEqual([130_000, 130_000, 2_000]);
  });
});

describe("a service that misbehaves", () => {
  test.each([
    ["aws", "instance-action", "<html>"],
    ["aws", "instance-action", "null"],
    ["aws", "instance-action", { action: "dance", time: inSeconds(1) }],
    ["aws", "instance-action", { action: "stop", time: "room 1" }],
    ["aws", "rebalance", {}],
    ["aws", "target-lifecycle-state", "<html>"],
    ["gcp", "preempted", "true, probably"],
    ["azure", "name", "<html>"],
    ["azure", "scheduledevents", { Events: 3 }],
    ["azure", "scheduledevents", { Events: [{ EventType: "Preempt", Resources: [AZURE_MACHINE] }] }],
  ] as const)("%s: %s with %j is no notice", async (name, path, body) => {
    answerWith(path, body);
    await expect(read(open(name))).rejects.toMatchObject({ code: "cloud-bad-answer" });
  });

  test("a request that hangs ends", async () => {
    service.intercept = () => new Promise(() => {});
    await expect(read(open("gcp", impatient))).rejects.toMatchObject({ code: "cloud-timeout" });
  });

  test("an answer without end is cut off", async () => {
    const pull = async (stream: ReadableStreamDefaultController): Promise<void> => {
      await Bun.sleep(0);
      stream.enqueue(new Uint8Array(65_536));
    };
    service.intercept = () => new Response(new ReadableStream({ pull }));
    await expect(read(open("gcp"))).rejects.toThrow("more than 262144 bytes");
  });

  test("a redirect is not followed", async () => {
    await using other = new MetadataService();
    service.intercept = (request) => Response.redirect(other.url + new URL(request.url).pathname, 307);
    await expect(read(open("gcp"))).rejects.toThrow("status 307");
    expect(other.requests).toEqual([]);
  });

  test("the proxy of the environment is not used", async () => {
    await using proxy = new MetadataService();
    const script = `import { connectMetadataService } from "./src/cloud/system-metadata-service.ts";
      await connectMetadataService("${service.url}")({ path: "/ours", headers: {} });
      await fetch("${service.url}/plain");`;
    const environment = { http_proxy: proxy.url, HTTP_PROXY: proxy.url, no_proxy: "", NO_PROXY: "" };
    await runTool([process.execPath, "-e", script], { environment });
    expect([service.requests, proxy.requests]).toEqual([["GET /ours"], ["GET /plain"]]);
  });
});

describe("weir doctor", () => {
  const check = (setting: string, cloud: Cloud | undefined) =>
    checkCloud({ get: () => setting }, { findCloud: () => cloud, clock: new SystemClock() });

  test("it has a row only in a cloud, and names a notice", async () => {
    expect(await check("none", undefined)).toEqual([]);
    expect(await check("gcp", open("gcp"))).toMatchObject([{ verdict: "ok" }]);
    service.give("spot");
    expect(await check("gcp", open("gcp"))).toMatchObject([{ verdict: "warning", detail: "GCP has preempted this machine" }]);
  });

  test.each([
    ["auto", "warning"],
    ["aws", "failed"],
  ])("cloud=%s: it names the hop limit if the token does not arrive", async (setting, verdict) => {
    service.intercept = (request, answer) => (request.method === "PUT" ? new Promise(() => {}) : answer());
    expect(await check(setting, open("aws", impatient))).toMatchObject([{ verdict, remedy: expect.stringContaining("hop limit") }]);
  });
});

test("alibaba: a refused token is renewed, and a time that is long over is no notice", async () => {
  const cloud = open("alibaba");
  service.give("spot", 300);
  expect(await readBriefly(cloud)).toEqual([["spot", 300_000]]);
  service.expireTokens();
  expect(await readBriefly(cloud)).toEqual([["spot", 300_000]]);
  service.give("spot", -601);
  expect(await read(cloud)).toEqual([]);
  expect(service.requests.filter((request) => request.startsWith("PUT"))).toHaveLength(2);
});

test("GKE's 404 means that there are no notices, and doctor only warns", async () => {
  service.intercept = () => new Response("", { status: 404 });
  await expect(read(open("gcp"))).rejects.toMatchObject({ code: "cloud-no-notices" });
  const rows = await checkCloud({ get: () => "gcp" }, { clock, findCloud: () => open("gcp") });
  expect(rows).toMatchObject([{ verdict: "warning", remedy: expect.stringContaining("GKE") }]);
});
