"""Changes to the files of a server's state, as a faulty disk or an operator makes them."""

import mmap

from harness.state_pages import SEAL_BYTES, StatePages, row_check


def state_file(server):
    """It has a write only after a merge, which a clean stop forces."""
    return server.data / "state/data.mdb"


def places(server, value):
    """The offsets of a value in the state's file; free pages may hold older copies."""
    content, found = state_file(server).read_bytes(), []
    place = content.find(value)
    while place >= 0:
        found.append(place)
        place = content.find(value, place + 1)
    assert found, "the value is not in the file"
    return found


def overwrite(path, place, content):
    with open(path, "r+b", buffering=0) as file:
        file.seek(place)
        file.write(content)


def replace_value(server, old, new):
    assert len(old) == len(new)
    for place in places(server, old):
        overwrite(state_file(server), place, new)


def forge_value(server, old, new):
    """Changes a key's value and its seal, as faulty memory would. Only the sum of its table shows that."""
    assert len(old) == len(new)
    file = StatePages(state_file(server).read_bytes())
    (row,) = [row for page in file.pages("keys") for row in page.rows if old in file.bytes_of(row.stored)]
    key, stored = file.bytes_of(row.key), file.bytes_of(row.stored)
    before, after = stored[SEAL_BYTES:], stored[SEAL_BYTES:].replace(old, new)
    check = file.number(row.stored.start, 4) ^ row_check(key, before) ^ row_check(key, after)
    overwrite(state_file(server), row.stored.start, check.to_bytes(4, "little") + stored[4:SEAL_BYTES] + after)


def zero_pages_of(server, value):
    for place in places(server, value):
        overwrite(state_file(server), place - place % mmap.PAGESIZE, bytes(mmap.PAGESIZE))
