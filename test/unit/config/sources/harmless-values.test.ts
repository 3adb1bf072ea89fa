import { expect, test } from "bun:test";
import { ours } from "../../../../src/config/setting.ts";
import { SETTINGS } from "../../../../src/config/settings.ts";
import { findBrokerSetting, HIDDEN, showBrokerValue, showPlace, showTopicValue } from "../../../../src/config/sources/harmless-values.ts";

const show = (name: string, value: string, isIndirect = false): string => showBrokerValue(findBrokerSetting(name)!, value, isIndirect);

test("a new setting with free text is hidden, and so is every password", () => {
  expect(showBrokerValue(ours("new.setting", "string", null, ""), "hunter2")).toBe(HIDDEN);
  for (const setting of SETTINGS.values()) if (setting.type === "password") expect(showBrokerValue(setting, "hunter2")).toBe(HIDDEN);
  expect(show("listener.name.inside.plain.sasl.jaas.config", "hunter2")).toBe(HIDDEN);
  expect(showTopicValue("new.setting", "hunter2")).toBe(HIDDEN);
  expect(findBrokerSetting("hunter2")).toBeUndefined();
});

test("numbers and listed names are shown, unless a provider has given a name", () => {
  expect(show("num.partitions", "3", true)).toBe("3");
  expect(show("listener.name.inside.ssl.client.auth", "required")).toBe("required");
  expect(show("broker.rack", "zone-a")).toBe("zone-a");
  expect(show("broker.rack", "zone-a", true)).toBe(HIDDEN);
});

test("a web address shows only its host", () => {
  expect(show("table.catalog.uri", "https://catalog:8181")).toBe("https://catalog:8181");
  expect(show("table.catalog.uri", "https://catalog/hunter2?sig=hunter2")).toBe(`https://catalog/${HIDDEN}`);
  expect(show("table.catalog.uri", "https://user:12/hunter2@catalog")).toBe(HIDDEN);
});

test.each([
  ["file:/data/wal?size=1GiB", "file:/data/wal?size=1GiB"],
  ["s3://data/a?region=eu-west-1&sig=hunter2", `s3://data/a?region=eu-west-1&${HIDDEN}`],
  ["s3://data?endpoint=https://store:9000/?sas=hunter2", `s3://data?endpoint=https://store:9000/${HIDDEN}`],
  ["s3://data?endpoint=https://user:hunter2@store", HIDDEN],
  ["s3://data?endpoint=https%3A%2F%2Fuser%3Ahunter2%40store", HIDDEN],
  ["a=s3://one?region=r,b=s3://two?key=hun,ter2", `a=s3://one?region=r,b=s3://two?${HIDDEN}`],
])("the place %s is shown as %s", (place, shown) => expect(showPlace(place)).toBe(shown));
