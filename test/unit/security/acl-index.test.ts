import { expect, test } from "bun:test";
import { ClusterImage, emptyParts } from "../../../src/metadata/image.ts";
import type { RecordBodies } from "../../../src/metadata/records.ts";
import { changeResource } from "../../../src/metadata/resource-configs.ts";
import { PatternType, Permission } from "../../../src/security/acl.ts";
import { AclIndex } from "../../../src/security/acl-index.ts";
import { ACLS } from "../../../src/security/acl-store.ts";
import { AclResource, Operation } from "../../../src/security/authorizer.ts";

const WHO = { principal: "User:a", host: "*" };
const READ = { ...WHO, resourceType: AclResource.TOPIC, patternType: PatternType.LITERAL, operation: Operation.READ };
const EMPTY = new ClusterImage(emptyParts("cluster"));

/** One slot. "+a" allows topic a, and "-a" removes that ACL. */
function change({ parts }: ClusterImage, ...edits: string[]): ClusterImage {
  let { configs } = parts;
  for (const edit of edits) {
    const record = ACLS.record({ ...READ, permission: Permission.ALLOW, resourceName: edit.slice(1) }, edit.startsWith("+") || undefined);
    ({ configs } = changeResource(configs, parts.configs, record as RecordBodies["config"]));
  }
  return new ClusterImage({ ...parts, configs });
}

function follow(...images: ClusterImage[]): string[] {
  const index = new AclIndex();
  for (const image of images) index.follow(image);
  return ["a", "b", "c"].filter((name) => index.judge(WHO, Operation.READ, AclResource.TOPIC, name) === "allowed");
}

test("after one slot, only the changed resources are read", () => {
  const first = change(EMPTY, "+a", "+b");
  const second = change(first, "-a", "+c");
  second.configuredResources = () => expect.unreachable();
  expect(follow(first, second)).toEqual(["b", "c"]);
});

test("a removal counts although its slot was skipped, or has left no ACL for a moment", () => {
  const first = change(EMPTY, "+a", "+b");
  expect(follow(first, change(change(first, "-a"), "+c"))).toEqual(["b", "c"]);
  expect(follow(first, change(first, "-a", "-b", "+c"))).toEqual(["c"]);
  expect(follow(first, change(first, "-a", "-b"))).toEqual([]);
});
