"""How results compare, and what programs can build from them. It needs no cluster."""

import copy
import dataclasses
import pickle
import unittest

from flotilla import Hold, Written


@dataclasses.dataclass(frozen=True)
class Order(Written):
    number: str


@dataclasses.dataclass(frozen=True)
class Receipt(Written):
    result: str


class Shapes(unittest.TestCase):
    def test_holds_in_different_states_differ(self) -> None:
        for recorded in {}, {"result": b"held"}:
            opened, again, lapsed, untold = (Hold(1, (), False, 5, state=state, **recorded)
                                             for state in ("open", "open", "lapsed", None))
            self.assertNotEqual(opened, lapsed)
            self.assertEqual(len({opened, again, lapsed}), 2)
            self.assertEqual({opened}, {untold})

    def test_a_subclass_takes_the_fields_of_either_shape(self) -> None:
        for written in Written(7, (1,), False), Written(7, (1,), False, result=b"paid"):
            fields = {**dataclasses.asdict(written), "number": "17"}
            order = Order(**fields)
            for each in (order, copy.deepcopy(order), pickle.loads(pickle.dumps(order)),
                         dataclasses.replace(order)):
                self.assertIsInstance(each, Order)
                self.assertEqual((each, each.result), (order, written.result))
                self.assertEqual(dataclasses.asdict(each), fields)
        self.assertIs(type(Order(7, (1,), False, "17")), Order)

    def test_a_subclass_keeps_its_own_field_of_that_name(self) -> None:
        receipt = Receipt(7, (), False, result="mine")
        self.assertEqual((type(receipt), receipt.result), (Receipt, "mine"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
