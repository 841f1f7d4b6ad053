"""Connecting to one address: TLS, the login, and a new link whenever the last one has broken."""

import asyncio
import dataclasses
import ipaddress
import pathlib
import re

import grpc

from ._errors import Invalid
from ._link import Code, Failure, Link
from ._pipe import Pipe
from .v1 import auth_pb2 as auth

CONNECT_S = 3.0


@dataclasses.dataclass(repr=False)
class Identity:
    certs_dir: pathlib.Path | None
    user: str | None
    password: bytes
    token: str = ""  # all servers accept it

    def read_tls(self) -> grpc.ChannelCredentials | None:
        """Each connection reads the files again, so it has a renewed certificate."""
        if not self.certs_dir:
            return None
        names = ("ca.crt",) if self.user else ("ca.crt", "tls.key", "tls.crt")
        try:
            files = [(self.certs_dir / name).read_bytes() for name in names]
        except OSError as error:
            raise Invalid("certs_dir needs ca.crt, and without a user and password also tls.key "
                          f"and tls.crt: {error}") from None
        return grpc.ssl_channel_credentials(*files)


def is_loopback(host: str) -> bool:
    try:
        return ipaddress.ip_address(host.strip("[]")).is_loopback
    except ValueError:
        return host == "localhost"


def tls_hint(failure: str, uses_tls: bool) -> str:
    if not uses_tls:
        hung_up = re.search("Socket closed|reset by", failure)
        return "if the server uses TLS, give certs_dir" if hung_up else ""
    if "wrong version number" in failure:
        return "the server does not use TLS, so give neither certs_dir nor $FLOTILLA_CERTS_DIR"
    if "is not in peer certificate" in failure:
        return "use a name that the server's certificate got with --hosts"
    return ""


class Server:
    def __init__(self, address: str, identity: Identity, insecure: bool, hints: str) -> None:
        """`hints`: which its pipes ask for, "all" or "advertised"."""
        host, _, port = address.rpartition(":")
        if not host or "/" in host or not port.isdecimal() or not 0 < int(port) < 65536:
            raise Invalid(f"{address!r} is not an address of the form HOST:PORT")
        if not (identity.certs_dir or insecure or is_loopback(host)):
            raise Invalid(f"{address} is not on loopback: give certs_dir, or insecure=True")
        self.address, self._identity, self._hints = address, identity, hints
        self._link: Link | None = None
        self._pipe: Pipe | None = None
        self._connecting: asyncio.Task[Link | Failure] | None = None

    async def link(self, timeout_s: float) -> Link:
        """A link that has answered. So a write to a server that is down is never in doubt."""
        if not self._connecting or self._connecting.done():
            if self._link and self._link.is_usable():
                return self._link
            self._connecting = asyncio.create_task(self._connect())
        task = self._connecting
        await asyncio.wait([task], timeout=timeout_s)
        if not task.done() or task.cancelled():
            raise Failure(Code.UNAVAILABLE, f"{self.address}: no connection was made in time")
        if isinstance(result := task.result(), Failure):
            raise Failure(result.code, str(result), pause_s=result.pause_s)
        return result

    def pipe(self, link: Link) -> Pipe:
        if not self._pipe or self._pipe.broken or self._pipe.link is not link:
            self._pipe = Pipe(link, self._hints)
        return self._pipe

    async def _connect(self) -> Link | Failure:
        await self._disconnect()
        try:
            self._link = link = Link(self.address, self._identity.read_tls(), self._identity.token)
            await self._authenticate(link)
        except Invalid as error:  # the files may be in the middle of a renewal
            return Failure(Code.UNAVAILABLE, str(error))
        except Failure as failure:
            await self._disconnect()
            if hint := tls_hint(str(failure), bool(self._identity.certs_dir)):
                return Failure(failure.code, f"{failure}; {hint}")
            return failure
        link.rejected = False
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
                                     CONNECT_S)
        except Failure as failure:
            if failure.code is Code.UNAUTHENTICATED:
                raise Failure(Code.PERMISSION_DENIED, str(failure)) from None
            failure.pause_s = 1 if failure.code is Code.RESOURCE_EXHAUSTED else 0
            raise
        self._identity.token = link.token = auth.LoginResponse.FromString(answer).token

    async def _disconnect(self) -> None:
        if self._link:
            await self._link.close()
        if self._pipe:
            await self._pipe.close()
        self._link = self._pipe = None

    async def close(self) -> None:
        if self._connecting:
            self._connecting.cancel()
            await asyncio.wait([self._connecting])
        await self._disconnect()
