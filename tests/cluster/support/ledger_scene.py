"""A ledger with transfers of every kind, and some other keys, for tests of what shows data."""

import sys

import cluster

sys.path.insert(0, f"{cluster.ROOT}/clients/python")
try:
    import flotilla
    from flotilla import tuples
except ModuleNotFoundError as missing:
    cluster.skip(str(missing))

MARKUP = "<img src=x onerror=alert(1)>/ü&%#\\"  # an account, a transfer, a key and a value
HUGE = 2**125 + 1
SALES = 210  # more than a chart draws one by one


def ledger_scene(db: flotilla.Client) -> None:
    shop = db.ledger("shop")
    shop.open("bank", "EUR", floor=None)
    shop.open("ada", "EUR", data="Ada Lovelace")
    for account in "seller", "fees", "kiosk":
        shop.open(account, "EUR", ceiling=10**6)
    shop.update("kiosk", data="At the station")
    shop.transfer("deposit-1", {"bank": -25000, "ada": 25000})
    shop.batch(flotilla.NewTransfer(f"sale-{i}", {"bank": -1, "kiosk": 1}) for i in range(SALES))
    shop.transfer("order-17", {"ada": -10000, "seller": 9700, "fees": 300}, data='{"items": 3}')
    shop.authorize("ride-5", {"ada": -2000, "seller": 2000})
    shop.post("fare-5", of="ride-5", legs={"ada": -1500, "seller": 1500})
    shop.reverse("refund-17", of="order-17", legs={"ada": 2000, "seller": -2000})
    shop.authorize("hotel-2", {"ada": -4000, "seller": 4000}, expires_in=86400)
    shop.authorize("tip-1", {"bank": -100, "seller": 100})
    declined = shop.batch([flotilla.NewTransfer("order-18", {"ada": -90000, "seller": 90000})])
    assert declined[0].result == "declined", declined

    tokens = db.ledger("tokens")
    tokens.open("mint", "ETH", decimals=18, floor=None)
    tokens.open(MARKUP, "ETH", decimals=18, data=MARKUP)
    tokens.transfer(MARKUP + "t", {"mint": -HUGE, MARKUP: HUGE}, data=MARKUP)

    db.write(*(flotilla.add("stock/tea", 1, note=f"delivery {i}") for i in range(60)))
    db.write(flotilla.add("stock/cups", 0),
             flotilla.add("stock/wide", HUGE, wide=True, note=MARKUP),
             flotilla.put("stock/" + MARKUP, MARKUP), flotilla.put("stock/photo", b"\xff" * 100000),
             flotilla.put(tuples.pack(("order", 17, "Zürich")), "paid"),
             flotilla.put(tuples.pack(("order", 18, "Bern")), "open"))
