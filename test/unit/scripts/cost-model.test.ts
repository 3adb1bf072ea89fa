import { describe, expect, test } from "bun:test";
import { renderCostModel } from "../../../scripts/cost-model.ts";
import { listComparisons, RATES } from "../../../scripts/lib/cost-chart.ts";
import {
  chooseMachines,
  DEFAULT_INPUTS,
  EXPRESS_MIRROR,
  FETCH_CPU_SECONDS_PER_GB,
  getAutoUsage,
  getDollars,
  getExpressBreakEven,
  getKafkaUsage,
  getWeirUsage,
  type Inputs,
  KAFKA_CPU_SECONDS_PER_GB,
  QUIET_BROKER,
  type Usage,
  WAL_KINDS,
} from "../../../scripts/lib/monthly-cost.ts";
import { readPage } from "../../support/manual.ts";

const about = (stats: Record<string, number>): object =>
  Object.fromEntries(Object.entries(stats).map(([name, value]) => [name, expect.closeTo(value, 3)]));

const [s3, peer] = [WAL_KINDS["`s3:`"], WAL_KINDS["mirror with `peer:`"]];
const inputs = { ...DEFAULT_INPUTS, "retention-hours": 76, "fan-out": 2, "machine-cores": 4, "machine-network": 1500 };

describe("usage", () => {
  test("a quiet cluster has three brokers, and each makes the requests that time drives", () => {
    expect<object>(getWeirUsage(s3, 1, inputs)).toEqual(
      about({
        ...{ machines: 3, volumeGb: 0, volumeMbPerSecond: 0, bucketGb: 100 * 3.6 },
        ...{ putsPerSecond: 3 * 20.232, getsPerSecond: 3 * 6.373, crossingMbPerSecond: 2 },
      }),
    );
  });

  test("3,000 MB/s with two readers are 6,000 MB/s of work, or 40 brokers, and peer: writes and sends each byte once more", () => {
    expect<object>(getWeirUsage(peer, 3000, { ...inputs, "machine-cores": 16 })).toEqual(
      about({
        ...{ machines: 40, volumeGb: 40 * 17.179869, volumeMbPerSecond: 6000, bucketGb: 100 * 10_800 },
        ...{ putsPerSecond: 3 * 30, getsPerSecond: 40 * 6.373, crossingMbPerSecond: 2000 + 4000 + 3000 },
      }),
    );
  });

  test("relaying replaces traffic by ten parcels a second and broker, and adds work", () => {
    expect(getWeirUsage(s3, 1, inputs, "relayed")).toMatchObject(
      about({ machines: 3, putsPerSecond: 3 * 30.232, getsPerSecond: 3 * 46.373, crossingMbPerSecond: 0.015 }),
    );
    // 6,000 MB/s of own work and 6,000 MB/s that are relayed. The copy of peer: still crosses.
    expect(getWeirUsage(peer, 3000, inputs, "relayed")).toMatchObject(
      about({ machines: 80, putsPerSecond: 80 * 2 + 800, crossingMbPerSecond: 3045 }),
    );
  });

  test("two brokers on a machine double its requests and its WAL files, and halve the machines that the capacity needs", () => {
    const two = { ...inputs, "machine-cores": 16, "brokers-per-machine": 2 };
    expect(getWeirUsage(s3, 1, two)).toMatchObject(about({ machines: 3, putsPerSecond: 6 * 20.232, getsPerSecond: 6 * 6.373 }));
    expect(getWeirUsage(EXPRESS_MIRROR, 30, two).zoneBuckets?.putsPerSecond).toBe(1200);
    expect(getWeirUsage(peer, 3000, two)).toMatchObject(about({ machines: 20, volumeGb: 40 * 17.179869, volumeMbPerSecond: 6000 }));
  });

  test("few cores or a slow network need more machines", () => {
    // (12.6 + 2 * 6.4) cores / 0.6, and (2 reads + 2 uploads + 1 WAL) * 1,000 MB/s / 60 MB/s.
    expect(getWeirUsage(s3, 1000, { ...inputs, "machine-cores": 1 }).machines).toBe(43);
    // (8.7 + 2 * 0.28) cores / 0.6.
    expect(getKafkaUsage(false, 1000, { ...inputs, "machine-cores": 1 }).machines).toBe(16);
    expect(getWeirUsage(s3, 1000, { ...inputs, "machine-network": 100 }).machines).toBe(84);
    expect(getKafkaUsage(false, 1000, { ...inputs, "machine-network": 100 }).machines).toBe(67);
  });

  test("Kafka keeps three copies, and its readers cross no zone", () => {
    // The network is the limit: (2 reads + 2 copies) * 3,000 MB/s / 900 MB/s.
    expect<object>(getKafkaUsage(false, 3000, inputs)).toEqual(
      about({
        ...{ machines: 14, volumeGb: (3 * 76 * 10_800) / 0.8, volumeMbPerSecond: 9000, bucketGb: 0 },
        ...{ putsPerSecond: 0, getsPerSecond: 0, crossingMbPerSecond: 2000 + 6000 },
      }),
    );
  });

  test("tiered storage keeps hours on volumes, and never more than the retention", () => {
    const tiered = { ...inputs, "tiered-local-hours": 8 };
    expect(getKafkaUsage(true, 1, tiered)).toMatchObject(about({ volumeGb: 108, bucketGb: 76 * 3.6 }));
    expect(getKafkaUsage(true, 1, { ...tiered, "retention-hours": 4 })).toMatchObject(about({ volumeGb: 54 }));
  });
});

test("each part is its usage times its price, for 2,628,000 seconds", () => {
  const usage = {
    machines: 2,
    volumeGb: 100,
    volumeMbPerSecond: 300,
    bucketGb: 50,
    putsPerSecond: 1,
    getsPerSecond: 10,
    crossingMbPerSecond: 1,
  };
  const prices = {
    ...{ "machine-price": 1, "volume-price": 2, "volume-speed-price": 3, "storage-price": 4 },
    ...{ "write-price": 5, "read-price": 6, "traffic-price": 7 },
  };
  expect<object>(getDollars(usage, { ...inputs, ...prices })).toEqual(
    about({ machines: 1460, volumes: 200 + (500 - 250) * 3, bucket: 200, requests: 2628 * 65, traffic: 2628 * 7 }),
  );
});

describe("express:", () => {
  const total = (...call: Parameters<typeof getWeirUsage>): number =>
    Object.values(getDollars(getWeirUsage(...call), call[2])).reduce((sum, part) => sum + part);

  test("each broker makes 200 PUTs a second, or one for each 512 KiB, and rack-aware clients need no parcels", () => {
    const usage = getWeirUsage(EXPRESS_MIRROR, 30, inputs, "rack-aware");
    expect(usage).toMatchObject(about({ machines: 3, putsPerSecond: (2 * 30) / 16.777216, crossingMbPerSecond: 0.45 }));
    expect<unknown>(usage.zoneBuckets).toEqual(
      about({ putsPerSecond: 600, getsPerSecond: 0, writtenMbPerSecond: 30, readMbPerSecond: 0, crossingMbPerSecond: 30 }),
    );
    expect(getWeirUsage(EXPRESS_MIRROR, 5242.88, { ...inputs, "fan-out": 0 }).zoneBuckets?.putsPerSecond).toBeCloseTo(10_000);
  });

  test("parcels go through the zone buckets at the same pace, and not through the cluster's", () => {
    const usage = getWeirUsage(EXPRESS_MIRROR, 30, { ...inputs, "fan-out": 1 }, "relayed");
    expect(usage.putsPerSecond).toBeCloseTo((2 * 30) / 16.777216);
    expect<unknown>(usage.zoneBuckets).toEqual(
      about({ putsPerSecond: 1200, getsPerSecond: 2400, writtenMbPerSecond: 70, readMbPerSecond: 40, crossingMbPerSecond: 70 }),
    );
  });

  test.each([
    [0, 13.45],
    [0.01, 33.24],
  ])("with $%d for a GB to another zone, the totals meet those of peer: at %d MB/s on a broker", (fee, rate) => {
    // The rate is that of one of three brokers, so the network must not add a fourth.
    const prices = { ...DEFAULT_INPUTS, "machine-network": 1500, "express-traffic-price": fee };
    expect(getExpressBreakEven(prices)).toBeCloseTo(rate);
    const isCheaper = (factor: number) => total(EXPRESS_MIRROR, 3 * rate * factor, prices) < total(peer, 3 * rate * factor, prices);
    expect([isCheaper(0.98), isCheaper(1.02)]).toEqual([false, true]);
  });

  test("it never pays if a full object saves less than its PUT costs", () => {
    expect(renderCostModel(["--traffic-price", "0.005"])).toEndWith("at no rate.");
  });
});

test.each(["anywhere", "rack-aware"] as const)("with clients %s, auto: costs at most 5 %% more than the cheaper WAL", (clients) => {
  const findExcess = (rate: number): number => {
    const total = (getUsage: (ofType: Inputs) => Usage): number => chooseMachines(getUsage, DEFAULT_INPUTS).totalDollars;
    const fixed = [peer, EXPRESS_MIRROR].map((wal) => total((ofType) => getWeirUsage(wal, rate, ofType, clients)));
    return total((ofType) => getAutoUsage(rate, ofType, clients)) / Math.min(...fixed) - 1;
  };
  // Near the break-even it may have the dearer one.
  expect(Math.max(...RATES.map(findExcess))).toBeWithin(0.001, 0.05);
});

describe("machine types", () => {
  const express = (rate: number) => (ofType: Inputs) => getWeirUsage(EXPRESS_MIRROR, rate, ofType, "rack-aware");
  const findRow = (system: string, ...args: string[]): string | undefined =>
    renderCostModel(["--rates", "1000", ...args])
      .split("\n")
      .find((row) => row.includes(`| ${system} |`));
  const EXPRESS = "Weir, mirror with `express:`, rack-aware";

  test("the lower total wins, also if its machines cost more", () => {
    // Four ordinary machines cost less than three optimized ones, but the fourth broker makes 200 PUTs a second.
    const [ordinary, chosen] = [chooseMachines(express(100), DEFAULT_INPUTS, ["ordinary"]), chooseMachines(express(100), DEFAULT_INPUTS)];
    expect([ordinary.usage.machines, chosen.usage.machines, chosen.type]).toEqual([4, 3, "optimized"]);
    expect(chosen.dollars.machines).toBeGreaterThan(ordinary.dollars.machines);
    expect(chooseMachines(express(1), DEFAULT_INPUTS).type).toBe("ordinary");
  });

  test("Kafka chooses by the same rule", () => {
    // (1 read + 2 copies) * 1,000 MB/s / 0.6, divided by 781 and by 195 MB/s.
    expect(findRow("Kafka")).toMatch(/Kafka \| 7 \|.* optimized \|$/);
    expect(findRow("Kafka", "--optimized-price", "1")).toMatch(/Kafka \| 26 \|.* ordinary \|$/);
  });

  test("a user's machine is the only type, unless a second one is given", () => {
    expect(findRow(EXPRESS, "--machine-price", "0.23", "--machine-network", "1500")).toEndWith("| 32,930 | ordinary |");
    expect(findRow(EXPRESS, "--machine-price", "0.23", "--machine-network", "195")).toEndWith("| 52,699 | ordinary |");
    expect(findRow(EXPRESS, "--machine-network", "195", "--optimized-price", "0.23")).toEndWith("| 32,930 | optimized |");
  });

  test("docs/cost.md says what the wrong type costs", () => {
    const [ordinary, chosen] = [chooseMachines(express(1000), DEFAULT_INPUTS, ["ordinary"]), chooseMachines(express(1000), DEFAULT_INPUTS)];
    const [high, low] = [ordinary, chosen].map(({ totalDollars }) => Math.round(totalDollars).toLocaleString("en-US"));
    expect(readPage("cost.md")).toContain(
      `needs ${ordinary.usage.machines} ordinary machines, and then costs $${high} instead of $${low}.`,
    );
  });
});

describe("the program", () => {
  test("prints the tables of docs/cost.md and scripts/README.md", () => {
    expect(readPage("cost.md")).toContain(`\n\n${renderCostModel(["--rates", "1,100,1000", "--short"])}\n\n`);
    const totals = renderCostModel(["--rates", "100"]);
    for (const system of ["Kafka", "Weir, mirror with `express:`", "Weir, mirror with `express:`, relayed"]) {
      const row = totals.split("\n").find((line) => line.includes(`| ${system} |`));
      expect(readPage("cost.md")).toContain(`$${row?.split(" | ").at(-2)}`);
    }
    expect(readPage("../scripts/README.md")).toContain(`\n\n${renderCostModel(["--inputs"])}\n\n`);
  });

  test("gives the totals of docs/cost.md for two brokers on a machine", () => {
    for (const rate of [1, 100]) {
      const totals = [2, 1].map((count) => listComparisons({ ...DEFAULT_INPUTS, "brokers-per-machine": count })[0]!.weir(rate));
      const [two, one] = totals.map((dollars) => Math.round(dollars).toLocaleString("en-US"));
      expect(readPage("cost.md")).toContain(`costs $${two} instead of $${one}.`);
    }
  });

  test("gives the totals of the README, and draws its chart", () => {
    const format = (dollars: number): string => Math.round(dollars).toLocaleString("en-US");
    const comparisons = listComparisons(DEFAULT_INPUTS);
    for (const rate of [1, 10, 100, 1000]) {
      const cells = comparisons.flatMap(({ weir, kafka }) => [weir(rate), kafka(rate)]).map(format);
      expect(readPage("../README.md")).toContain(`/s | ${cells.join(" | ")} |`);
    }
    expect(readPage("images/cost.svg")).toBe(`${renderCostModel(["--chart"])}\n`);
  });

  test("takes rates and prices", () => {
    const table = renderCostModel(["--rates", "3", "--machine-price", "1", "--volume-price", "0", "--traffic-price", "1"]);
    expect(table).toContain("|  | Kafka | 3 | 2,190 | 0 | 0 | 0 | 21,024 | 23,214 |");
  });

  test.each([
    "--rates=1,,2",
    "--rates=0",
    "--fan-out=-1",
    "--machine-cores=0",
    "--brokers-per-machine=0",
    "--optimized-network=0",
    "--read-price=",
    "--read-price=cheap",
  ])("refuses %s", (arg) => {
    expect(() => renderCostModel([arg])).toThrow(`${arg.split("=")[0]} needs a number`);
  });
});

test("the constants are the figures of scripts/README.md", () => {
  const page = readPage("../scripts/README.md");
  const kinds = Object.values(WAL_KINDS);
  const row = (title: string, cells: readonly (number | string)[]): string => `| ${[title, ...cells].join(" | ")} |`;
  expect(page).toContain(`| ${row("", [...Object.keys(WAL_KINDS), "Kafka, 3 replicas"]).slice(3)}`);
  for (const [title, key] of [
    ["CPU of the brokers, s/GB", "cpuSecondsPerGb"],
    ["PUTs per GB", "putsPerGb"],
    ["GETs per GB", "getsPerGb"],
  ] as const) {
    const cells = kinds.map((kind) => kind[key]);
    expect(page).toContain(row(title, cells));
  }
  const fetched = /A read costs (\S+) CPU s\/GB, and (\S+) with Kafka/.exec(page)?.slice(1);
  expect(fetched?.map(Number)).toEqual([FETCH_CPU_SECONDS_PER_GB.weir, FETCH_CPU_SECONDS_PER_GB.kafka]);
  expect(page).toContain(row("CPU of the brokers, s/GB", [...kinds.map((kind) => kind.cpuSecondsPerGb), KAFKA_CPU_SECONDS_PER_GB]));
  const { writesPerGb, readsPerGb, sentPerUploadedByte } = QUIET_BROKER;
  const cells = /^\| 1,000 \| (\S+) \| (\S+) \| \S+ \| (\S+) \|$/m.exec(page)?.slice(1);
  expect(cells?.map((cell) => Number(cell.replace(",", "")))).toEqual([writesPerGb, readsPerGb, sentPerUploadedByte]);
});

test("Weir's CPU times are those of docs/performance.md", () => {
  const rows = readPage("performance.md").split("\n");
  const readCells = (title: string): number[] =>
    (rows.find((row) => row.startsWith(`| ${title} |`)) ?? "").split("|").slice(2, -1).map(Number);
  const [device, coldRead] = ["batches of 1 MB", "a cold read of 100 partitions"].map((title) => readCells(title).at(-1)!);
  const [alone, bucket, peer, holder] = [
    "a broker with a device alone",
    "a broker with its replica in a zone bucket",
    "a broker with its replica on a peer",
    "that peer, for the replica",
  ].map((title) => readCells(title)[0]!);
  expect(WAL_KINDS["device alone"].cpuSecondsPerGb).toBeCloseTo(device!);
  expect(WAL_KINDS["mirror with `peer:`"].cpuSecondsPerGb).toBeCloseTo(device! + peer! - alone! + holder!);
  for (const kind of ["`s3:`", "mirror with `s3:`"] as const)
    expect(WAL_KINDS[kind].cpuSecondsPerGb).toBeCloseTo(device! + bucket! - alone!);
  expect(FETCH_CPU_SECONDS_PER_GB.weir).toBe(coldRead!);
});
