"""The main licence of each library that Flotilla has or loads, for the bill of materials.

The table follows Debian's copyright files. It cannot be generated from them: some are free text,
and others begin with the licence of a package's tools, which is not that of its library."""

import re

# SPDX expressions, with the names of source packages and of vendored copies.
LIBRARIES = {
    "Apache-2.0": "abseil grpc openssl",
    "Apache-2.0 OR CC0-1.0": "argon2",
    "(Apache-2.0 OR GPL-2.0-only) AND BSD-3-Clause": "rocksdb",
    "BSD-2-Clause": "jemalloc librdkafka lz4 protobuf-c xxhash",
    "BSD-2-Clause AND MIT": "krb5",
    "BSD-3-Clause": "address_sorting gflags libbsd libedit libmd libssh2 p11-kit re2 snappy upb",
    "BSD-3-Clause OR GPL-2.0-only": "libzstd",
    "BSD-4-Clause": "cyrus-sasl2",
    "bzip2-1.0.6": "bzip2",
    "curl": "curl",
    "GPL-3.0-or-later WITH GCC-exception-3.1": "gcc",
    "LGPL-2.0-or-later": "keyutils",
    "LGPL-2.1-or-later": "glibc gnutls28 libmicrohttpd libtasn1 rtmpdump",
    "LGPL-3.0-or-later OR GPL-2.0-or-later": "gmp libidn2 libunistring nettle",
    "MIT": "brotli c-ares cjson expat libffi libpsl libyaml nghttp2 utf8_range",
    "MIT AND Unicode-DFS-2015": "utf8proc",
    "OLDAP-2.8": "openldap",
    "X11": "ncurses",
    "Zlib": "zlib",
}
EXPRESSIONS = {name: spdx for spdx, names in LIBRARIES.items() for name in names.split()}


def licences_of(source: str, package: str = "") -> list[dict[str, object]]:
    """CycloneDX's field `licenses`. A package of tools, and a library that the table lacks, get a
    reference to Debian's notices rather than a guess."""
    expression = EXPRESSIONS.get(re.sub(r"-\d+$", "", source))  # gcc-12 is gcc
    is_library = not package or re.fullmatch(r"z?lib.*\d.*", package)
    if expression and is_library:
        return [{"expression": expression}]
    return [{"license": {"name": f"See the copyright file of Debian's {package or source}"}}]
