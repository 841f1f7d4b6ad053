#!/usr/bin/python3
"""What the Python client gains stays out of programs that were written before it: out of their
overrides of `write`, and out of their `import *`."""

# Takes about 1 s.

import sys
import unittest

import cluster

sys.path += [f"{cluster.ROOT}/tests/releases", f"{cluster.ROOT}/clients/python"]
try:
    import catalog
    import flotilla
except ModuleNotFoundError as missing:
    cluster.skip(str(missing))


class Overriding(flotilla.AsyncClient):
    async def write(self, *steps, **options):
        return options


class Names(unittest.IsolatedAsyncioTestCase):
    async def keywords_of_write(self, **options):
        async with Overriding() as db:
            return [await db.put("k", "v", **options), await db.delete("k", **options)]

    async def test_an_override_gets_only_the_keywords_that_its_release_has(self):
        releases = catalog.having("python.json")
        self.assertIn("72be4605", releases)
        for release in releases:
            facts = catalog.load(release, "python")
            for passed in await self.keywords_of_write():
                unknown = [name for name in passed if f"AsyncClient.write({name})" not in facts]
                self.assertEqual(unknown, [], release)

    async def test_a_keyword_that_is_given_is_passed_on_even_if_it_is_empty(self):
        usual = await self.keywords_of_write()
        for given in ({"idempotency_key": ""}, {"fingerprint": b""}, {"same_steps": True},
                      {"scope": ""}, {"scope": "k", "idempotency_key": "i"}):
            self.assertEqual(await self.keywords_of_write(**given),
                             [{**each, **given} for each in usual])

    def test_import_star_brings_the_names_of_0_5_0(self):
        released = [name for name in catalog.load("301efeee", "python") if name.isidentifier()]
        self.assertCountEqual([*flotilla.__all__, "max", "min"], released)


if __name__ == "__main__":
    unittest.main()
