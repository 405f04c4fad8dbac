"""The methods for places on the earth, which a sorted set keeps as an index."""

from typing import Any

from trio_dynomite.client.arguments import among, area, distance_unit, needs, one_of, triples
from trio_dynomite.client.commands import COMMANDS
from trio_dynomite.client.converters import found_places, number, positions, texts
from trio_dynomite.client.spec import Key, Sender, Value, Words, command_method


def _choice(sort: str | None, count: int | None, is_any: bool) -> Words:
    """The options that order and limit the places of a search."""
    needs(any=is_any, count=count)
    words: Words = [] if sort is None else [among(sort, "ASC", "DESC")]
    if count is not None:
        words += b"COUNT", count
    if is_any:
        words.append(b"ANY")
    return words


def _with(coord: bool, dist: bool, hashed: bool) -> Words:
    """The options that add facts to each place of a search."""
    options = (b"WITHCOORD", coord), (b"WITHDIST", dist), (b"WITHHASH", hashed)
    return [word for word, is_given in options if is_given]


def _stores(store: Key | None, store_dist: Key | None) -> Words:
    """The options that store the places of GEORADIUS."""
    if store and store_dist:
        one_of(store=store, store_dist=store_dist)
    if store is not None:
        return [b"STORE", store]
    return [] if store_dist is None else [b"STOREDIST", store_dist]


class GeoMethods[S: (str, bytes)](Sender[S]):
    """Commands on places on the earth."""

    @command_method
    def geoadd(
        self, name: Key, values: list[Any], nx: bool = False, xx: bool = False, ch: bool = False
    ) -> int:
        """Put places into an index. Returns how many of them are new.

        Args:
            values: A flat list with a longitude, a latitude and a name for each place.
            nx, xx: Only add new places, or only move existing ones.
            ch: Count moved places, too.

        Example:
            >>> db.geoadd("cities", [13.40, 52.52, "Berlin", 2.35, 48.86, "Paris"])
            2
            >>> db.geosearch("cities", longitude=13, latitude=52, radius=100, unit="km")
            [b'Berlin']
        """
        if nx and xx:
            one_of(nx=nx, xx=xx)
        triples(values)
        words: Words = [b"GEOADD", name]
        if nx:
            words.append(b"NX")
        if xx:
            words.append(b"XX")
        if ch:
            words.append(b"CH")
        words += values
        return self._run(COMMANDS["geoadd"], words, name, None)

    @command_method
    def geodist(self, name: Key, place1: Value, place2: Value, unit: str | None = None) -> float | None:
        """How far apart two places are, in "m" (the default), "km", "mi" or "ft". None if one is missing."""
        words: Words = [b"GEODIST", name, place1, place2]
        if unit is not None:
            words.append(distance_unit(unit))
        return self._run(COMMANDS["geodist"], words, name, number)

    @command_method
    def geohash(self, name: Key, *values: Value) -> list[str | None]:
        """The geohash of each place as text, with None for a missing one."""
        return self._run(COMMANDS["geohash"], (b"GEOHASH", name, *values), name, texts)

    @command_method
    def geopos(self, name: Key, *values: Value) -> list[tuple[float, float] | None]:
        """The longitude and latitude of each place, with None for a missing one."""
        return self._run(COMMANDS["geopos"], (b"GEOPOS", name, *values), name, positions)

    @command_method
    def geosearch(
        self,
        name: Key,
        member: Value | None = None,
        longitude: float | None = None,
        latitude: float | None = None,
        unit: str = "m",
        radius: float | None = None,
        width: float | None = None,
        height: float | None = None,
        sort: str | None = None,
        count: int | None = None,
        any: bool = False,
        withcoord: bool = False,
        withdist: bool = False,
        withhash: bool = False,
    ) -> list[Any]:
        """The names of the places in an area.

        Args:
            member, longitude, latitude: The centre: either a place of the index, or a position.
            radius, width, height: The shape: either a circle, or a rectangle.
            unit: "m", "km", "mi" or "ft".
            sort: "ASC" for the nearest first, "DESC" for the farthest.
            count, any: At most this many places: the nearest, or with `any` the first that are found.
            withdist, withhash, withcoord: Make each result a list of the name and, in this order, the
                distance, the geohash as an integer, and the position.

        Raises:
            DataError: The centre or the shape is missing, or is given in both ways.
        """
        words: Words = [b"GEOSEARCH", name, *area(member, longitude, latitude, unit, radius, width, height)]
        words += *_choice(sort, count, any), *_with(withcoord, withdist, withhash)
        convert = found_places if withcoord or withdist or withhash else None
        return self._run(COMMANDS["geosearch"], words, name, convert)

    @command_method
    def geosearchstore(
        self,
        dest: Key,
        name: Key,
        member: Value | None = None,
        longitude: float | None = None,
        latitude: float | None = None,
        unit: str = "m",
        radius: float | None = None,
        width: float | None = None,
        height: float | None = None,
        sort: str | None = None,
        count: int | None = None,
        any: bool = False,
        storedist: bool = False,
    ) -> int:
        """Write what `geosearch` finds in `name` to the index `dest`. Returns its size.

        With `storedist`, the scores in `dest` are distances from the centre instead of positions."""
        words: Words = [
            b"GEOSEARCHSTORE",
            dest,
            name,
            *area(member, longitude, latitude, unit, radius, width, height),
        ]
        words += _choice(sort, count, any)
        if storedist:
            words.append(b"STOREDIST")
        return self._run(COMMANDS["geosearchstore"], words, dest, None)

    @command_method
    def georadius(
        self,
        name: Key,
        longitude: float,
        latitude: float,
        radius: float,
        unit: str | None = None,
        withdist: bool = False,
        withcoord: bool = False,
        withhash: bool = False,
        count: int | None = None,
        sort: str | None = None,
        store: Key | None = None,
        store_dist: Key | None = None,
        any: bool = False,
    ) -> Any:
        """An older form of `geosearch`, for a circle around a position.

        `store` writes the places to that key as an index, and `store_dist` with their distances as scores.
        The result is then their number."""
        words: Words = [b"GEORADIUS", name, longitude, latitude, radius, distance_unit(unit, "m")]
        words += (
            *_with(withcoord, withdist, withhash),
            *_choice(sort, count, any),
            *_stores(store, store_dist),
        )
        convert = found_places if withcoord or withdist or withhash else None
        return self._run(COMMANDS["georadius"], words, name, convert)

    @command_method
    def georadiusbymember(
        self,
        name: Key,
        member: Value,
        radius: float,
        unit: str | None = None,
        withdist: bool = False,
        withcoord: bool = False,
        withhash: bool = False,
        count: int | None = None,
        sort: str | None = None,
        store: Key | None = None,
        store_dist: Key | None = None,
        any: bool = False,
    ) -> Any:
        """As `georadius`, around a place of the index."""
        words: Words = [b"GEORADIUSBYMEMBER", name, member, radius, distance_unit(unit, "m")]
        words += (
            *_with(withcoord, withdist, withhash),
            *_choice(sort, count, any),
            *_stores(store, store_dist),
        )
        convert = found_places if withcoord or withdist or withhash else None
        return self._run(COMMANDS["georadiusbymember"], words, name, convert)
