"""Connecting to one address: TLS, the login, and a new link whenever the last one has broken."""

import asyncio
import dataclasses
import ipaddress
import pathlib
import re
import ssl
import time
from collections.abc import Callable

from ._errors import Invalid
from ._joiner import Joiner
from ._link import CONNECT_S, Code, Failure, Link, Tls
from ._pipe import Pipe
from ._revocations import Revocations
from ._threads import resolve
from ._timeout import Timeout
from .v1 import auth_pb2 as auth

LOGIN_S = 10.0  # it may wait in line for the check of its password
LINK_S_MIN = 2.0  # a younger link is not given up, so failing calls cause no storm of connections
HOST_MISMATCH = 62, 64  # OpenSSL's codes for a name and an address that a certificate lacks
SCHEME = re.compile("^(dns:(///)?|ipv4:|ipv6:)")  # of gRPC's names


@dataclasses.dataclass(repr=False)
class Identity:
    certs_dir: pathlib.Path | None
    user: str | None
    password: bytes
    client_name: str
    token: str = ""  # all servers of a cluster accept it
    logs_in: bool = True  # False: it only asks for the cluster's role

    def read_tls(self) -> Tls | None:
        """Each connection reads the files again, so it has a renewed certificate."""
        if not self.certs_dir:
            return None
        names = ("ca.crt",) if self.user else ("ca.crt", "tls.key", "tls.crt")
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        tls.set_alpn_protocols(["h2"])
        tls.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # ca.crt need not be a root
        try:
            for name in names:
                (self.certs_dir / name).open("rb").close()  # unlike OpenSSL, it names the file
            tls.load_verify_locations(self.certs_dir / "ca.crt")
            if not self.user:
                tls.load_cert_chain(self.certs_dir / "tls.crt", self.certs_dir / "tls.key", b"")
        except OSError as error:
            raise Invalid("certs_dir needs ca.crt, and without a user and password also tls.key "
                          f"and tls.crt: {error}") from error
        return Tls(tls, Revocations(self.certs_dir / "ca.crl"))

    def check_files(self) -> None:
        """Their contents may be in the middle of a renewal, so only a connection judges those."""
        try:
            self.read_tls()
        except Invalid as error:
            if not isinstance(error.__cause__, (ssl.SSLError, ValueError)):
                raise


def is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host.strip("[]")).is_loopback
    except ValueError:
        return host == "localhost"


async def ips_of(host: str) -> list[str]:
    try:
        return [str(ipaddress.ip_address(host))]
    except ValueError:
        return await resolve(host)


def explained(error: OSError | ValueError) -> str:
    if isinstance(error, ssl.SSLCertVerificationError) and error.verify_code in HOST_MISMATCH:
        return f"{error}; use a name that the server's certificate got with --hosts"
    if isinstance(error, ssl.SSLError) and error.reason in ("WRONG_VERSION_NUMBER",
                                                            "RECORD_LAYER_FAILURE"):
        return (f"{error}; the server does not use TLS, so give neither certs_dir nor "
                "$FLOTILLA_CERTS_DIR")
    if isinstance(error, ConnectionRefusedError):
        return "Connection refused"
    return str(error) or "no connection was made"


class Server:
    def __init__(self, address: str, identity: Identity, insecure: bool, hints: str) -> None:
        """`hints`: which its pipes ask for, "all" or "advertised"."""
        host, _, port = address.rpartition(":")
        host = SCHEME.sub("", host)
        if not host or "/" in host or not port.isdecimal() or not 0 < int(port) < 65536:
            raise Invalid(f"{address!r} is not an address of the form HOST:PORT")
        if not (identity.certs_dir or insecure or is_loopback(host)):
            raise Invalid(f"{address} is not on loopback: give certs_dir, or insecure=True")
        self.address, self._identity, self._hints = address, identity, hints
        self.on_leaving: Callable[[str], None] = lambda _: None  # it gets the address
        self.joiner = Joiner(self.pipe)
        self._host, self._port = host.strip("[]"), int(port)
        self._turn = 0  # among the IP addresses of the host
        self._retired: list[Link] = []  # their last calls are under way
        self._link: Link | None = None
        self._pipe: Pipe | None = None
        self._connecting: asyncio.Task[Link | Failure] | None = None
        self._earlier = ""  # why the last connection has failed, for a call that ends in the next

    async def link(self, timeout_s: float) -> Link:
        """A link that has answered. So a write to a server that is down is never in doubt."""
        if not self._connecting or self._connecting.done():
            if self._link and self._link.is_usable():
                return self._link
            self._connecting = asyncio.create_task(self._connect())
        task = self._connecting
        await asyncio.wait([task], timeout=timeout_s)
        if not task.done() or task.cancelled():
            raise Failure(Code.UNAVAILABLE,
                          f"{self.address}: no connection was made in time{self._earlier}")
        if isinstance(result := task.result(), Failure):
            self._earlier = f"; before that, {result}"
            raise Failure(result.code, str(result), pause_s=result.pause_s)
        self._earlier = ""
        return result

    def pipe(self, link: Link) -> Pipe:
        if not self._pipe or self._pipe.broken or self._pipe.link is not link:
            self._pipe = Pipe(link, self._hints)
        return self._pipe

    def pass_over(self) -> None:
        """Later calls get a new connection, which a balancer may lead to another server."""
        link, is_connecting = self._link, self._connecting and not self._connecting.done()
        if link and not is_connecting and time.monotonic() - link.opened_at >= LINK_S_MIN:
            link.retire()

    async def _connect(self) -> Link | Failure:
        if self._link:
            self._link.retire()
            self._retired = [link for link in (*self._retired, self._link)
                             if not link.is_closed()]
        self._link = self._pipe = None
        try:
            link = await self._open()
        except Invalid as error:  # the files may be in the middle of a renewal
            return Failure(Code.UNAVAILABLE, str(error))
        except (OSError, ValueError) as error:
            return Failure(Code.UNAVAILABLE, f"{self.address}: {explained(error)}")
        try:
            if self._identity.logs_in:
                await self._authenticate(link)
        except Failure as failure:
            hung_up = link.connection.broken and not link.connection.has_settings
            link.close()
            if hung_up and not self._identity.certs_dir:
                return Failure(failure.code, f"{failure}; if the server uses TLS, give certs_dir")
            return failure
        link.rejected = False
        return link

    async def _open(self) -> Link:
        """Each connection begins with the host's next IP address."""
        tls = self._identity.read_tls()
        async with Timeout(CONNECT_S * 10):  # a name server may be slow, but sure
            ips = await ips_of(self._host)
        for left in reversed(range(len(ips))):
            ip, self._turn = ips[self._turn % len(ips)], self._turn + 1
            self._link = link = Link(self.address, self._identity.token,
                                     lambda: self.on_leaving(self.address),
                                     self._identity.client_name)
            try:
                async with Timeout(CONNECT_S):
                    await link.open(ip, self._host, self._port, tls)
                break
            except BaseException as error:
                link.close()
                if not left or isinstance(error, ssl.SSLError) or not isinstance(error, OSError):
                    raise
        return link

    async def _authenticate(self, link: Link) -> None:
        if link.token or not self._identity.user:
            try:
                return await self._greet(link)
            except Failure as failure:
                if failure.code is not Code.UNAUTHENTICATED:
                    raise
                if not self._identity.user:
                    raise Failure(Code.PERMISSION_DENIED, str(failure)) from None
        await self._log_in(link)
        await self._greet(link)  # a rejection passes: the server has yet to hear of a new password

    @staticmethod
    async def _greet(link: Link) -> None:
        try:
            await link.call("/grpc.health.v1.Health/Check", b"", CONNECT_S)
        except Failure as failure:
            if failure.code is not Code.UNIMPLEMENTED:
                raise

    async def _log_in(self, link: Link) -> None:
        request = auth.LoginRequest(user=self._identity.user, password=self._identity.password)
        link.token = ""
        try:
            answer = await link.call("/flotilla.v1.Auth/Login", request.SerializeToString(),
                                     LOGIN_S)
        except Failure as failure:
            if failure.code is Code.UNAUTHENTICATED:
                raise Failure(Code.PERMISSION_DENIED, str(failure)) from None
            failure.pause_s = 1 if failure.code is Code.RESOURCE_EXHAUSTED else 0
            raise
        self._identity.token = link.token = auth.LoginResponse.FromString(answer).token

    async def close(self) -> None:
        if self._connecting:
            self._connecting.cancel()
            await asyncio.wait([self._connecting])
        links, self._retired = [*self._retired, self._link], []
        for link in filter(None, links):
            link.close()
        if self._pipe:
            await self._pipe.close()
        self._link = self._pipe = None
