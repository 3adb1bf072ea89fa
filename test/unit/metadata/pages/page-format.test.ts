/** A page is read back as it was written, or is refused with an error that readers expect. */
import { expect, test } from "bun:test";
import { DamagedBytes } from "../../../../src/metadata/byte-codec.ts";
import { decodePage, encodePage } from "../../../../src/metadata/pages/page-format.ts";
import { describePage, hashMembers, type PageMember, toReplacedMember } from "../../../../src/metadata/pages/page-members.ts";
import { UnknownRecord } from "../../../../src/metadata/records.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";

const OBJECT = { number: 7, key: "data/1-wal-000000000001-0123456789abcdef", sizeBytes: 2 ** 33, nodeId: 1, walId: "wal" };
const RANGE = { baseOffset: 2 ** 40, endOffset: 2 ** 40 + 9, maxTimestampMs: -1, sizeBytes: 90, object: OBJECT };
const MEMBERS: readonly PageMember[] = [
  RANGE,
  { ...RANGE, object: { ...OBJECT, page: describePage([RANGE]) } },
  toReplacedMember({ object: OBJECT, replacedAtMs: 1_700_000_000_000 }),
];
const PAGE = encodePage(MEMBERS, tableCrc32c);

/** Undefined: it is refused. */
function tryDecode(bytes: Uint8Array, crc32c = tableCrc32c): readonly PageMember[] | undefined {
  try {
    return decodePage(bytes, crc32c);
  } catch (error) {
    if (error instanceof DamagedBytes || error instanceof UnknownRecord) return undefined;
    throw error;
  }
}

test("a page has its members, and their stored form does not change", () => {
  expect(tryDecode(PAGE)).toEqual(MEMBERS);
  expect(hashMembers(tryDecode(PAGE)!)).toBe("5dc36c036801d210");
});

test("every changed bit, every cut and a longer object are refused", () => {
  const flipped = Array.from({ length: 8 * PAGE.length }, (_, bit) => PAGE.with(bit >> 3, PAGE[bit >> 3]! ^ (1 << (bit & 7))));
  const cut = Array.from(PAGE, (_, length) => PAGE.slice(0, length));
  expect([...flipped, ...cut, Uint8Array.of(...PAGE, 0)].filter((bytes) => tryDecode(bytes) !== undefined)).toEqual([]);
});

test("random changes under a matching checksum are refused, or give a list that can be hashed and written again", () => {
  const random = new SeededRandom(1);
  const page = encodePage(MEMBERS, () => 0);
  let readCount = 0;
  for (let round = 0; round < 4_000; round++) {
    const bytes = [...page];
    for (let edits = 1 + random.nextInt(3); edits > 0; edits--) {
      const added = new Array<number>(random.pick([0, 1, 1, 1, 9])).fill(random.pick([0, 0x7f, 0x80, 0xff, random.nextInt(256)]));
      bytes.splice(16 + random.nextInt(bytes.length - 16), random.pick([0, added.length, added.length, 1]), ...added);
    }
    const members = tryDecode(Uint8Array.from(bytes), () => 0);
    if (members === undefined) continue;
    readCount++;
    expect(
      hashMembers(
        decodePage(
          encodePage(members, () => 0),
          () => 0,
        ),
      ),
    ).toBe(hashMembers(members));
  }
  expect(readCount).toBeWithin(200, 3_800);
});
