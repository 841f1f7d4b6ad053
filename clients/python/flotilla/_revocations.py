"""The certificates that ca.crl revokes (RFC 5280).

OpenSSL's own check would refuse every server whose authority has no list, or an outdated one, and
Python cannot parse a list otherwise. The file is trusted as ca.crt is, so no signature counts."""

import base64
import pathlib
import re
import ssl

from ._errors import Invalid

INTEGER, SEQUENCE, VERSION = 0x02, 0x30, 0xa0
ENCODINGS = {0x14: "latin-1", 0x1c: "utf-32-be", 0x1e: "utf-16-be"}  # by tag; else UTF-8
PEM = re.compile(rb"-----BEGIN (?:X509 CRL|CERTIFICATE)-----([^-]*)-----END ")

Element = tuple[int, bytes]  # a tag, and its contents
Name = tuple[tuple[bytes, str], ...]
CertificateId = tuple[Name, int]  # the issuer, and the serial number


def elements_of(der: bytes) -> list[Element]:
    elements, at = [], 0
    while at < len(der):
        tag, size = der[at:at + 2]
        at += 2
        if size & 0x80:
            digits = size & 0x7f
            size = int.from_bytes(der[at:at + digits])
            at += digits
        if at + size > len(der):
            raise ValueError("an element is cut off")
        elements.append((tag, der[at:at + size]))
        at += size
    return elements


def contents_of(element: Element, tag: int) -> bytes:
    if element[0] != tag:
        raise ValueError(f"an element has the tag {element[0]}, not {tag}")
    return element[1]


def fields_of(sequence: Element) -> list[Element]:
    return elements_of(contents_of(sequence, SEQUENCE))


def signed_fields(text: bytes, version_tag: int) -> list[Element]:
    """Those of a certificate or a list, in base64, without the optional version."""
    (whole,) = elements_of(base64.b64decode(text))
    signed, _algorithm, _signature = fields_of(whole)
    first, *rest = fields_of(signed)
    return rest if first[0] == version_tag else [first, *rest]


def name_of(sequence: Element) -> Name:
    """In a canonical form, since a list and a certificate may encode one name differently."""
    parts = []
    for _, group in fields_of(sequence):
        for attribute in elements_of(group):
            (_, kind), (tag, value) = fields_of(attribute)
            text = value.decode(ENCODINGS.get(tag, "utf-8"), "replace")
            parts.append((kind, " ".join(text.lower().split())))
    return tuple(parts)


def serial_of(element: Element) -> int:
    return int.from_bytes(contents_of(element, INTEGER), signed=True)


def parse_lists(pem: bytes) -> frozenset[CertificateId]:
    """Raises ValueError."""
    lists = PEM.findall(pem)
    if pem and (not lists or len(lists) != pem.count(b"-----BEGIN")):
        raise ValueError("it must hold revocation lists in PEM")
    revoked = set()
    for text in lists:
        _algorithm, issuer, *rest = signed_fields(text, INTEGER)
        name = name_of(issuer)
        for entries in rest:  # among the dates and the extensions
            for entry in fields_of(entries) if entries[0] == SEQUENCE else ():
                serial, *_ = fields_of(entry)
                revoked.add((name, serial_of(serial)))
    return frozenset(revoked)


def chain_of(secured: ssl.SSLObject) -> frozenset[CertificateId]:
    """The server's certificate and its authorities. Python 3.13 makes this call public."""
    chain = set()
    for certificate in getattr(secured, "_sslobj").get_verified_chain():
        (text,) = PEM.findall(certificate.public_bytes().encode())
        serial, _algorithm, issuer, *_ = signed_fields(text, VERSION)
        chain.add((name_of(issuer), serial_of(serial)))
    return frozenset(chain)


class Revocations:
    def __init__(self, path: pathlib.Path) -> None:
        """Raises Invalid unless the file is missing, or can be read."""
        self._path, self._pem = path, b""
        self._revoked: frozenset[CertificateId] = frozenset()
        self._read()

    def _read(self) -> None:
        try:
            pem = self._path.read_bytes()
            if pem != self._pem:
                self._pem, self._revoked = pem, parse_lists(pem)
        except FileNotFoundError:
            pass
        except (OSError, ValueError) as error:
            raise Invalid(f"{self._path} is unreadable: {error}") from error

    def has(self, chain: frozenset[CertificateId]) -> bool:
        """By the file as it is now."""
        try:
            self._read()
        except Invalid:
            pass  # It may be half copied. The last lists hold, and no new link is made meanwhile.
        return not self._revoked.isdisjoint(chain)
