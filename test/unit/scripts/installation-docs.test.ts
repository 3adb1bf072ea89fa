/** The IAM policy in docs/production.md allows exactly what the code asks of S3: neither less, which would end a start, nor more. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { Glob } from "bun";

const root = join(import.meta.dir, "../../..");

/** The SDK's command -> what AWS wants to see allowed for it. */
const actions: Readonly<Record<string, string>> = {
  PutObjectCommand: "s3:PutObject",
  GetObjectCommand: "s3:GetObject",
  DeleteObjectCommand: "s3:DeleteObject",
  DeleteObjectsCommand: "s3:DeleteObject",
  ListObjectsV2Command: "s3:ListBucket",
};

/** What only `weir doctor` or a directory bucket needs. The policy has a statement for the doctor, and cost.md adds zone buckets. */
const optional: Readonly<Record<string, string>> = {
  GetBucketLifecycleConfigurationCommand: "s3:GetLifecycleConfiguration",
  GetBucketVersioningCommand: "s3:GetBucketVersioning",
  CreateSessionCommand: "s3express:CreateSession",
};

interface Policy {
  readonly Statement: readonly { readonly Sid: string; readonly Action: string | readonly string[] }[];
}

test("the policy has the actions of the commands that src/ sends, and no others", async () => {
  const wanted = new Set<string>();
  const document = await Bun.file(join(root, "docs/production.md")).text();
  const costPage = await Bun.file(join(root, "docs/cost.md")).text();
  for await (const path of new Glob("src/**/*.ts").scan(root)) {
    const text = await Bun.file(join(root, path)).text();
    if (!text.includes("@aws-sdk/client-s3")) continue;
    for (const [, command = ""] of text.matchAll(/new (\w+Command)\(/g)) {
      const permission = optional[command];
      if (permission === undefined) wanted.add(actions[command] ?? `unknown: ${command}`);
      else expect(document + costPage).toMatch(new RegExp(`["\`]${permission}["\`]`));
    }
  }
  const policy = JSON.parse(/```json\n([\s\S]+?)```/.exec(document)?.[1] ?? "{}") as Policy;
  const listActions = (isOfDoctor: boolean): string[] =>
    policy.Statement.filter(({ Sid }) => (Sid === "WeirDoctor") === isOfDoctor).flatMap(({ Action }) => Action);
  expect(new Set(listActions(false))).toEqual(wanted);
  expect(Object.values(optional)).toEqual(expect.arrayContaining(listActions(true)));
});
