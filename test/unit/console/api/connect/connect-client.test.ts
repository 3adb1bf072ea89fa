/** The settings for Kafka Connect, the choice of a worker, and the rows of `weir doctor`. */
import { expect, test } from "bun:test";
import { describeLongAnswer, type HttpRequest, type SendHttp } from "../../../../../src/base/web.ts";
import { checkConnect } from "../../../../../src/cli/doctor/doctor-console.ts";
import type { Config } from "../../../../../src/config/config.ts";
import { readConnectSettings } from "../../../../../src/config/security/connect-settings.ts";
import { splitList } from "../../../../../src/config/values.ts";
import { ConnectClient } from "../../../../../src/console/api/connect/connect-client.ts";
import { ManualClock } from "../../../support/manual-clock.ts";

function makeConfig(urls: string, more: Readonly<Record<string, string>> = {}): Config {
  const get = (name: string): string => ({ urls, ...more })[name.replace("console.connect.", "")] ?? "";
  return { get, getList: (name: string) => splitList(get(name)) } as unknown as Config;
}

/** A worker behaves as its host name says. */
function makeWorld(list = "{}") {
  const hosts: string[] = [];
  const fail = ({ url, maxAnswerBytes }: HttpRequest): object | undefined =>
    ({
      down: { code: "ConnectionRefused" },
      slow: { name: "TimeoutError" },
      huge: { message: describeLongAnswer(maxAnswerBytes) },
      untrusted: { code: "UNABLE_TO_VERIFY_LEAF_SIGNATURE" },
    })[new URL(url).host];
  const sendHttp: SendHttp = async (request) => {
    hosts.push(new URL(request.url).host);
    if (fail(request) !== undefined) throw Object.assign(new Error(), fail(request));
    return { status: 200, body: Buffer.from(list) };
  };
  return { hosts, sendHttp, clock: new ManualClock() };
}

const makeClient = (urls: string, world: ReturnType<typeof makeWorld>) => new ConnectClient(readConnectSettings(makeConfig(urls))!, world);

test("reads share one request, try the next worker, and stay with the one that responds", async () => {
  const world = makeWorld();
  const client = makeClient("http://down,http://slow,http://up", world);
  await Promise.all([client.readConnectors(), client.readConnectors()]);
  await client.readConnectors();
  expect(world.hosts).toEqual(["down", "slow", "up", "up"]);
});

test("a restart that a worker may have received is not sent again", async () => {
  const world = makeWorld();
  await expect(makeClient("http://down,http://slow,http://up", world).change("a", "POST", "restart")).rejects.toThrow("not responded");
  expect(world.hosts).toEqual(["down", "slow"]);
});

test.each(["", "null", "[]", '["a"]', '{"version":"4.3.2"}', '{"a":{"status":{}}}', "<html>"])("%p is no list", async (list) => {
  await expect(makeClient("http://up", makeWorld(list)).readConnectors()).rejects.toThrow("has not sent a list of connectors");
});

test.each(["connect:8083", "ftp://a", "http://app:hun,ter2@a", "http://a?token=hunter2", "http://a http://b", "http://a,,http://b"])(
  "console.connect.urls=%s is rejected, and not repeated",
  (urls) => {
    expect(() => readConnectSettings(makeConfig(urls))).toThrow(/^invalid setting console.connect.urls \(configuration\): [\w ]+$/);
  },
);

test("weir doctor has a row for each worker", async () => {
  const urls = "https://up,http://up,https://down,https://huge,https://untrusted";
  const rows = await checkConnect(makeConfig(urls, { username: "weir", password: "hunter2" }), makeWorld());
  expect(rows.map(({ verdict, detail }) => `${verdict}: ${detail.replace("the Kafka Connect worker at ", "")}`)).toEqual([
    "ok: https://up has 0 connectors",
    "warning: http://up has 0 connectors. The password is sent without encryption",
    "warning: https://down cannot be reached (ConnectionRefused)",
    "warning: https://huge has sent more than 16 MiB",
    "warning: https://untrusted has a certificate that is not trusted",
  ]);
  expect(await checkConnect(makeConfig(""), makeWorld())).toEqual([]);
});
