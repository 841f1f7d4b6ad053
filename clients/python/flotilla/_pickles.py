"""Loads the pickles that earlier releases have made of results."""

import dataclasses
import sys
from typing import Any, TypeVar

T = TypeVar("T")


def has_gained_fields(kind: type[T]) -> type[T]:
    """For a dataclass with slots. The fields that it has gained are keyword-only, with defaults."""
    setattr(kind, "__setstate__", set_state)
    return kind


def set_state(result: Any, values: list[Any]) -> None:
    fields = dataclasses.fields(result)
    positional = [field for field in fields if not field.kw_only]
    for field in fields:
        if field.kw_only:
            object.__setattr__(result, field.name, field.default)
    for field, value in zip(positional if len(values) == len(positional) else fields, values):
        object.__setattr__(result, field.name, value)


class Extended:
    """Pickles of 0.6.0 and 0.7.0 call this for the gained fields of transfers and entries."""

    @staticmethod
    def _extend(result: T, gained: dict[str, Any]) -> T:
        for name, value in gained.items():
            object.__setattr__(result, name, value)
        return result


sys.modules["flotilla._later"] = sys.modules[__name__]  # where pickles of 0.7.0 look for it
