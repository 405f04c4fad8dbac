"""redis-benchmark's command line and its output."""

import pytest

from benchmarks.load import Load, LoadError, LoadResult, parse_csv, summary

HEAD = (
    '"test","rps","avg_latency_ms","min_latency_ms",'
    '"p50_latency_ms","p95_latency_ms","p99_latency_ms","max_latency_ms"\n'
)
LINE = '"81632.65","0.347","0.120","0.319","0.559","0.871","2.079"\n'
RESULT = LoadResult(rps=81632.65, p50_ms=0.319, p99_ms=0.871)


def test_percentiles_are_read_from_the_line_behind_the_headings() -> None:
    assert parse_csv(HEAD + '"SET",' + LINE) == RESULT


def test_a_title_with_quotes_and_commas_does_not_shift_the_numbers() -> None:
    assert parse_csv(HEAD + '"SET a,"b" 1,2",' + LINE) == RESULT


@pytest.mark.parametrize("text", ["", HEAD, '"SET","81632.65"\n', "Error: Connection reset by peer\n"])
def test_output_without_a_result_is_an_error(text: str) -> None:
    with pytest.raises(LoadError, match="printed no result"):
        parse_csv(text)


def test_the_command_line_names_port_count_pipeline_keys_and_the_command() -> None:
    load = Load(port=7001, words=("GET", "k"), in_flight=16, random_keys=9)
    assert " ".join(load.argv(1600)) == "redis-benchmark -p 7001 -n 1600 -c 50 -P 16 -r 9 --csv GET k"
    assert load.batch == 800


def test_own_loader_percentiles_are_in_ms_in_any_order() -> None:
    latencies = [0.001 * number for number in (*range(99, -1, -1), 100)]
    result = summary(latencies, 5000, 2.0)
    assert result.rps == 2500
    assert (result.p50_ms, result.p99_ms) == pytest.approx((50.0, 99.0))


def test_summary_of_one_latency_gives_it_as_p50_and_p99() -> None:
    assert summary([0.002], 1, 1.0) == LoadResult(rps=1.0, p50_ms=2.0, p99_ms=2.0)
