/**
 * Runs another benchmark with a bucket behind TLS, which has S3's latency. Each broker that names no object store of its own uses it.
 *
 *   bun test/bench/on-bucket.ts PROGRAM [ARGUMENT]...
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { TestAuthority } from "../support/certificates.ts";
import { startSlowBucket } from "../support/slow-bucket.ts";
import { TemporaryFolder } from "../support/temporary.ts";

const [program, ...args] = process.argv.slice(2);
if (program === undefined) throw new Error("name a program of test/bench/");
const authority = new TestAuthority();
using folder = new TemporaryFolder("on-bucket");
await using bucket = await startSlowBucket("standard", { tls: authority.issue("bucket") });
const variables = {
  TEST_OBJECT_STORE: bucket.urlOf("FOLDER"),
  NODE_EXTRA_CA_CERTS: join(folder.path, "ca.pem"),
  AWS_ACCESS_KEY_ID: "a",
  AWS_SECRET_ACCESS_KEY: "b",
  AWS_EC2_METADATA_DISABLED: "true",
};
writeFileSync(variables.NODE_EXTRA_CA_CERTS, authority.cert);
const options = { env: { ...process.env, ...variables }, stdout: "inherit", stderr: "inherit" } as const;
const exitCode = await Bun.spawn([process.execPath, join(import.meta.dir, program), ...args], options).exited;
const counts = await (await fetch(`${bucket.endpoint}/?counts`, { tls: { ca: authority.cert } })).json();
console.log(`requests to the bucket: ${JSON.stringify(counts)}`);
if ((counts as Record<string, number>).PUT === undefined) throw new Error(`${program} has not used the bucket`);
process.exitCode = exitCode;
