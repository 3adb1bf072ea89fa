import { expect, test } from "bun:test";
import { type ProcessCondition, SystemNeighbours } from "../../../src/machine/neighbours.ts";
import { describeThisProcess, PROCESS_SPACE, readProcess } from "../../../src/machine/process-place.ts";
import { MEMBER } from "../controller/cluster-harness.ts";

const neighbours = new SystemNeighbours();
const wal = { kind: "file", path: "/wal", sizeBytes: 1 } as const;

function memberOf(processId: number) {
  return { ...MEMBER, ...describeThisProcess(wal), processId, processStart: readProcess(processId)?.start ?? "" };
}

async function until(isSo: () => boolean): Promise<void> {
  while (!isSo()) await Bun.sleep(1);
}

test.if(PROCESS_SPACE !== "")("a process is found running, stopped and gone; only a stopped one is ended", async () => {
  const child = Bun.spawn(["sleep", "600"]);
  const member = memberOf(child.pid);
  const look = (): ProcessCondition => neighbours.readCondition(member);
  expect(look()).toBe("running");
  neighbours.kill(member);
  expect(look()).toBe("running");
  child.kill("SIGSTOP");
  await until(() => look() === "stopped");
  neighbours.kill(member);
  await child.exited;
  expect(child.signalCode).toBe("SIGKILL");
  expect(look()).toBe("gone");
});

test.if(PROCESS_SPACE !== "")(
  "a later process with the same id is not taken for the broker, nor one of another machine or container",
  () => {
    const own = memberOf(process.pid);
    expect(neighbours.readCondition({ ...own, processStart: `1 ${PROCESS_SPACE}` })).toBe("gone");
    expect(neighbours.readCondition({ ...own, processStart: own.processStart.replace(PROCESS_SPACE, "pid:[1]") })).toBe("unknown");
    expect(neighbours.readCondition({ ...own, machineId: "another" })).toBe("unknown");
  },
);
