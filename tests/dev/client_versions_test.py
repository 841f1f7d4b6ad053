#!/usr/bin/python3
"""The clients' packages have the project's version, since pip and npm keep an installed package
whose version is the same. meson gives it to the C library, and a Go module states none."""

import json
import pathlib
import re
import tomllib
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]


def text_of(path):
    return (ROOT / path).read_text()


class ClientVersions(unittest.TestCase):
    def setUp(self):
        self.version = re.search(r"(?m)^  version: '(.+)',$", text_of("meson.build"))[1]

    def test_python(self):
        package = tomllib.loads(text_of("clients/python/pyproject.toml"))
        self.assertEqual(package["project"]["version"], self.version)

    def test_node(self):
        package = json.loads(text_of("clients/node/package.json"))
        lock = json.loads(text_of("clients/node/package-lock.json"))
        self.assertEqual([each["version"] for each in (package, lock, lock["packages"][""])],
                         [self.version] * 3)


if __name__ == "__main__":
    unittest.main()
