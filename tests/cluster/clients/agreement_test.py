#!/usr/bin/python3
"""One table of calls gets the same answers from the C, Python, Node and Go clients. Each exception
is listed in docs/reference/clients.md. tests/clients/README.md explains the commands."""

# Takes about 3 s.

import concurrent.futures
import sys
import unittest

import cluster
from drivers import DRIVERS, Driver

sys.path.append(f"{cluster.ROOT}/clients/python")
try:
    import grpc

    import flotilla
    from flotilla.tuples import pack
    from flotilla.v1 import kv_pb2 as kv
except ModuleNotFoundError as missing:
    cluster.skip(str(missing))

# A call, its answer, and the clients that answer otherwise. Each client has keys of its own, which
# begin with @. They start as @a=1, @b=2 and @c=3, at the version {first}. {last} is the version of
# the latest `put` or `current_version`. {bytes} is the size of the three rows.
Table = list[tuple[str, str] | tuple[str, str, dict[str, str]]]

ALL = "ok @a=1 @b=2 @c=3"
SCANS: Table = [
    ("rows @", ALL),
    ("rows @a..@c", "ok @a=1 @b=2"),
    ("rows @none", "ok"),
    ("rows @b..@b", "not-done"),
    ("rows @c..@a", "not-done"),
    ("rows @ reverse", "ok @c=3 @b=2 @a=1"),
    ("rows @ limit=2", "ok @a=1 @b=2"),
    ("rows @ limit=1 reverse", "ok @c=3"),
    ("rows @ limit=0", "ok", {"go": ALL, "c": ALL}),
    ("rows @ keys_only", "ok @a= @b= @c="),
    ("rows @ after=@a limit=1", "ok @b=2"),
    ("rows @ after=@aa", "ok @b=2 @c=3"),
    ("rows @ after=@c", "ok"),
    ("rows @ after=@c reverse keys_only limit=1", "ok @b="),
    ("rows @a..@c after=@a reverse", "ok"),
    ("rows @ after=!", ALL, {"node": "not-done"}),
    ("rows @ after=~", "ok", {"node": "not-done"}),
    ("rows @ after=~ reverse", "ok @c=3 @b=2 @a=1", {"node": "not-done"})]
OWN_WRITES: Table = [
    ("rows @ in_txn put=@bb delete=@a", "ok @b=2 @bb=own @c=3"),
    ("rows @ in_txn put=@d delete=@b keys_only", "ok @bb= @c= @d="),
    ("rows @ in_txn delete=@d reverse limit=1", "ok @c=3"),
    ("rows @ in_txn put=@a lock keys_only limit=2", "ok @a= @bb="),
    ("rows @", "ok @a=own @bb=own @c=3")]
VERSIONS: Table = [
    ("put @b 4", "ok {last}"),
    ("rows @ at={first}", ALL),
    ("rows @ at={first} version", "ok {first}"),
    ("rows @none at={first} version", "ok {first}"),
    ("rows @ at={first} version=first", "not-done", {"go": "ok {first}", "c": "ok {first}"}),
    ("rows @ at={first} after=~ version", "not-done", {"go": "ok {first}", "c": "ok 0"})]
QUESTIONS: Table = [
    ("count_keys @", "ok 3"),
    ("count_keys @a..@c", "ok 2"),
    ("count_keys @none", "ok 0"),
    ("count_keys @b..@b", "not-done"),
    ("count_keys @ 9000000000000000000", "not-done"),
    ("estimate @", "ok 3 {bytes}"),
    ("estimate @none", "ok 0 0"),
    ("estimate @c..@a", "not-done"),
    ("split_keys @ 512", "ok @b @c"),
    ("split_keys @b..@d 2", "ok @c"),
    ("split_keys @ 1", "ok"),
    ("split_keys @none 2", "ok"),
    ("split_keys @c..@a 2", "not-done"),
    ("split_keys @ 0", "not-done"),
    ("split_keys @ 513", "not-done"),
    ("write delete:@a delete:@b put:@d:4", "ok"),
    ("current_version", "ok {last}"),
    ("write delete:@c", "ok"),
    ("rows @ at={last}", "ok @c=3 @d=4"),
    ("count_keys @ {first}", "ok 3"),
    ("count_keys @ {last}", "ok 2"),
    ("count_keys @", "ok 1")]
WRITES: Table = [
    ("write if_exists:@a if_absent:@d if_equals:@b:2 if_version:@c:{first} put:@d:4", "ok"),
    ("write if_exists:@none put:@e:5", "refused guard"),
    ("write if_absent:@a put:@e:5", "refused guard"),
    ("write if_equals:@a:2 put:@e:5", "refused guard"),
    ("write if_version:@a:0 put:@e:5", "refused guard"),
    ("write put:@e:5 insert:@a:5", "refused exists"),
    ("write put:@e:text add:@e:1", "refused not_a_number"),
    ("write add:@a:9223372036854775807", "refused overflow"),
    ("write unchanged:@a..@d:{first} unchanged:@a:{first} delete:@none add:@a:-2", "ok"),
    ("write unchanged:@b..@e:{first} put:@e:5", "refused guard"),
    ("write unchanged:@a:{first} put:@e:5", "refused guard"),
    ("write put::1", "not-done"),
    ("write", "not-done"),
    ("write if_exists:@a", "ok"),
    ("put_bulk", "ok 0"),
    ("put_bulk @f=1 @b= @f=2", "ok 3"),
    ("rows @", "ok @a=-1 @b= @c=3 @d=4 @f=2"),
    ("delete_span @d..@b", "not-done"),
    ("delete_span @b..@b", "not-done"),
    ("delete_span ..", "not-done"),
    ("delete_span ~..", "not-done"),
    ("delete_span @b..@d", "ok"),
    ("delete_span @f", "ok"),
    ("rows @", "ok @a=-1 @d=4")]
# A range begins at @b, and another at @c.
CLEARS: Table = [
    ("clear @c..@a -", "not-done"),
    ("clear @b..@b -", "not-done"),
    ("clear .. -", "not-done"),
    ("clear ~.. -", "not-done"),
    ("write put:@d:4 clear:~..", "not-done"),
    ("rows @ in_txn clear=~.. put=@d", "not-done"),
    ("write clear:@ if_absent:@a", "refused guard"),
    ("rows @", ALL),
    ("write if_exists:@a put:@aa:4 clear:@a..@cc insert:@b:5 add:@c:6 put:@cc:7", "ok"),
    ("rows @", "ok @b=5 @c=6 @cc=7"),
    ("rows @ in_txn clear=@a..@cc put=@bb", "ok @bb=own @cc=7"),
    ("rows @", "ok @bb=own @cc=7"),
    ("clear @ @once", "ok"),
    ("write put:@b:later put:~@:last", "ok"),
    ("clear @ @once", "ok replayed"),
    ("clear @b @once", "refused mismatch"),
    ("rows ~", "ok ~@=last"),
    ("clear ~.. - to_last_key", "ok"),
    ("rows ~", "ok"),
    ("rows @", "ok @b=later"),
    ("rows @ at={first}", ALL)]
# These keys exist too: ("@",) from before {first}, then ("@", 0) and ("@\0",). The last begins with
# the bytes of the first, but lies outside of its prefix.
TUPLES: Table = [
    ("rows (@)", "ok ?@?=own ?@??=child"),
    ("count_keys (@)", "ok 2"),
    ("split_keys (@) 3", "ok ?@??"),
    ("rows (@) in_txn reverse keys_only", "ok ?@??= ?@?="),
    ("write unchanged:(@):{first} put:@total:1", "refused guard"),
    ("put @d 4", "ok {last}"),
    ("write unchanged:(@):{last} put:@total:1", "ok"),
    ("delete_span (@)", "ok"),
    ("write unchanged:(@):{last} put:@total:2", "refused guard"),
    ("rows (@)", "ok"),
    ("clear (@) -", "ok"),
    ("rows \2@", "ok ?@???=other")]


class PagedCount(grpc.GenericRpcHandler):
    """A server that counts a..z in three pages. It counts nothing for any other request."""

    PAGES = {(b"a", b"z", 0): kv.CountResponse(count=100, as_of=7, more=True, resume=b"f"),
             (b"f", b"z", 7): kv.CountResponse(count=0, as_of=7, more=True, resume=b"m\0"),
             (b"m\0", b"z", 7): kv.CountResponse(count=2**32, as_of=7)}

    def service(self, details):
        if details.method.endswith("/Count"):
            return grpc.unary_unary_rpc_method_handler(self.count, kv.CountRequest.FromString)
        return None

    def count(self, asked, _):
        page = self.PAGES.get((asked.start, asked.end, asked.at), kv.CountResponse())
        return page.SerializeToString()


class PagedDeletion(grpc.GenericRpcHandler):
    """A server that dates a deletion of a..z, clears the span, and counts it. It refuses any other
    request. Like an older server, it also refuses a `cleared_at` that is spelt out as 0."""

    PAGES = {
        (b"a", 0, 0): kv.DeleteSpanResponse(more=True, resume=b"a", as_of=7),
        (b"a", 7, 0): kv.DeleteSpanResponse(more=True, resume=b"f", as_of=7, cleared_at=9),
        (b"f", 7, 9): kv.DeleteSpanResponse(deleted=1, as_of=7, cleared_at=9)}
    NOT_CLEARED = bytes([kv.DeleteSpanRequest.CLEARED_AT_FIELD_NUMBER << 3, 0])

    def service(self, details):
        if details.method.endswith("/DeleteSpan"):
            return grpc.unary_unary_rpc_method_handler(self.delete)
        return None

    def delete(self, message, context):
        asked = kv.DeleteSpanRequest.FromString(message)
        page = self.PAGES.get((asked.start, asked.as_of, asked.cleared_at))
        if page is None or self.NOT_CLEARED in message:
            context.abort(grpc.StatusCode.INVALID_ARGUMENT, f"unexpected: {message!r}")
        return page.SerializeToString()


class Agreement(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        bounds = ["m", *(f"{language}/test_clears/{key}" for language in DRIVERS for key in "bc")]
        servers = cls.enterClassContext(
            cluster.Cluster(nodes=1, split_keys=",".join(sorted(bounds)), secure=False))
        cls.drivers = [cls.enterClassContext(Driver(language, servers.router_address))
                       for language in DRIVERS]
        cls.db = cls.enterClassContext(flotilla.Client(servers.router_address, timeout=60))

    def prefix_of(self, driver: Driver) -> str:
        return f"{driver.language}/{self._testMethodName}/"

    def fill(self, driver: Driver) -> int:
        prefix = self.prefix_of(driver)
        return self.db.write(*(flotilla.put(prefix + key, value)
                               for key, value in zip("abc", "123"))).version

    def play(self, driver: Driver, table: Table, first: int) -> None:
        prefix = self.prefix_of(driver)
        numbers = {"first": first, "bytes": 3 * len(prefix + "a1")}
        for call, answer, *others in table:
            told = driver.ask(call.format(**numbers).replace("@", prefix)).replace(prefix, "@")
            if call.startswith(("put ", "current_version")):
                numbers["last"] = int(told.split()[1])
            due = dict(*others).get(driver.language, answer).format(**numbers)
            with self.subTest(driver.language, call=call, told=told):
                self.assertEqual("not-done" if told.startswith("not-done") else told, due)

    def play_all(self, table: Table) -> None:
        for driver in self.drivers:
            self.play(driver, table, self.fill(driver))

    def test_scans_in_and_outside_of_transactions(self) -> None:
        ways = "", " in_txn", " in_txn snapshot", " in_txn lock"
        self.play_all([(call + way, *rest) for way in ways for call, *rest in SCANS])

    def test_a_transaction_scans_its_own_writes(self) -> None:
        self.play_all(OWN_WRITES)

    def test_the_versions_of_scans(self) -> None:
        self.play_all(VERSIONS)

    def test_questions_about_a_span(self) -> None:
        self.play_all(QUESTIONS)

    def serve(self, handler: grpc.GenericRpcHandler) -> str:
        server = grpc.server(concurrent.futures.ThreadPoolExecutor(4), [handler])
        address = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
        server.start()
        self.addCleanup(server.stop, 0)
        return address

    def test_a_count_adds_up_its_pages_at_one_version(self) -> None:
        address = self.serve(PagedCount())
        for language in DRIVERS:
            with self.subTest(language), Driver(language, address) as driver:
                self.assertEqual(driver.ask("count_keys a..z"), f"ok {2**32 + 100}")

    def test_a_deletion_passes_back_the_version_of_its_clear(self) -> None:
        address = self.serve(PagedDeletion())
        for language in DRIVERS.keys() - {"c"}:  # which clears and counts by itself
            with self.subTest(language), Driver(language, address) as driver:
                self.assertEqual(driver.ask("delete_span a..z"), "ok")

    def test_clears(self) -> None:
        self.play_all(CLEARS)

    def test_guards_operations_and_bulk_work(self) -> None:
        self.play_all(WRITES)

    def test_the_prefix_of_a_tuple(self) -> None:
        for driver in self.drivers:
            text = self.prefix_of(driver)
            self.db.put(pack((text,)), "own")
            first = self.fill(driver)
            self.db.put_bulk({pack((text, 0)): "child", pack((text + "\0",)): "other"})
            self.play(driver, TUPLES, first)


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(unittest.main(verbosity=2))
