/** The protocol generator must not ignore a part of a definition that it does not understand. */
import { expect, test } from "bun:test";
import { parseMessage, type RawMessage } from "../../../scripts/protocol/definitions.ts";

const FIELD = { name: "Id", type: "int32", versions: "0+" };
const MESSAGE: RawMessage = { type: "request", apiKey: 1, name: "PingRequest", validVersions: "0-1", fields: [FIELD] };
const NEW_FIELD = { ...FIELD, packed: true };
const NESTING = { name: "Parts", type: "[]Part", versions: "0+" };

test("a definition with only known keys is parsed", () => {
  expect(parseMessage(MESSAGE)?.root.fields.map(({ name }) => name)).toEqual(["id"]);
});

test.each([
  ['PingRequest: unknown key "headerVersions"', { headerVersions: { "0+": "3" } }],
  ['PingRequest.Id: unknown key "packed"', { fields: [NEW_FIELD] }],
  ['PingRequest.Parts.Id: unknown key "packed"', { fields: [{ ...NESTING, fields: [NEW_FIELD] }] }],
  ['PingRequest.Part: unknown key "packed"', { commonStructs: [{ name: "Part", versions: "0+", fields: [], packed: true }] }],
  ['PingRequest.Part.Id: unknown key "packed"', { commonStructs: [{ name: "Part", versions: "0+", fields: [NEW_FIELD] }] }],
])("the generator fails with %s", (error, change) => {
  expect(() => parseMessage({ ...MESSAGE, ...change })).toThrow(error);
});
