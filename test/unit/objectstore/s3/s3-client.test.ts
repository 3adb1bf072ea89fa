// Slow: `npm test` leaves this file to CI.
/** The AWS SDK asks for credentials with its own HTTP client, whose timeouts depend on the runtime's `node:http`. */
import { dlopen, ptr } from "bun:ffi";
import { expect, test } from "bun:test";
import { descriptorOf } from "../../../../src/base/socket-connection.ts";
import { AwsChain } from "../../../../src/objectstore/s3/aws-chain.ts";
import { setVariables } from "../../../support/variables.ts";

/** The BPF program `ret #0`. */
const DROP_ALL = Uint8Array.of(6, 0, 0, 0, 0, 0, 0, 0);
const [SOL_SOCKET, SO_ATTACH_FILTER] = [1, 26];

/** Makes the kernel drop every packet that arrives at a socket. */
function dropAll(descriptor: number): boolean {
  const libc = dlopen("libc.so.6", { setsockopt: { args: ["i32", "i32", "i32", "ptr", "u32"], returns: "i32" } });
  const program = BigUint64Array.of(1n, BigInt(ptr(DROP_ALL)));
  return libc.symbols.setsockopt(descriptor, SOL_SOCKET, SO_ATTACH_FILTER, ptr(program), program.byteLength) === 0;
}

test("the search for credentials ends if their endpoint never accepts the connection", async () => {
  let accepted = 0;
  using listener = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { open: () => void accepted++, data: () => {} } });
  expect(dropAll(descriptorOf(listener))).toBe(true);
  using _variables = setVariables({
    AWS_CONTAINER_CREDENTIALS_FULL_URI: `http://127.0.0.1:${listener.port}/`,
    AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: "",
    AWS_EC2_METADATA_DISABLED: "true",
    AWS_SHARED_CREDENTIALS_FILE: "/dev/null",
    AWS_CONFIG_FILE: "/dev/null",
    AWS_ACCESS_KEY_ID: "",
  });
  // Without the SDK's timeout, the kernel gives each connection up only after two minutes, and this test does not end in time.
  const outcome = await new AwsChain().ask(undefined).catch(String);
  expect(outcome).toContain("AWS_CONTAINER_CREDENTIALS_FULL_URI gave no credentials: TimeoutError");
  expect(accepted).toBe(0);
}, 60_000);
