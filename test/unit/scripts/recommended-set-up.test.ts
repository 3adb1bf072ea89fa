/** production.md defines the recommended set-up once. The tests of the chart and of the template check that those follow it too. */
import { expect, test } from "bun:test";
import { readPage, readRecommendedRelays, readSection } from "../../support/manual.ts";
import { load } from "../config/config-rig.ts";

test("the recommended set-up has relays without parcels", () => {
  const { config } = load({ lines: Object.entries(readRecommendedRelays()).map((entry) => entry.join("=")) });
  expect([config.get("zone.relay"), config.get("zone.parcels")]).toEqual(["all", "false"]);
});

test("the page opens the ports of relays to all that may use Kafka's port", () => {
  const row = `| ${readRecommendedRelays()["zone.relay.ports"]?.replace("-", " to ")} | the same as 9092 |`;
  expect(readSection("production.md", "## 1. Machines and buckets")).toContain(row);
});

const readLines = (page: string, heading: string) => readSection(page, heading).match(/(?<=^ *)[a-z.]+=.+$/gm) ?? [];

test.each([
  ["production.md", "## 4. Start the brokers", /^(object\.store|zone|brokers)/],
  ["clouds.md", "### Three machines with EBS", /^(object\.store|zone|brokers|wal)/],
])("the brokers' settings in %s follow the recommended set-up", (page, heading, withoutSecrets) => {
  const lines = readLines(page, heading).filter((line) => withoutSecrets.test(line));
  const typed = lines.map((line) => line.replace(/[A-Z-]*BUCKET/, "data").replace("DEVICE", "/dev/a"));
  const { config } = load({ lines: [...typed, "listeners=PLAINTEXT://:9092"], inMemory: false });
  for (const [key, value] of Object.entries(readRecommendedRelays())) expect(config.find(key)).toBe(value);
  expect(config.get("zone.subnets")).toContain("/24");
  expect(config.get("wal")).toMatch(/^mirror:.*,auto:$/);
  expect([config.advertisedHost.method, config.peerListener.port]).toEqual(["route", 9192]);
});

test("the path has at most 9 settings and 25 commands", () => {
  const [path = ""] = readPage("production.md").split("\n## Clients\n");
  const [, settings = ""] = /weir\.properties <<END\n(.*?)\nEND/s.exec(path) ?? [];
  expect(settings.split("\n")).toHaveLength(9);
  // A pipeline is one command, and a loop counts as the commands in it.
  const commands = [...path.matchAll(/^```sh\n#.*?\n(.*?)\n```$/gms)]
    .flatMap(([, script = ""]) => script.replace(/<<END\n.*?^END$|\\\n/gms, "").split(/\n|;|&&/))
    .filter((command) => !/^ *(for .*|do|done)$/.test(command));
  expect(commands).toHaveLength(25);
});
