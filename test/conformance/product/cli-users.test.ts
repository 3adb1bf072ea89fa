/** `weir user`, judged by the logins of a real client, and what commands show on a terminal. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { Kafka, logLevel } from "kafkajs";
import { askUntil } from "../../support/local-brokers.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { TerminalRun } from "../../support/terminal.ts";
import { runTool, testIf } from "../../support/tools.ts";
import { hasWeir, WeirProcess, weirExecutable, weirMissing } from "../../support/weir-process.ts";

const TIMEOUT_MS = 300_000;
const folder = new TemporaryFolder("cli-users");
let weir: WeirProcess;
const testWeir = (name: string, body: () => Promise<void>) => testIf(hasWeir, weirMissing, test.concurrent)(name, body, TIMEOUT_MS);

beforeAll(async () => {
  if (!hasWeir) return;
  const file = `${folder.path}/root.password`;
  writeFileSync(file, "root-secret");
  const settings = {
    "super.users": "User:root",
    "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT",
    "sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512,PLAIN",
    "log.retention.ms": "3 days",
  };
  weir = await WeirProcess.start({
    folder: folder.path,
    settings,
    args: ["--add-scram", `SCRAM-SHA-512=[name=root,password-file=${file}]`],
  });
  const jaas = 'org.apache.kafka.common.security.scram.ScramLoginModule required username="root" password="root-secret";';
  const lines = [`bootstrap.servers=${weir.bootstrap}`, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-512"];
  writeFileSync(`${folder.path}/root.properties`, [...lines, `sasl.jaas.config=${jaas}`].join("\n"));
}, TIMEOUT_MS);
afterAll(async () => {
  if (hasWeir) await weir.kill();
  folder[Symbol.dispose]();
});

const asRoot = (...args: string[]) => [weirExecutable, ...args, "--command-config", `${folder.path}/root.properties`];
const run = (args: string[], input = "") => runTool(asRoot(...args), { stdin: input, timeoutMs: TIMEOUT_MS });
const ending = (exitCode: number, words: string) => ({ exitCode, stderr: expect.stringContaining(words) });

async function canLogIn(username: string, password: string, mechanism = "scram-sha-512"): Promise<boolean> {
  const sasl = { mechanism: mechanism as "plain", username, password };
  const admin = new Kafka({ brokers: [weir.bootstrap], sasl, logLevel: logLevel.NOTHING, retry: { retries: 0 } }).admin();
  try {
    await admin.connect();
    return true;
  } catch (error) {
    expect(String(error)).toContain("authentication failed");
    return false;
  } finally {
    await admin.disconnect();
  }
}

testWeir("WEIR_COMMAND_CONFIG names the client's settings, unless the option does", async () => {
  const list = (file: string, command = [weirExecutable, "topic", "list"]) =>
    runTool(["env", `WEIR_COMMAND_CONFIG=${folder.path}/${file}`, ...command], { timeoutMs: TIMEOUT_MS });
  expect(await list("root.properties")).toMatchObject({ exitCode: 0 });
  expect(await list("absent", asRoot("topic", "list"))).toMatchObject({ exitCode: 0 });
  expect((await list("absent")).stderr).toContain("WEIR_COMMAND_CONFIG");
});

testWeir("one command gives a new user its roles and its client settings, or changes nothing", async () => {
  const file = `${folder.path}/store.properties`;
  const create = (words: string) => run(["user", "create", "store", ...words.split(" "), "--client-file", file]);
  expect(await create("--topic cart")).toMatchObject(ending(2, "add --role"));
  expect(await create("--role producer --role consumer --topic cart")).toMatchObject(ending(2, "consumer needs --group"));
  expect(await create("--role producer --role admin --topic cart")).toMatchObject(ending(2, "admin has no --topic"));
  const words = "--role producer --role consumer --topic cart --group till";
  const taken = await run(["user", "create", "store", ...words.split(" "), "--client-file", `${folder.path}/root.properties`]);
  expect(taken).toMatchObject(ending(2, "EEXIST"));
  expect([existsSync(file), (await run(["acl", "list", "--principal", "User:store"])).stdout]).toEqual([
    false,
    expect.not.stringContaining("store"),
  ]);

  expect(await create(words)).toMatchObject({ exitCode: 0, stdout: "created user store\n", stderr: "" });
  expect(readFileSync(file, "utf8")).not.toContain("root");
  const asStore = (line: string, stdin = "") =>
    runTool([weirExecutable, ...line.split(" "), "--command-config", file], { stdin, timeoutMs: TIMEOUT_MS });
  await asStore("topic create cart");
  await asStore("produce cart", "one\n");
  expect((await asStore("consume cart --group till --from beginning --until-end")).stdout).toBe("one\n");
  expect(await asStore("topic create other")).toMatchObject(ending(1, "topic-authorization-failed"));
  // Such a user may not create others, and the refusal leaves no file.
  expect((await asStore(`user create eve --client-file ${folder.path}/eve.properties`)).exitCode).toBe(1);
  expect(existsSync(`${folder.path}/eve.properties`)).toBe(false);
});

testWeir("a user is created, listed with its role, given a new password and deleted", async () => {
  expect(await run(["user", "create", "billing"], "\ufefffirst secret\r\n")).toMatchObject({
    exitCode: 0,
    stdout: "created user billing\n",
  });
  for (const mechanism of ["scram-sha-256", "scram-sha-512", "plain"])
    expect(await canLogIn("billing", "first secret", mechanism)).toBe(true);
  expect(await run(["user", "create", "billing"], "other")).toMatchObject(ending(1, "weir user set-password billing"));
  expect(await run(["user", "create", "billing", "--if-not-exists"], "other")).toMatchObject({ exitCode: 0 });
  await run(["acl", "grant", "producer", "--user", "billing", "--topic", "orders"]);
  expect((await run(["user", "list"])).stdout).toMatch(/billing +SCRAM-SHA-256,SCRAM-SHA-512 +producer\n/);

  const changed = await run(["user", "set-password", "User:billing", "--generate", "--mechanism", "scram-sha-512", "--output", "json"]);
  const { password } = JSON.parse(changed.stdout);
  expect(await canLogIn("billing", password, "scram-sha-256")).toBe(true);
  expect(await canLogIn("billing", "first secret", "scram-sha-256")).toBe(false);

  const deleted = await run(["user", "delete", "billing", "nobody"]);
  expect(deleted.stderr).toContain("the ACLs of billing stay");
  expect(deleted).toMatchObject({ ...ending(1, 'there is no user "nobody"'), stdout: "deleted user billing\n" });
  expect(await canLogIn("billing", password)).toBe(false);
});

testWeir("a new password names the running clients that have the old one, until they reconnect", async () => {
  await run(["user", "create", "job"], "first");
  await using running = new AsyncDisposableStack();
  const connect = async (mechanism: string, password: string) => {
    const sasl = { mechanism: mechanism as "plain", username: "job", password };
    const admin = new Kafka({ brokers: [weir.bootstrap], clientId: `${mechanism}-${password}`, sasl, logLevel: logLevel.NOTHING }).admin();
    running.defer(() => admin.disconnect());
    await admin.connect();
    return admin;
  };
  const listOld = async (): Promise<string[]> => {
    const { applications } = JSON.parse((await run(["cluster", "clients", "--user", "job", "--problems", "--output", "json"])).stdout);
    return applications.map(({ clientId }: { clientId: string }) => clientId);
  };
  const [plain, scram] = [await connect("plain", "first"), await connect("scram-sha-256", "first")];
  await run(["user", "create", "bystander"], "other");
  expect(await listOld()).toEqual([]);

  const changed = await run(["user", "set-password", "job"], "second");
  expect(changed).toMatchObject({ exitCode: 0, stdout: "set the password of user job\n" });
  expect(changed.stderr).toContain("client plain-first at 127.0.0.1 has 1 connection with the old password");
  expect(changed.stderr).toContain("2 applications will fail at the next connection");
  await Promise.all([connect("plain", "second"), connect("scram-sha-512", "second")]);
  expect(await listOld()).toEqual(["plain-first", "scram-sha-256-first"]);
  const login = { headers: { authorization: `Basic ${btoa("root:root-secret")}` } };
  expect(await weir.metrics(login)).toContain('weir_findings{code="client-old-password",severity="warning"} 2');
  expect((await run(["user", "set-password", "bystander"], "another")).stderr).toBe("");
  await scram.describeCluster();
  await Promise.all([plain.disconnect(), scram.disconnect()]);
  await askUntil(listOld, (left) => left.length === 0);

  // The user changes its own password, so the command cannot log in again afterwards.
  await run(["acl", "grant", "admin", "--user", "job"]);
  const file = `${folder.path}/job.properties`;
  writeFileSync(file, "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=job\nsasl.password=second");
  const words = ["user", "set-password", "job", "--generate", "--output", "json", "--bootstrap-server", weir.bootstrap];
  const own = await runTool([weirExecutable, ...words, "--command-config", file], { timeoutMs: TIMEOUT_MS });
  const old = (clientId: string) => ({ principal: "User:job", clientId, addresses: ["127.0.0.1"], connections: 1 });
  expect(JSON.parse(own.stdout).oldPassword).toEqual({
    applications: ["plain-second", "scram-sha-512-second"].map(old),
    uncheckedBrokers: [],
  });
});

testWeir("mistakes change no user, and no error repeats a password", async () => {
  for (const words of [["hunter2"], ["--password", "hunter2"], ["--password=hunter2"], ["--password-file", "hunter2"], []]) {
    const result = await run(["user", "create", "careless", ...words]);
    expect(result.stderr).not.toContain("hunter2");
    expect(result).toMatchObject(ending(2, "password"));
  }
  expect(await run(["user", "create", "careless"], "name\npassword\n")).toMatchObject(ending(2, "several lines"));
  expect(await run(["user", "set-password", "careless"], "secret")).toMatchObject(ending(1, "(user-not-found)"));
  expect(await run(["user", "delete", "root"])).toMatchObject(ending(2, "could not authenticate again"));
});

testWeir("a terminal asks twice for the password, and does not show it", async () => {
  for (const [again, exitCode] of [
    ["different\r", 2],
    ["\x03", 2],
    ["typed secreX\x7ft\r", 0],
  ] as const) {
    await using terminal = new TerminalRun(asRoot("user", "create", "typist"));
    await terminal.waitFor(/Password: /);
    terminal.type("typed secret\r");
    await terminal.waitFor(/again: /);
    terminal.type(again);
    expect(await terminal.end()).toMatchObject({ exitCode });
    expect(terminal.text).not.toContain("secre");
  }
  expect(await canLogIn("typist", "typed secret")).toBe(true);
});

testWeir("doubtful names get a warning, and ordinary ones get none", async () => {
  const grant = (...words: string[]) => run(["acl", "grant", "producer", ...words]);
  expect(await grant("--user", "shop ", "--topic", "a")).toMatchObject(ending(0, '"shop " is read as "shop"'));
  expect(await run(["user", "delete", "shop ", "--if-exists"])).toMatchObject(ending(0, '"shop " ends with a space'));
  expect(await grant("--user", "shop", "--topic", "a,b")).toMatchObject(ending(0, "not as a list; repeat --topic for each"));
  expect(await grant("--user", "shop", "--topic", "a*")).toMatchObject(ending(0, "use --topic-prefix without the star"));
  expect(await run(["topic", "delete", "a,b", "--if-exists"])).toMatchObject({
    stderr: expect.stringContaining("separate names with spaces"),
  });
  expect(await grant("--user", "CN=shop,OU=apps", "--topic", "*")).toMatchObject({ exitCode: 0, stderr: "" });
  expect((await run(["cluster", "move", "a:0,1", "--to", "1"])).stderr).not.toContain("warning");
});

testWeir("a setting of Kafka's takes a unit at the start", async () => {
  await run(["topic", "create", "kept"]);
  expect((await run(["config", "describe", "topic", "kept", "--all"])).stdout).toMatch(/^retention\.ms +259200000 /m);
  const refused = await runTool([weirExecutable, "start", "--memory", "--override", "log.retention.hours=90min"]);
  expect(refused).toMatchObject(ending(2, "a whole number of hours"));
});

testWeir("a terminal shows why a command waits, within its width, and keeps only the result", async () => {
  using silent = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { open: (socket) => void socket.end(), data() {} } });
  const command = [weirExecutable, "topic", "list", "--bootstrap-server", `127.0.0.1:${silent.port}`];
  command.push("--command-property", "retries=4", "--command-property", "retry.backoff.ms=1s");
  await using terminal = new TerminalRun(command, 40);
  const [{ exitCode, screen }, piped] = await Promise.all([terminal.end(), runTool(command)]);
  const drawn = terminal.text.split("\r\x1b[K").slice(1, -1).filter(Boolean);
  expect(drawn[0]).toMatch(/^\d+ s: retrying, because .*…$/);
  expect(Math.max(...drawn.map((line) => line.length))).toBe(39);
  expect([exitCode, screen, piped.stderr]).toEqual([
    1,
    expect.stringMatching(/^weir: [^\n]*\n$/),
    expect.stringMatching(/^weir: [^\n]*\n$/),
  ]);
});
