// Watches: packaging/docker src/cli/health src/machine/status-socket.ts src/config/memory-limit.ts src/native/addon-file.ts
/** The image and the compose files under Docker's engine. The tests share one machine, and the first one builds the image. */
import { afterAll, expect } from "bun:test";
import { waitUntil } from "../../chaos/cluster/stage.ts";
import { findBroken } from "../../conformance/docs/tour.ts";
import { createDockerGuest, dockerProgramsMissing, hasDockerPrograms } from "../../support/guest/docker.ts";
import { GUEST_TEST_TIMEOUT_MS, type Guest, guestMissing, hasGuest } from "../../support/guest/guest.ts";
import { findBlock, PATIENT } from "../../support/guest/pages.ts";
import { readPage } from "../../support/manual.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

const DRAINED = / broker\.stopped .*all records are in the object store/;

let guest: Guest;
afterAll(() => guest?.[Symbol.asyncDispose](), GUEST_TEST_TIMEOUT_MS);

/** Removes the test's containers and volumes, and shows their logs after a failure. */
function test(title: string, body: () => Promise<void>): void {
  const run = async (): Promise<void> => {
    try {
      await body();
    } catch (error) {
      console.error((await guest?.run("for id in $(docker ps -aq); do echo == $id; docker logs --tail 30 $id 2>&1; done"))?.stdout);
      throw error;
    } finally {
      await guest?.run("docker ps -aq | xargs -r docker rm --force; docker volume prune --force");
    }
  };
  const missing = !hasGuest ? guestMissing : !hasWeir ? weirMissing : dockerProgramsMissing;
  testIf(hasGuest && hasWeir && hasDockerPrograms, missing)(title, run, GUEST_TEST_TIMEOUT_MS);
}

const type = (commands: string): Promise<string> => guest.mustRun(`set -e -o pipefail; cd /srv\n${commands}`);
const readLog = (container: string): Promise<string> => type(`docker logs ${container} 2>&1`);
const awaitTrue = (what: string, command: string): Promise<number> =>
  waitUntil(what, async () => (await guest.run(command)).exitCode === 0, { limitMs: 900_000, everyMs: 10_000 });
const awaitStarts = (container: string, count = 1): Promise<number> =>
  awaitTrue(`${container} has started`, `[ $(docker logs ${container} 2>&1 | grep -c ' broker.started ') -ge ${count} ]`);
const awaitHealth = (container: string): Promise<number> =>
  awaitTrue(`${container} is healthy`, `[ $(docker inspect --format '{{.State.Health.Status}}' ${container}) = healthy ]`);
const produce = (lines: string, options = ""): Promise<string> =>
  type(`${lines} | kcat -P -b 127.0.0.1:9092 -t kept ${PATIENT} -X acks=all -X enable.idempotence=true ${options}`);
const consume = (rest = ""): Promise<string> => type(`kcat -C -b 127.0.0.1:9092 -t kept ${PATIENT} -e -q ${rest}`);

/** The arguments of a command. `--rm` and `--name` are left out, because the tests name their containers, and read their logs at the end. */
function findInReadme(command: string): string {
  const block = findBlock("../README.md", command).replaceAll("\\\n", "");
  return new RegExp(`${command} (.*)`).exec(block)![1]!.replace(/--rm |--name \S+ /g, "");
}

async function expectDrained(container: string): Promise<void> {
  expect(await type(`docker inspect --format '{{.State.Status}} {{.State.ExitCode}}' ${container}`)).toBe("exited 0\n");
  expect((await readLog(container)).match(/ broker\.(?:started|stopped) .*/g)?.at(-1)).toMatch(DRAINED);
}

test("the README's commands build the image and serve a client, and Ctrl-C drains the broker", async () => {
  guest = await createDockerGuest();
  await type(`docker build ${findInReadme("docker build")}`);
  const foreground = guest.run(`echo $$ > /run/client.pid; exec docker run ${findInReadme("docker run")}`, {
    timeoutMs: GUEST_TEST_TIMEOUT_MS,
  });
  await awaitTrue("a container runs", "docker ps -q | grep .");
  const container = (await type("docker ps -q")).trim();
  await awaitHealth(container);
  await produce("echo one");
  expect(await consume()).toBe("one\n");

  const definition = /replace the first line by `([^`]*)`/.exec(readPage("../README.md"))![1];
  const quickStart = findBlock("../README.md", "weir topic create greetings").replace(/.*/, () => definition!);
  // `docker exec -i` would read the rest of a script that comes from stdin.
  const printed = await type(`docker rename ${container} weir\n{ ${quickStart}} < /dev/null`);
  expect(findBroken(findBlock("../README.md", "PARTITION").trim().split("\n"), printed)).toEqual([]);
  await type("kill -INT $(cat /run/client.pid)");
  expect((await foreground).exitCode).toBe(0);
  await expectDrained(container);
});

test("the installation page's container drains at docker stop, and its volume outlives a stop and a kill", async () => {
  const commands = findBlock("production.md", "docker run").replaceAll("\\\n", "");
  const run = /^docker run .*/m.exec(commands)![0];
  await type(commands);
  await produce("echo stopped");
  expect(await type("curl -fsS 127.0.0.1:8080/api/v1/topics")).toContain("kept");
  await type(`${/`(docker stop -t \d+)`/.exec(readPage("production.md"))![1]} weir`);
  await expectDrained("weir");

  await type("docker start weir");
  await awaitStarts("weir", 2);
  await produce("echo killed");
  // The next container has another host name.
  await type(`docker rm --force weir; ${run}`);
  await awaitStarts("weir");
  expect(await consume()).toBe("stopped\nkilled\n");
});

test("with a read-only root, 512 MiB and one CPU, the broker takes more records than its memory holds", async () => {
  const limits = "--read-only --cap-drop ALL --memory 512m --memory-swap 512m --cpus 1";
  await type(`docker run --detach --name small ${limits} ${findInReadme("docker run")}`);
  await awaitHealth("small");
  await produce("(yes $(head -c 100000 /dev/zero | tr '\\0' x) || true) | head -n 6000", "-X message.timeout.ms=0");
  expect(await consume("-f '%S\\n' | uniq -c")).toMatch(/^ *6000 100000\n$/);
  await type("docker stop -t 300 small");
  await expectDrained("small");
});

test("the testing page's compose file starts an application when the broker is healthy and has its topics", async () => {
  const compose = "docker compose --file /tmp/compose.yaml";
  const file = findBlock("testing-with-weir.md", "service_healthy");
  await type(`docker tag weir ${/image: (\S+)/.exec(file)![1]}\ncat > /tmp/compose.yaml <<'END'\n${file}END`);
  expect(await type(`${compose} run --rm -T app < /dev/null`)).toMatch(/^orders +6 .* delete\nprices +1 .* compact$/m);
  expect(await type(`kcat -L -b localhost:19092 ${PATIENT}`)).toMatch(/ at localhost:19092.*"orders" with 6 partitions/s);
  // Nothing listens on port 9092 there.
  expect(await type(`${compose} exec -T kafka weir topic create more < /dev/null`)).toContain("created topic more");
});

test("commands in the container work behind another port mapping, and a wrong topic keeps the container from being healthy", async () => {
  const variables = "-e KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.1:19092 -e KAFKA_CREATE_TOPICS=orders:six:1";
  await type(`docker run --detach --name mapped -p 127.0.0.1:19092:9092 ${variables} weir local`);
  await type("docker exec mapped weir topic create kept --wait 10min; echo one | docker exec -i mapped weir produce kept");
  expect(await type(`kcat -C -b 127.0.0.1:19092 -t kept ${PATIENT} -e -q`)).toBe("one\n");
  await awaitTrue("a check names the entry", "docker inspect --format '{{json .State.Health}}' mapped | grep orders:six:1");
  expect(await type("docker inspect --format '{{.State.Health.Status}}' mapped")).not.toBe("healthy\n");
});

const findComposeCommand = (file: string): Promise<string> => type(`grep -o 'docker compose .*' packaging/docker/${file} | tr -d '\\n'`);

test("the compose file of one broker serves this machine and other containers, and keeps its records through down and up", async () => {
  const up = `${await findComposeCommand("docker-compose.yaml")} --detach`;
  const compose = up.replace(/ up .*/, "");
  await type(up);
  const container = (await type(`${compose} ps --all --quiet weir`)).trim();
  await awaitHealth(container);
  await produce("echo one");
  expect(await type("curl -fsS 127.0.0.1:8080/api/v1/topics; curl -fsS 127.0.0.1:8081/subjects")).toMatch(/"kept".*\[\]$/s);
  await type(`${compose} stop`);
  await expectDrained(container);

  await type(`${compose} down; ${up}`);
  await awaitStarts((await type(`${compose} ps --all --quiet weir`)).trim());
  const other = `${compose} run --rm --no-deps -T weir consume kept --from beginning --until-end --bootstrap-server weir:9094`;
  expect(await type(other)).toBe("one\n");
});

test("the compose file of three brokers forms a cluster, which keeps its records when one broker is stopped", async () => {
  const up = `${await findComposeCommand("docker-compose.cluster.yaml")} --detach`;
  const awaitBrokers = (count: number) =>
    awaitTrue(`${count} brokers are listed`, `kcat -L -b 127.0.0.1:9092 -m 30 | grep '^ ${count} brokers'`);
  const expected = Array.from({ length: 60 }, (_, index) => `${index + 1}\n`).join("");
  await type(up);
  for (const broker of [1, 2, 3]) await awaitHealth(`weir-cluster-weir-${broker}-1`);
  await awaitBrokers(3);
  for (const port of [8081, 8082, 8083]) {
    const states = `curl -fsS 127.0.0.1:${port}/api/v1/brokers | grep -o '"state":"serving"'`;
    await awaitTrue(`the broker behind ${port} reaches the others`, `[ $(${states} | wc -l) = 3 ]`);
  }
  await produce("seq 60 | sed 's/.*/&:&/'", "-K :");
  expect(await consume("-f '%p\\n' | sort -u | wc -l")).toBe("6\n");
  // Three brokers on an emulated machine can stall and take each other over. This client retries for 300 s, as long as kcat waits.
  const inside = "weir consume kept --from beginning --until-end --command-property retries=300";
  expect(await type(`docker exec weir-cluster-weir-2-1 ${inside} | sort -n`)).toBe(expected);
  await type(`${up.replace(/ up .*/, "")} stop weir-3`);
  await expectDrained("weir-cluster-weir-3-1");
  await awaitBrokers(2);
  expect(await consume("| sort -n")).toBe(expected);
});
