import { expect, test } from "bun:test";
import { decodeBody, encodeBody } from "../../../src/peer/body-codec.ts";

test("every value that may be sent comes back", () => {
  const values = [
    null,
    true,
    -1.5,
    "ä\u0000\ud83d\ude00",
    [],
    {},
    new Uint8Array(),
    new Uint8Array([0, 127, 255]),
    new Map<unknown, unknown>([
      [1, new Map([["a", new Uint8Array([1])]])],
      ["1", [null]],
    ]),
    { $: "bytes", value: "AAAA" },
    { $: 1, inner: { $: new Map() } },
    JSON.parse('{"__proto__": {"isAdmin": true}, "constructor": 1}'),
  ];
  for (const value of values) expect(decodeBody(encodeBody(value))).toEqual(value);
  expect(decodeBody(encodeBody({ here: 1, gone: undefined }))).toEqual({ here: 1 });
  const polluted = decodeBody(encodeBody(JSON.parse('{"__proto__": {"isAdmin": true}}'))) as { readonly isAdmin?: boolean };
  expect(polluted.isAdmin).toBeUndefined();
});

test("properties are renamed at any depth and in their order, keys of maps are not, and the sender's value stays", () => {
  const make = () => ({ a: 1, z: [{ b: 2, a: new Map([["a", { a: 3 }]]) }] });
  const value = make();
  const body = encodeBody(value, Object.entries({ a: "x", b: "y" }));
  expect(Buffer.from(body).toString()).toBe('{"x":1,"z":[{"y":2,"x":{"$":"map","value":[["a",{"x":3}]]}}]}');
  expect(value).toEqual(make());
  expect(decodeBody(body, () => Object.entries({ x: "a", y: "b" }))).toEqual(make());
});

test("a part of a larger buffer is sent alone", () => {
  expect(decodeBody(encodeBody(Buffer.from("abcdef").subarray(2, 4)))).toEqual(new Uint8Array([99, 100]));
});

test("what cannot be read back is a bug of the sender", () => {
  for (const value of [undefined, 1n, Number.NaN, Number.POSITIVE_INFINITY, new Set(), new Date(0), [undefined], () => 1]) {
    expect(() => encodeBody(value)).toThrow("cannot be sent to a peer");
  }
});

test("bytes that are no body are refused", () => {
  for (const text of ["", "{", '{"$":"set","value":[]}', '{"$":"map","value":[1]}', '{"$":"bytes","value":1}', '{"$":"map"}']) {
    expect(() => decodeBody(Buffer.from(text))).toThrow();
  }
});
