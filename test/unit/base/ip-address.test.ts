import { expect, test } from "bun:test";
import { canonicalAddress, formatRemote, hostOf, parseNetwork, toJavaAddress } from "../../../src/base/ip-address.ts";

test.each([
  ["127.0.0.1", ["127.000.0.01", "::ffff:127.0.0.1", "::FFFF:7F00:1", "0:0:0:0:0:ffff:127.0.0.1", "[::ffff:127.0.0.1]"]],
  ["::1", ["0:0:0:0:0:0:0:1", "0000::0001", "[::1]", "::1%lo"]],
  ["fe80::a", ["FE80::A%eth0", "[fe80:0:0:0:0:0:0:a%2]"]],
])("all spellings of %s are one address", (address, spellings) => {
  for (const spelling of spellings) {
    expect(canonicalAddress(spelling)).toBe(address);
    expect(hostOf(formatRemote(spelling, 50_000))).toBe(address);
  }
});

test.each(["", "256.0.0.1", "1.2.3", "localhost", "1:2", "1:::2", "::1%", "127.0.0.1%lo", "::1/128", "::1]/["])(
  "%j is no address",
  (text) => {
    expect(canonicalAddress(text)).toBeUndefined();
  },
);

test("Java writes all groups of an IPv6 address", () => {
  expect(["2001:DB8::5", "::ffff:10.0.0.1", "gone"].map(toJavaAddress)).toEqual(["2001:db8:0:0:0:0:0:5", "10.0.0.1", "gone"]);
});

test.each([
  ["10.0.0.0/33", "Value [33] not in range [0,32]"],
  ["300.0.0.0/40", "Value [300] not in range [0,255]"],
  ...["10.0.0.0/100", "10.0.0.0/-1", "10.0.0.0/", "/8", "10.0.0/8", "10.0.0.0/8/8", "10.0.0.0/8 ", "10.0.0.0/255.0.0.0", "*/8"].map(
    (text) => [text, `Could not parse [${text}]`],
  ),
  ["::1/129", "Could not parse [::1/129] - prefix length must be between 0 and 128"],
  ["::1/-1", "Could not parse [::1/-1] - prefix length must be between 0 and 128"],
  ["::1/", "Could not parse [::1/] - invalid prefix length"],
  ["::1/99999999999", "Could not parse [::1/99999999999] - invalid prefix length"],
  ["::ffff:127.0.0.0/104", "Could not parse [::ffff:127.0.0.0] - not an IPv6 address"],
  ["1:::2/64", "Could not parse [1:::2]"],
])("the network %j is refused in the words of Apache Kafka 4.4", (text, error) => {
  expect(parseNetwork(text)).toEqual({ error });
});
