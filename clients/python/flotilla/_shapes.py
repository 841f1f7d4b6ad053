"""The two shapes of a result.

Programs unpack results and turn them into JSON, so a released dataclass never gains a field.
`result`, `steps_differed` and a hold's `state` are therefore plain attributes. They are fields only
under an idempotency key, in a subclass that prints, compares and pickles as its parent."""

import copy
import dataclasses
import functools
import inspect
from typing import Any, TypeVar

R = TypeVar("R", bound="Result")
RECORDED = {"result": b"", "steps_differed": False}
KEYED: dict[type, Any] = {}  # by the plain class
PLAIN: dict[type, Any] = {}  # by the keyed class


def plain(kind: type[R]) -> type[R]:
    """Before `dataclass`: leaves those three fields to type checkers alone."""
    declared = dict(kind.__annotations__)
    for name in RECORDED.keys() & declared:
        del declared[name]
        delattr(kind, name)
    if "state" in declared:
        declared["state"] = dataclasses.InitVar(declared["state"])
    kind.__annotations__ = declared
    return kind


def keyed(kind: type[R]) -> type[R]:
    """Makes a dataclass the shape that its parent has under an idempotency key."""
    parent = kind.__bases__[0]
    KEYED[parent], PLAIN[kind] = kind, parent
    kind.__name__ = kind.__qualname__ = parent.__name__
    return kind


def keyed_shape_of(kind: Any) -> Any:
    """A program's own subclass gets one too, unless its constructor takes these fields itself."""
    if kind in KEYED or kind in PLAIN:
        return KEYED.get(kind, kind)
    parameters = inspect.signature(kind.__init__).parameters.values()
    if any(each.name in RECORDED or each.kind is each.VAR_KEYWORD for each in parameters):
        return kind

    def initialize(self: Result, /, *arguments: Any, **named: Any) -> None:
        self._set({name: named.pop(name, default) for name, default in RECORDED.items()})
        kind.__init__(self, *arguments, **named)

    fields = [(name, type(default), dataclasses.field(default=default, kw_only=True))
              for name, default in RECORDED.items()]
    return keyed(dataclasses.make_dataclass(
        kind.__name__, fields, bases=(kind,), init=False, eq=False, frozen=True,
        namespace={"__init__": initialize, "__module__": kind.__module__}))


def names_of(kind: Any) -> list[str]:
    return [field.name for field in dataclasses.fields(kind)]


class Result:
    """Giving `result` or `steps_differed` to a constructor chooses the keyed shape."""

    __slots__ = "result", "steps_differed", "state"

    def __new__(cls: type[R], *_: Any, **named: Any) -> R:
        self: R = object.__new__(keyed_shape_of(cls) if named.keys() & RECORDED else cls)
        if type(self) not in PLAIN:
            self._set(RECORDED)
        return self

    def __eq__(self, other: object) -> bool:
        """A hold without a state, such as one that was rebuilt from its fields, matches any."""
        if not isinstance(other, Result) or self._plain() is not other._plain():
            return NotImplemented
        states = {getattr(each, "state", None) for each in (self, other)} - {None}
        return len(states) <= 1 and self._compared() == other._compared()

    def __hash__(self) -> int:
        return hash(self._compared())

    def __reduce__(self) -> tuple[Any, ...]:
        """As a call of the constructor, which earlier releases can load too."""
        named = {name: getattr(self, name) for name in names_of(self)}
        if state := getattr(self, "state", None):
            named["state"] = state
        return functools.partial(self._plain(), **named), ()

    def __deepcopy__(self, memo: dict[int, Any]) -> Any:
        call = self.__reduce__()[0]
        return call.func(**copy.deepcopy(call.keywords, memo))

    def __setstate__(self, stored: list[Any] | dict[str, Any]) -> None:
        """Release 0.2.0 pickled the fields of the plain shape, and 0.3.0 those of the keyed one."""
        wide = KEYED.get(type(self), type(self))
        if isinstance(stored, list):
            names = names_of(self if len(stored) == len(names_of(self)) else wide)
            stored = dict(zip(names, stored, strict=True))
        if any(stored.get(name) for name in RECORDED):
            self._set({"__class__": wide})
        self._set({"state": None, **stored} if "id" in stored else stored)

    def _set(self, attributes: dict[str, Any]) -> None:
        for name, value in attributes.items():
            object.__setattr__(self, name, value)

    def _plain(self) -> Any:
        return PLAIN.get(type(self), type(self))

    def _compared(self) -> tuple[Any, ...]:
        return tuple(getattr(self, name) for name in (*names_of(self._plain()), *RECORDED))
