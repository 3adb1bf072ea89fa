import { describe, expect, test } from "bun:test";
import { renderCostModel } from "../../../scripts/cost-model.ts";
import { RATES } from "../../../scripts/lib/cost-chart.ts";
import {
  BATCH_MICROSECONDS,
  chooseKafka,
  chooseMachines,
  DEFAULT_INPUTS,
  EXPRESS_MIRROR,
  FETCH_CPU_SECONDS_PER_GB,
  getAutoUsage,
  getCrossingPerByte,
  getDollars,
  getExpressBreakEven,
  getKafkaUsage,
  getWeirUsage,
  type Inputs,
  KAFKA_CPU_SECONDS_PER_GB,
  LOOP_SECONDS_PER_GB,
  QUIET_BROKER,
  type Usage,
  WAL_KINDS,
  ZSTD_SECONDS_PER_GB,
} from "../../../scripts/lib/monthly-cost.ts";
import { OVERHEAD_BYTES } from "../../../scripts/lib/zone-traffic.ts";
import { readPage } from "../../support/manual.ts";

const about = (stats: Record<string, number>): object =>
  Object.fromEntries(Object.entries(stats).map(([name, value]) => [name, expect.closeTo(value, 3)]));

const [device, s3, peer] = [WAL_KINDS["device alone"], WAL_KINDS["`s3:`"], WAL_KINDS["mirror with `peer:`"]];
/** Only bytes count: batches are endless, records do not shrink, and a machine has one broker. */
const plain = { ...DEFAULT_INPUTS, "batch-kb": Number.POSITIVE_INFINITY, "stream-ratio": 1, "stored-ratio": 1, "brokers-per-machine": 1 };
const inputs = { ...plain, "retention-hours": 76, "fan-out": 2, "machine-cores": 4, "machine-network": 1500 };
const TIERED = { isTiered: true };

/** The row of a system in the program's table, for one rate. */
const findRow = (system: string, args: string): string =>
  renderCostModel(args.split(" "))
    .split("\n")
    .find((row) => row.includes(`| ${system} |`)) ?? "";

describe("usage", () => {
  test("a quiet cluster has three brokers, and each makes the requests that time drives", () => {
    expect<object>(getWeirUsage(s3, 1, inputs)).toEqual(
      about({
        ...{ machines: 3, volumeGb: 0, volumeMbPerSecond: 0, bucketGb: 100 * 3.6 },
        ...{ putsPerSecond: 3 * 20.232, getsPerSecond: 3 * 6.373, crossingMbPerSecond: 2 },
      }),
    );
  });

  test("3,000 MB/s with two readers are 6,000 MB/s of work, or 40 brokers", () => {
    expect(getWeirUsage(device, 3000, { ...inputs, "machine-cores": 16 })).toMatchObject(about({ machines: 40, putsPerSecond: 3 * 29 }));
  });

  test("peer: writes and sends each byte once more, and takes time of the event loops", () => {
    // 3 GB/s * (1.7 + 2 * 1.4 + 8) s/GB / 0.6 are 62.5 loops.
    expect<object>(getWeirUsage(peer, 3000, { ...inputs, "machine-cores": 16 })).toEqual(
      about({
        ...{ machines: 63, volumeGb: 63 * 17.179869, volumeMbPerSecond: 6000, bucketGb: 100 * 10_800 },
        ...{ putsPerSecond: 63 * 2, getsPerSecond: 63 * 6.373, crossingMbPerSecond: 2000 + 4000 + 3000 },
      }),
    );
  });

  test("two brokers on a machine double its requests and its WAL files, and halve the machines that the event loops need", () => {
    const two = { ...inputs, "machine-cores": 16, "brokers-per-machine": 2 };
    expect(getWeirUsage(s3, 1, two)).toMatchObject(about({ machines: 3, putsPerSecond: 6 * 20.232, getsPerSecond: 6 * 6.373 }));
    expect(getWeirUsage(EXPRESS_MIRROR, 30, two).zoneBuckets?.putsPerSecond).toBe(1200);
    expect(getWeirUsage(peer, 3000, two)).toMatchObject(about({ machines: 32, volumeGb: 64 * 17.179869, volumeMbPerSecond: 6000 }));
  });

  test("few cores or a slow network need more machines", () => {
    // (7.2 + 2 * 4) cores / 0.6, and (2 reads + 2 uploads + 1 WAL) * 1,000 MB/s / 60 MB/s.
    expect(getWeirUsage(s3, 1000, { ...inputs, "machine-cores": 1 }).machines).toBe(26);
    // (8.7 + 2 * 0.28) cores / 0.6.
    expect(getKafkaUsage({}, 1000, { ...inputs, "machine-cores": 1 }).machines).toBe(16);
    expect(getWeirUsage(s3, 1000, { ...inputs, "machine-network": 100 }).machines).toBe(84);
    expect(getKafkaUsage({}, 1000, { ...inputs, "machine-network": 100 }).machines).toBe(67);
  });

  test("Kafka keeps three copies, and its readers cross no zone", () => {
    // The network is the limit: (2 reads + 2 copies) * 3,000 MB/s / 900 MB/s.
    expect<object>(getKafkaUsage({}, 3000, inputs)).toEqual(
      about({
        ...{ machines: 14, volumeGb: (3 * 76 * 10_800) / 0.8, volumeMbPerSecond: 9000, bucketGb: 0 },
        ...{ putsPerSecond: 0, getsPerSecond: 0, crossingMbPerSecond: 2000 + 6000 },
      }),
    );
  });

  test("tiered storage keeps hours on volumes, and never more than the retention", () => {
    const tiered = { ...inputs, "tiered-local-hours": 8 };
    expect(getKafkaUsage(TIERED, 1, tiered)).toMatchObject(about({ volumeGb: 108, bucketGb: 76 * 3.6 }));
    expect(getKafkaUsage(TIERED, 1, { ...tiered, "retention-hours": 4 })).toMatchObject(about({ volumeGb: 54 }));
  });
});

describe("small batches of JSON", () => {
  /** Round ratios, so that the figures below can be followed by hand. */
  const round = { ...DEFAULT_INPUTS, "batch-ratio": 1.25, "stream-ratio": 5, "stored-ratio": 3 };
  const three = { ...round, "fan-out": 3, "machine-network": 1500 };

  test("100 MB/s with three groups and relays need 26 brokers, and send less than their own size between zones", () => {
    // Batches take 100,000 * (18 + 3 * 14) µs * 5/3 = 10 loops. Bytes take 0.1 * (1.7 + 3 * 1.4 + 8 + 11/3 * 8 + 8/3 * 1.4) = 4.70.
    const [stray, lanes, replicas] = [2, (8 / 3) * (20 + 4), 20 + 26 * 800 * 110e-6];
    expect(getAutoUsage(100, three, "relayed")).toMatchObject(
      about({ machines: 13, volumeMbPerSecond: 200, bucketGb: (192 * 360) / 3, crossingMbPerSecond: stray + lanes + replicas }),
    );
  });

  test("Kafka pays for each batch too, and compresses each alone", () => {
    const small = { ...three, "machine-cores": 1 };
    // 100,000 * (24 + 5 * 14) µs and 0.1 * (8.7 + 3 * 0.28) s are 10.35 cores, of 0.6 on a machine.
    expect(getKafkaUsage(TIERED, 100, small)).toMatchObject(about({ machines: 18, bucketGb: 168 * 360, crossingMbPerSecond: 71 + 200 }));
    // 9.4 cores for batches, 0.76 for 80 MB/s, and 0.8 for compression.
    expect(getKafkaUsage({ ...TIERED, compressesTopic: true }, 100, small)).toMatchObject(
      about({ machines: 19, volumeMbPerSecond: 240, bucketGb: 168 * 288, crossingMbPerSecond: 71 + 160 }),
    );
  });

  test("what producers have compressed shrinks no further in either system", () => {
    const compressed = { ...plain, "stream-ratio": 4, "stored-ratio": 3, "batch-ratio": 2, "producers-compress": 1 };
    expect(getWeirUsage(peer, 6, compressed)).toMatchObject(about({ bucketGb: 192 * 10.8, crossingMbPerSecond: 2 + 2 + 3 }));
    expect(getKafkaUsage({ ...TIERED, compressesTopic: true }, 6, compressed)).toMatchObject(
      about({ bucketGb: 168 * 10.8, crossingMbPerSecond: 2 + 6 }),
    );
  });

  test.each([
    ["anywhere", 1, { producers: 0.71, brokers: 0.31, consumers: 0.76, total: 1.78 }],
    ["anywhere", 3, { producers: 0.71, brokers: 0.31, consumers: 2.28, total: 3.3 }],
    ["relayed", 1, { producers: 0.005, brokers: 0.31 + (4 / 3) * 0.24, consumers: 0.005, total: 0.64 }],
    ["relayed", 3, { producers: 0.005, brokers: 0.31 + (8 / 3) * 0.24, consumers: 0.015, total: 0.97 }],
    ["relayed", 9, { producers: 0.005, brokers: 0.31 + (8 / 3) * 0.24, consumers: 0.045, total: 1 }],
  ] as const)("the bytes that cross with clients %s and %d groups", (clients, groups, crossing) => {
    expect<object>(getCrossingPerByte(clients, groups, round)).toEqual(about(crossing));
  });

  test.each([
    [1.49, 1.11],
    [2, 0.61],
  ])("a replica with a stream ratio of %d sends %d bytes for each byte", (ratio, sent) => {
    expect(getCrossingPerByte("anywhere", 1, { ...DEFAULT_INPUTS, "stream-ratio": ratio }).brokers).toBeCloseTo(sent);
  });

  test("with tenants, the replica is sent raw, and lanes stay compressed", () => {
    expect(getCrossingPerByte("relayed", 1, { ...round, tenants: 1 }).brokers).toBeCloseTo(1.11 + (4 / 3) * 0.24);
  });

  test("auto: prices the compressed bytes, and so stays on peers", () => {
    const [raw, compressed] = [1, 4].map((ratio) => getAutoUsage(60, { ...inputs, "fan-out": 0, "stream-ratio": ratio }));
    expect([raw?.zoneBuckets?.putsPerSecond, compressed?.zoneBuckets?.putsPerSecond]).toEqual([600, 0]);
    // 200 PUTs cost $0.000226, and a GB saves $0.01 - $0.0032.
    expect(getExpressBreakEven({ ...plain, "stream-ratio": 2 })).toBeCloseTo(33.24);
  });
});

describe("the way of relayed records", () => {
  // In the cluster's bucket, 30 PUTs and 120 GETs a second cost $520 a month. The lanes cost $70 for each MB/s.
  test.each([
    ["the lane if parcels cost more", 6, 0, 8.06],
    ["the lane, as the dearer way, if parcels save less than a fifth", 9, 0, 12.09],
    ["parcels if they save a fifth", 10, 120, 0.1],
  ])("is %s", (_, rate, gets, crossingMbPerSecond) => {
    expect(getWeirUsage(device, rate, plain, "relayed")).toMatchObject(about({ getsPerSecond: 3 * 6.373 + gets, crossingMbPerSecond }));
  });

  test("is the lane up to a higher rate if that is compressed", () => {
    expect(getWeirUsage(device, 12, { ...plain, "stream-ratio": 4 }, "relayed").crossingMbPerSecond).toBeCloseTo(4.12);
  });

  test("with auto:, parcels use the zone buckets while the replica is on a peer", () => {
    const usage = getAutoUsage(30, plain, "relayed");
    expect(usage.crossingMbPerSecond).toBeCloseTo(30.3);
    expect(usage.zoneBuckets).toMatchObject(about({ putsPerSecond: 120, getsPerSecond: 480, writtenMbPerSecond: 40, readMbPerSecond: 40 }));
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

  test("parcels go through the zone buckets, 40 a second on each broker, and not through the cluster's", () => {
    const usage = getWeirUsage(EXPRESS_MIRROR, 30, { ...inputs, "fan-out": 1 }, "relayed");
    expect(usage.putsPerSecond).toBeCloseTo((2 * 30) / 16.777216);
    expect<unknown>(usage.zoneBuckets).toEqual(
      about({ putsPerSecond: 600 + 120, getsPerSecond: 480, writtenMbPerSecond: 70, readMbPerSecond: 40, crossingMbPerSecond: 70 }),
    );
  });

  test.each([
    [0, 13.45],
    [0.01, 33.24],
  ])("with $%d for a GB to another zone, the totals meet those of peer: at %d MB/s on a broker", (fee, rate) => {
    // The rate is that of one of three brokers, so the network must not add a fourth.
    const prices = { ...plain, "machine-network": 1500, "express-traffic-price": fee };
    expect(getExpressBreakEven(prices)).toBeCloseTo(rate);
    const isCheaper = (factor: number) => total(EXPRESS_MIRROR, 3 * rate * factor, prices) < total(peer, 3 * rate * factor, prices);
    expect([isCheaper(0.98), isCheaper(1.02)]).toEqual([false, true]);
  });

  test("it never pays if a full object saves less than its PUT costs", () => {
    expect(renderCostModel(["--traffic-price", "0.005", "--stream-ratio", "1"])).toEndWith(
      "`peer:` costs less than `express:` at every load.",
    );
  });
});

test.each(["anywhere", "rack-aware"] as const)("with clients %s, auto: costs at most 5 %% more than the cheaper WAL", (clients) => {
  const findExcess = (rate: number): number => {
    const total = (getUsage: (ofType: Inputs) => Usage): number => chooseMachines(getUsage, plain).totalDollars;
    const fixed = [peer, EXPRESS_MIRROR].map((wal) => total((ofType) => getWeirUsage(wal, rate, ofType, clients)));
    return total((ofType) => getAutoUsage(rate, ofType, clients)) / Math.min(...fixed) - 1;
  };
  // Near the break-even it may have the dearer one.
  expect(Math.max(...RATES.map(findExcess))).toBeWithin(0.001, 0.05);
});

describe("machine types", () => {
  const express = (rate: number) => (ofType: Inputs) => getWeirUsage(EXPRESS_MIRROR, rate, ofType, "rack-aware");
  const LARGE = "--rates 1000 --batch-kb 1000 --stored-ratio 1";
  const EXPRESS = "Weir, mirror with `express:`, rack-aware";

  test("the lower total wins, also if its machines cost more", () => {
    // Four ordinary machines cost less than three optimized ones, but the fourth broker makes 200 PUTs a second.
    const [ordinary, chosen] = [chooseMachines(express(100), plain, ["ordinary"]), chooseMachines(express(100), plain)];
    expect([ordinary.usage.machines, chosen.usage.machines, chosen.type]).toEqual([4, 3, "optimized"]);
    expect(chosen.dollars.machines).toBeGreaterThan(ordinary.dollars.machines);
    expect(chooseMachines(express(1), plain).type).toBe("ordinary");
  });

  test("Kafka chooses by the same rule", () => {
    // (1 read + 2 copies) * 1,000 MB/s / 0.6, divided by 781 and by 195 MB/s.
    expect(findRow("Kafka", LARGE)).toMatch(/Kafka \| 7 \|.* optimized \|$/);
    expect(findRow("Kafka", `${LARGE} --optimized-price 1`)).toMatch(/Kafka \| 26 \|.* ordinary \|$/);
  });

  test("a user's machine is the only type, unless a second one is given", () => {
    // (1 read + 2 uploads + 1 WAL) * 1,000 MB/s / 0.6 / 195 MB/s are 35 machines.
    expect(findRow(EXPRESS, `${LARGE} --machine-network 195`)).toMatch(/rack-aware \| 35 \|.* ordinary \|$/);
    expect(findRow(EXPRESS, `${LARGE} --machine-network 195 --optimized-price 0.23`)).toMatch(/rack-aware \| 9 \|.* optimized \|$/);
  });
});

describe("the program", () => {
  test("prints the tables of the README, docs/cost.md and scripts/README.md, and draws the chart", () => {
    const summary = renderCostModel(["--rates", "1,10,100,1000", "--summary"]);
    expect(readPage("cost.md")).toContain(`\n\n${summary}\n\n`);
    const plainRows = summary.replaceAll(/\*\*| \([\d,]+\)/g, "").split("\n");
    expect(readPage("../README.md")).toContain(`\n\n${[0, 1, 2, 6].map((row) => plainRows[row]).join("\n")}\n\n`);
    expect(readPage("cost.md")).toContain(`\n\n${renderCostModel(["--rates", "10,100", "--short"])}\n\n`);
    expect(readPage("../scripts/README.md")).toContain(`\n\n${renderCostModel(["--inputs"])}\n\n`);
    expect(readPage("images/cost.svg")).toBe(`${renderCostModel(["--chart"])}\n`);
  });

  test("gives the figures in the text of docs/cost.md and scripts/README.md", () => {
    const page = readPage("cost.md") + readPage("../scripts/README.md");
    const total = (system: string, args: string): string => `$${findRow(system, `--rates ${args}`).split(" | ").at(-2)}`;
    const three = ["Weir, mirror with `auto:`", "Kafka, tiered storage, `compression.type`"].map((system) =>
      total(system, "100 --fan-out 3"),
    );
    expect(page).toContain(`${three[0]} with Weir and ${three[1]} with Kafka`);
    expect(page).toContain(`tiered storage costs ${total("Kafka", "100")} at`);
    for (const [args, change] of [
      ["100", "--batch-kb 16"],
      ["1", "--brokers-per-machine 1"],
      ["400 --producers-compress 1 --batch-kb 16 --batch-ratio 4", "--express-wal-ms 15 --express-parcel-ms 50"],
    ] as const) {
      const [changed, usual] = [`${args} ${change}`, args].map((each) => total("Weir, mirror with `auto:`, relayed", each));
      expect(page).toContain(`${changed} instead of ${usual}.`);
    }
    const [usual, withTenants] = ["100", "100 --tenants 1"].map((args) => total("Weir, the recommended set-up", args));
    expect(page).toContain(`from ${usual} to ${withTenants} a month`);
    const [free, billed] = [0, 0.01].map((fee) => getExpressBreakEven({ ...plain, "express-traffic-price": fee }).toFixed(1));
    expect(page).toMatch(new RegExp(`from ${free} MB/s on a broker.* is ${billed} MB/s`));
  });

  test("gives the share of Kafka's bill that the README names", () => {
    const { dollars, totalDollars } = chooseKafka(100, DEFAULT_INPUTS);
    expect(readPage("../README.md")).toContain(`${Math.round((100 * dollars.traffic) / totalDollars)} % of Kafka's bill at 100 MB/s`);
  });

  test("says so if Kafka is cheaper at every load", () => {
    expect(renderCostModel(["--fan-out", "3"])).toContain(
      "Without relays, Kafka with tiered storage costs less than `auto:` at every load.",
    );
  });

  test("takes rates and prices", () => {
    const table = renderCostModel(["--rates", "3", "--machine-price", "1", "--volume-price", "0", "--traffic-price", "1"]);
    // 3 MB/s * (0.71 + 2 copies) * 2,628.
    expect(table).toContain("|  | Kafka | 3 | 2,190 | 0 | 0 | 0 | 21,366 | 23,556 |");
  });

  test.each([
    "--rates=1,,2",
    "--rates=0",
    "--fan-out=-1",
    "--batch-kb=0",
    "--stream-ratio=0",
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
  expect(page).toContain(`| ${Object.values(OVERHEAD_BYTES).join(" | ")} |`);
  expect(page).toContain(`| ${BATCH_MICROSECONDS.produced} µs, of which the event loop has ${BATCH_MICROSECONDS.producedOnLoop} |`);
  expect(page).toContain(`| a batch that a group reads | ${BATCH_MICROSECONDS.fetched} µs |`);
  const { writesPerGb, readsPerGb, sentPerUploadedByte } = QUIET_BROKER;
  const cells = /^\| 1,000 \| (\S+) \| (\S+) \| \S+ \| (\S+) \|$/m.exec(page)?.slice(1);
  expect(cells?.map((cell) => Number(cell.replace(",", "")))).toEqual([writesPerGb, readsPerGb, sentPerUploadedByte]);
});

test("Weir's CPU times are those of docs/performance.md", () => {
  const rows = readPage("performance.md").split("\n");
  const readCells = (title: string): number[] =>
    (rows.find((row) => row.startsWith(`| ${title} |`)) ?? "").split("|").slice(2, -1).map(Number);
  const [produced, coldRead] = ["batches of 1 MB", "a cold read of 100 partitions"].map((title) => readCells(title).at(-1)!);
  const [alone, bucket, peer, holder] = [
    "a broker with a device alone",
    "a broker with its replica in a zone bucket",
    "a broker with its replica on a peer",
    "that peer, for the replica",
  ].map((title) => readCells(title)[0]!);
  expect(WAL_KINDS["device alone"].cpuSecondsPerGb).toBeCloseTo(produced!);
  // The measured stream is compressed. The model adds that time only for records that shrink.
  expect(WAL_KINDS["mirror with `peer:`"].cpuSecondsPerGb).toBeCloseTo(produced! + peer! - alone! + holder! - ZSTD_SECONDS_PER_GB);
  for (const kind of ["`s3:`", "mirror with `s3:`"] as const)
    expect(WAL_KINDS[kind].cpuSecondsPerGb).toBeCloseTo(produced! + bucket! - alone!);
  expect(FETCH_CPU_SECONDS_PER_GB.weir).toBe(coldRead!);
  const onLoop = ["batches of 1 MB", "a cold read of 100 partitions"].map((title) => readCells(title).at(-2));
  expect(onLoop).toEqual([LOOP_SECONDS_PER_GB.produced, LOOP_SECONDS_PER_GB.fetched]);
  // A GB has ten million records of 100 bytes.
  const perRequest = readCells("100 connections, one record of 100 bytes in a request")
    .slice(-2)
    .map((seconds) => Math.round(seconds / 10));
  expect(perRequest).toEqual([BATCH_MICROSECONDS.producedOnLoop, BATCH_MICROSECONDS.produced]);
  expect(readCells("Fetch with a few records")[0]).toBe(5 * BATCH_MICROSECONDS.fetched);
});
