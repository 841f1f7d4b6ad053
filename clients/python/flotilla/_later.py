"""Attributes that a released class has gained. Programs encode results and errors by their `vars`
or their fields, so these attributes appear in neither."""

import dataclasses
import weakref
from typing import Any, Generic, Self, SupportsIndex, TypeVar

T = TypeVar("T")


class Later(Generic[T]):
    """Such an attribute. It is None unless it was set."""

    def __set_name__(self, owner: type, name: str) -> None:
        self._name = name

    def __get__(self, instance: "Extended | ExtendedError | None", owner: object = None) -> T:
        value: T = getattr(instance, "_later", {}).get(self._name)  # type: ignore[assignment]
        return value

    def __set__(self, instance: "Extended | ExtendedError", value: T) -> None:
        instance._keep(getattr(instance, "_later", {}) | {self._name: value})


class Extended:
    """A dataclass with such attributes. They are copied and pickled, but not printed or compared.
    Pickles name `_extend`."""

    __slots__ = "_later", "__weakref__"

    def _keep(self, later: dict[str, Any]) -> None:
        object.__setattr__(self, "_later", later)

    def _extend(self, later: dict[str, Any]) -> Self:
        for name, value in later.items():
            if value is not None:
                object.__setattr__(self, name, value)
        return self

    def __reduce_ex__(self, protocol: SupportsIndex) -> Any:
        later = getattr(self, "_later", {}) | getattr(self, "__dict__", {})  # of a subclass
        if not later:
            return super().__reduce_ex__(protocol)
        return Extended._extend, (dataclasses.replace(self), later)


_of_errors: dict[int, dict[str, Any]] = {}  # by id(), while the error lives


class ExtendedError(Exception):
    """An error with such attributes. A slot would keep its subclasses from extending OSError."""

    @property
    def _later(self) -> dict[str, Any]:
        return _of_errors.get(id(self), {})

    def _keep(self, later: dict[str, Any]) -> None:
        if id(self) not in _of_errors:
            weakref.finalize(self, _of_errors.pop, id(self))
        _of_errors[id(self)] = later

    def __reduce__(self) -> Any:
        return type(self), self.args, vars(self) | self._later
