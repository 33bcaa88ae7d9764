"""A slice of the seeded test of all ways back, and its seeded bugs. Tools/develop/ways-back runs more seeds."""

import shutil

import pytest
from harness.ways_back import trial
from harness.ways_back.judges import JUDGEMENTS
from harness.ways_back.operating import DONE
from harness.ways_back.saboteurs import BUGS
from harness.ways_back.ways import WAYS

pytestmark = pytest.mark.roost_only

SEEDS_PER_WAY = 2
#: A search for a success, or for a seeded bug, ends at the first seed that has it.
SEARCHED_SEEDS_MAX = 40


def reports(way, first, directory, saboteur=None):
    for seed in trial.seeds_of(way, first, SEARCHED_SEEDS_MAX):
        yield trial.run(seed, directory / str(seed), saboteur)
        shutil.rmtree(directory / str(seed))


@pytest.mark.parametrize("way", WAYS)
def test_a_way_back_succeeds_and_keeps_rights_locks_and_counters(way, seeded, tmp_path):
    outcomes = []
    for report in reports(way, seeded.randrange(10 ** 9), tmp_path):
        assert not report.findings, str(report)
        outcomes.append(report.outcomes[0][1])
        if len(outcomes) >= SEEDS_PER_WAY and DONE in outcomes:
            return
    pytest.fail(f"{way} never succeeds without a further flag: {outcomes}")


@pytest.mark.parametrize("name", BUGS)
def test_a_seeded_bug_is_found(name, tmp_path):
    bug = BUGS[name]
    assert any(bug.is_among(report.findings) for report in reports(bug.way, 1, tmp_path, bug.saboteur))


def test_each_judgement_has_a_seeded_bug():
    assert {bug.judgement for bug in BUGS.values()} == set(JUDGEMENTS)
