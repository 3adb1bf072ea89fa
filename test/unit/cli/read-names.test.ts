import { expect, test } from "bun:test";
import { buildProgram } from "../../../src/cli/program.ts";

/** Returns the arguments and options with which the command would run. In `line`, _ stands for a space in a name. */
async function read(line: string): Promise<object> {
  const program = buildProgram(() => {});
  program.hook("preAction", (_, command) => Promise.reject({ args: command.processedArgs, ...command.opts() }));
  const words = line.split(" ").map((word) => word.replaceAll("_", " "));
  return program.parseAsync(words, { from: "user" }).catch((given) => given);
}

test.each([
  ["user create _User:_bob_", { args: ["User:bob"] }],
  ["schema register orders-value_ file_", { args: ["orders-value", "file "] }],
  ["group create billing_ --topic orders_ --to 0", { args: ["billing"], topic: ["orders"] }],
  ["group copy billing_ audit_", { args: ["billing ", "audit"] }],
  ["acl grant consumer --user bob_ --group-prefix _a", { user: ["bob"], groupPrefix: ["a"] }],
  [
    "acl add --allow-principal bob_ --deny-principal Group:a --topic a_",
    { allowPrincipal: ["User:bob"], denyPrincipal: ["Group:a"], topic: ["a"] },
  ],
  ["acl add --allow-principal User:bob_ --group a_ --as-typed", { allowPrincipal: ["User:bob "], group: ["a "] }],
  ["acl add --user-principal * --user-principal bob", { userPrincipal: ["*", "User:bob"] }],
  ["token create --renewer-principal bob", { renewerPrincipal: ["User:bob"] }],
  ["tenant set shop_ --client a_ --remove-client b_", { args: ["shop"], client: ["a"], removeClient: ["b "] }],
  ["topic describe orders_ _clicks", { args: [["orders", "clicks"]] }],
  ["topic delete-key orders_ key_", { args: ["orders", "key "] }],
  ["group create _ --topic orders --to 0", { args: [" "] }],
])("a name that is stored, or cannot have a space, is trimmed: weir %s", async (line, expected) => {
  expect(await read(line)).toMatchObject(expected);
});

test.each([
  ["group describe billing_", { args: ["billing "] }],
  ["group delete billing_", { args: [["billing "]] }],
  ["user delete bob_", { args: [["bob "]] }],
  ["schema delete orders-value_", { args: ["orders-value "] }],
  ["acl remove --allow-principal bob_ --topic a_", { allowPrincipal: ["User:bob "], topic: ["a "] }],
])("a name that selects something stays exact: weir %s", async (line, expected) => {
  expect(await read(line)).toMatchObject(expected);
});
