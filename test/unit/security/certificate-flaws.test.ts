/** Which renewed certificates are worse than the one in use. */
import { expect, test } from "bun:test";
import { findRenewalFlaw } from "../../../src/security/certificate-flaws.ts";
import { type IssueOptions, TestAuthority } from "../../support/certificates.ts";

const root = new TestAuthority("Root");
const intermediate = new TestAuthority("Intermediate", 30, root);
const issue = (options?: IssueOptions): string => intermediate.issue("broker", options).cert + intermediate.cert;
const good = issue();
const ofOtherHost = issue({ host: "other.example" });
const expired = issue({ days: -1 });
const judge = (inUse: string, renewed: string, hosts = ["localhost"]) => findRenewalFlaw(inUse, renewed, hosts, Date.now());

test.each([
  ["clients connect to localhost", ofOtherHost],
  ["has expired", expired],
  ["lacks serverAuth", issue({ isOnlyForClients: true })],
  ["lacks the intermediate", good.replace(intermediate.cert, "")],
])("a renewal is worse: %s", (reason, renewed) => {
  expect(judge(good, renewed)).toContain(reason);
});

test("only a self-signed certificate may be replaced by a self-signed one", () => {
  expect(judge(good, root.cert, [])).toContain("self-signed");
  expect(judge(root.cert, new TestAuthority("Next").cert, [])).toBeUndefined();
});

test("a renewal may change the authority, omit the root, and drop a name that clients do not use", () => {
  const ofRoot = root.issue("broker", { host: "localhost" }).cert;
  expect(judge(good, ofRoot)).toBeUndefined();
  expect(judge(ofRoot + root.cert, ofRoot)).toBeUndefined();
});

test("a flaw does not count if clients reject the certificate in use too", () => {
  expect(judge(ofOtherHost, ofOtherHost)).toBeUndefined();
  expect(judge(expired, ofOtherHost)).toBeUndefined();
});
