"""The pages of a state's file, read as LMDB lays them out, and the checksum in a row's seal."""

import struct
from collections.abc import Iterator
from typing import NamedTuple

HEADER_BYTES, NODE_BYTES, SEAL_BYTES = 16, 8, 10
LEAF = 2
PRIMES = (0x9E3779B185EBCA87, 0xC2B2AE3D27D4EB4F, 0x165667B19E3779F9, 0x85EBCA77C2B2AE63, 0x27D4EB2F165667C5)
MASK = (1 << 64) - 1


class Row(NamedTuple):
    """The offsets of a key and of what its leaf stores behind it."""

    key: range
    stored: range


class Page(NamedTuple):
    """`used` has the offsets of the header, of the list of nodes, and of the nodes. A branch has no `rows`."""

    used: list[int]
    rows: list[Row]
    #: The offsets of the keys of all rows in or below the page.
    keys: list[range]


class StatePages:
    """The newest commit of a file."""

    def __init__(self, content: bytes) -> None:
        self.content = content
        self.page_bytes = self.number(40, 4)
        meta = max((0, self.page_bytes), key=lambda start: self.number(start + 144, 8))
        self.roots = {self.bytes_of(row.key): self.number(row.stored.stop - 8, 8)
                      for page in self.pages_below(self.number(meta + 128, 8)) for row in page.rows}

    def number(self, offset: int, length: int) -> int:
        return int.from_bytes(self.content[offset:offset + length], "little")

    def bytes_of(self, place: range) -> bytes:
        return self.content[place.start:place.stop]

    def pages(self, table: str) -> list[Page]:
        """Of a sealed table that has rows, and no value in pages of its own."""
        return list(self.pages_below(self.roots[f"~{table}".encode()]))

    def pages_below(self, number: int) -> Iterator[Page]:
        start = number * self.page_bytes
        lower, upper = start + self.number(start + 12, 2), start + self.number(start + 14, 2)
        used = [*range(start, lower), *range(upper, start + self.page_bytes)]
        rows, keys = [], []
        for node in (start + self.number(place, 2) for place in range(start + HEADER_BYTES, lower, 2)):
            key = range(node + NODE_BYTES, node + NODE_BYTES + self.number(node + 6, 2))
            if self.number(start + 10, 2) == LEAF:
                rows.append(Row(key, range(key.stop, key.stop + self.number(node, 4))))
                keys.append(key)
                continue
            below = list(self.pages_below(self.number(node, 6)))
            keys += below[-1].keys
            yield from below
        yield Page(used, rows, keys)


def row_check(key: bytes, value: bytes) -> int:
    """The first four bytes of a seal, without the table's salt."""
    return xxh64(value, xxh64(key, 0)) & 0xFFFFFFFF


def xxh64(data: bytes, seed: int) -> int:
    one, two, three, four, five = PRIMES

    def rotated(value: int, bits: int) -> int:
        return ((value & MASK) << bits | (value & MASK) >> 64 - bits) & MASK

    def mixed(lane: int, word: int) -> int:
        return rotated(lane + word * two, 31) * one

    stripes, words = len(data) & ~31, len(data) & ~7
    result = seed + five
    if stripes:
        lanes = [seed + one + two, seed + two, seed, seed - one]
        for stripe in struct.iter_unpack("<4Q", data[:stripes]):
            lanes = list(map(mixed, lanes, stripe))
        result = sum(map(rotated, lanes, (1, 7, 12, 18)))
        for lane in lanes:
            result = (result ^ mixed(0, lane)) * one + four
    result += len(data)
    for (word,) in struct.iter_unpack("<Q", data[stripes:words]):
        result = rotated(result ^ mixed(0, word), 27) * one + four
    rest = data[words:]
    if len(rest) >= 4:
        result, rest = rotated(result ^ int.from_bytes(rest[:4], "little") * one, 23) * two + three, rest[4:]
    for byte in rest:
        result = rotated(result ^ byte * five, 11) * one
    for bits, factor in ((33, two), (29, three), (32, 1)):
        result = ((result & MASK) ^ (result & MASK) >> bits) * factor
    return result & MASK
