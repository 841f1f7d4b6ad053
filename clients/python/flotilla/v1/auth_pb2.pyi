from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Optional as _Optional

DESCRIPTOR: _descriptor.FileDescriptor

class LoginRequest(_message.Message):
    __slots__ = ["password", "user"]
    PASSWORD_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    password: bytes
    user: str
    def __init__(self, user: _Optional[str] = ..., password: _Optional[bytes] = ...) -> None: ...

class LoginResponse(_message.Message):
    __slots__ = ["lifetime_s", "token"]
    LIFETIME_S_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    lifetime_s: int
    token: str
    def __init__(self, token: _Optional[str] = ..., lifetime_s: _Optional[int] = ...) -> None: ...
